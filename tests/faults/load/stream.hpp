// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Streams of numbered tells: the sender, and the receiver's record of what arrived.
#include "workers.hpp"

#include <algorithm>
#include <atomic>
#include <boost/json.hpp>
#include <cstring>
#include <map>
#include <muster/muster.hpp>
#include <mutex>
#include <random>
#include <stdexcept>
#include <thread>

namespace load {

namespace json = boost::json;

/// The first bytes of every payload.
struct Header {
    std::uint64_t stream = 0;
    std::uint64_t number = 0;
};

/// Both ends add this up over a stream, and the checker compares the sums.
inline std::uint64_t digest_of(std::string_view path, std::string_view manifest, std::string_view payload) {
    const std::hash<std::string_view> hash;
    return (hash(path) + hash(manifest)) ^ hash(payload);
}

struct StreamOptions {
    std::uint64_t id = 0;
    muster::Address to;
    std::string path;
    std::vector<std::size_t> sizes; ///< payload sizes, used in turn; each at least sizeof(Header)
    std::uint64_t per_second = 0;   ///< 0: as fast as tell() accepts
};

/// Sends from its own thread, or through a worker, until it is stopped. A refused tell is repeated after a
/// millisecond, so the accepted ones are numbered without gaps.
class StreamSender {
public:
    StreamSender(const muster::ClusterDaemonHandle& node, StreamOptions options)
        : options_(std::move(options)), thread_([this, &node] { run(node); }) {}
    ~StreamSender() { stop(); }

    void stop() {
        stopping_ = true;
        if (thread_.joinable()) thread_.join();
    }

    /// The values are consistent with each other only after stop().
    json::object report() const {
        return {{"queued", queued_.load()}, {"full", full_.load()}, {"digest", digest_.load()}};
    }

private:
    std::string random_payload() const {
        std::string bytes(*std::max_element(options_.sizes.begin(), options_.sizes.end()), '\0');
        std::minstd_rand random(options_.id);
        for (char& byte : bytes) byte = static_cast<char>(random());
        return bytes;
    }

    void run(const muster::ClusterDaemonHandle& node) {
        using namespace std::chrono_literals;
        std::string bytes = random_payload();
        const auto began = std::chrono::steady_clock::now();
        const auto is_due = [&] {
            if (options_.per_second == 0) return true;
            const std::uint64_t elapsed_ms = (std::chrono::steady_clock::now() - began) / 1ms;
            return queued_ * 1000 <= elapsed_ms * options_.per_second;
        };
        const auto send_some = [&] {
            for (int count = 0; count < 256; ++count)
                if (stopping_ || !is_due() || !send_next(node, bytes)) return false;
            return true;
        };
        while (!stopping_)
            if (!call_on_worker(node, options_.id, send_some)) std::this_thread::sleep_for(1ms);
    }

    bool send_next(const muster::ClusterDaemonHandle& node, std::string& bytes) {
        const Header header{options_.id, queued_};
        const std::string_view payload{bytes.data(), options_.sizes[header.number % options_.sizes.size()]};
        if (payload.size() < sizeof header) throw std::length_error{"a payload has no room for its header"};
        std::memcpy(bytes.data(), &header, sizeof header);
        // The manifest keeps changing, so that faults also hit the definitions of interned texts.
        if (header.number % 1024 == 0) manifest_ = "type" + std::to_string(header.number);
        const auto result = node.tell(options_.to, {options_.path, manifest_, muster::payload_of(payload)});
        if (result == muster::TellResult::Full) ++full_;
        if (result != muster::TellResult::Queued) return false;
        digest_ += digest_of(options_.path, manifest_, payload);
        ++queued_;
        return true;
    }

    StreamOptions options_;
    std::string manifest_;
    std::atomic<std::uint64_t> queued_ = 0;
    std::atomic<std::uint64_t> full_ = 0;
    std::atomic<std::uint64_t> digest_ = 0;
    std::atomic<bool> stopping_ = false;
    std::thread thread_; // last: it uses the other members
};

/// The numbers of each stream in order of arrival, as half-open ranges. Any thread.
class Arrivals {
public:
    void record(const muster::Delivery& tell) {
        Header header;
        if (tell.text().size() >= sizeof header) std::memcpy(&header, tell.text().data(), sizeof header);
        const std::lock_guard lock{mutex_};
        Stream& stream = streams_[header.stream];
        ++stream.count;
        stream.digest += digest_of(tell.path(), tell.manifest(), tell.text());
        if (!stream.ranges.empty() && stream.ranges.back().second == header.number)
            ++stream.ranges.back().second;
        else if (stream.ranges.size() < ranges_max)
            stream.ranges.emplace_back(header.number, header.number + 1);
    }

    json::object report() const {
        const std::lock_guard lock{mutex_};
        json::object all;
        for (const auto& [id, stream] : streams_)
            all[std::to_string(id)] = json::object{{"count", stream.count},
                                                   {"digest", stream.digest},
                                                   {"ranges", json::value_from(stream.ranges)}};
        return all;
    }

private:
    static constexpr std::size_t ranges_max = 10'000; ///< beyond it, `count` exceeds the sum of the ranges

    struct Stream {
        std::uint64_t count = 0;
        std::uint64_t digest = 0;
        std::vector<std::pair<std::uint64_t, std::uint64_t>> ranges;
    };
    mutable std::mutex mutex_;
    std::map<std::uint64_t, Stream> streams_;
};

} // namespace load
