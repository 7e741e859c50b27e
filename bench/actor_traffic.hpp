// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The recipients, sizes and pace of the messages that a benchmark sends.
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "processes.hpp"

namespace muster::bench {

/// Reads an option, and ends the program if it is out of range.
struct BoundedNumber {
    std::size_t operator()(const char* key, long otherwise, long least, long most) const {
        const long value = options.number(key, otherwise);
        if (value < least || value > most)
            fail(program, fmt::format("{}={} is out of range ({} to {})", key, value, least, most));
        return static_cast<std::size_t>(value);
    }
    std::string_view program;
    const Options& options;
};

struct Workload {
    Workload(std::string_view program, const Options& options) {
        const BoundedNumber number{program, options};
        actors = number("actors", 1, 1, 1'000'000);
        zipf = number("zipf", 0, 0, 1) != 0;
        mixed = number("mixed", 0, 0, 1) != 0;
        payload = number("payload", payload_default, sizeof(double), 100'000'000);
        threads = number("threads", 1, 1, 64);
        asks = number("asks", 0, 0, 60'000);
        rate = number("rate", 0, 0, 1'000'000'000);
        warmup_messages = actors * threads;
        warmup_ms = number("warmup_ms", 100, 0, 30'000);
        window_ms = number("window_ms", 500, 1, 30'000);
        if (asks != 0 && rate != 0) fail(program, "rate applies to tells only; remove it or asks");
        if (mixed && payload != payload_default) fail(program, "use either mixed or payload");
    }

    static constexpr std::size_t payload_default = 64;

    std::size_t actors;    ///< recipients, and as many senders
    bool zipf;             ///< the k-th most popular actor is chosen about 1/k as often as the first
    bool mixed;            ///< 99 % of payloads have 16 to 255 bytes and 1 % up to 8 015
    std::size_t payload;   ///< the bytes of each, unless they are mixed
    std::size_t threads;   ///< that send tells
    std::size_t asks;      ///< in flight; 0 sends tells instead
    std::size_t rate;      ///< tells a second; 0 sends as fast as possible and measures no latency
    std::size_t warmup_ms; ///< starts once warmup_messages have arrived
    std::size_t window_ms; ///< the measured time
    std::size_t warmup_messages;
};

/// A prefix and six digits, rewritten in place.
class NumberedPath {
public:
    explicit NumberedPath(std::string_view prefix) : text_(std::string{prefix} + "000000") {}
    std::string_view of(std::size_t number) {
        if (std::exchange(number_, number) == number) return text_;
        for (std::size_t i = 1; i <= 6; ++i, number /= 10)
            text_[text_.size() - i] = static_cast<char>('0' + number % 10);
        return text_;
    }

private:
    std::string text_;
    std::size_t number_ = 0;
};

struct Message {
    std::size_t recipient;
    std::size_t sender;
    std::span<std::byte> payload;
};

/// An endless sequence of messages. It addresses every actor once, and then random ones.
class Traffic {
public:
    static constexpr std::size_t mixed_bytes_max = 8'016;

    Traffic(const Workload& workload, std::uint64_t seed)
        : workload_(workload), state_(seed), memory_(std::max(mixed_bytes_max, workload.payload)) {}

    /// The payload is valid until the next call. Inlined, because its time counts as the library's.
    [[gnu::always_inline]] Message next() {
        const std::size_t bytes =
            workload_.mixed ? 16 + below(below(100) == 0 ? 8'000 : 240) : workload_.payload;
        const std::span payload{memory_.data(), bytes};
        if (addressed_ == workload_.actors) return {actor(), actor(), payload};
        const std::size_t index = addressed_++;
        return {index, index, payload};
    }

private:
    /// 32 bits of Knuth's MMIX generator, which is cheap beside a tell.
    std::uint64_t random() { return (state_ = state_ * 6364136223846793005U + 1442695040888963407U) >> 32; }
    std::size_t below(std::size_t bound) { return random() * bound >> 32; }
    std::size_t actor() {
        if (!workload_.zipf) return below(workload_.actors);
        const auto rank = static_cast<std::size_t>(std::exp(static_cast<double>(random()) * zipf_scale_));
        // The prime spreads the popular actors, which would otherwise be neighbours in every table.
        return rank * 2'654'435'761U % workload_.actors;
    }

    const Workload workload_;
    const double zipf_scale_ = std::log(static_cast<double>(workload_.actors + 1)) * 0x1p-32;
    std::uint64_t state_;
    std::size_t addressed_ = 0;
    std::vector<std::byte> memory_;
};

/// When a paced tell was due, in seconds_now(); 0 if its latency is not sampled.
inline double due_time_of(std::span<const std::byte> payload) {
    double due = 0;
    std::memcpy(&due, payload.data(), sizeof due);
    return due;
}

/// Calls `send(const Message&)` until the process ends. Paced tells follow a fixed schedule and latency
/// counts from the scheduled time, so a sender that falls behind hides no delay (coordinated omission).
template <class Send>
[[noreturn]] void send_forever(const Workload& workload, std::uint64_t seed, Send send) {
    constexpr std::uint64_t sample_every = 16;
    Traffic traffic{workload, seed};
    while (workload.rate == 0) send(traffic.next());

    const double interval = static_cast<double>(workload.threads) / static_cast<double>(workload.rate);
    const double start = seconds_now();
    double now = start;
    for (std::uint64_t i = 0;; ++i) {
        const double due = start + static_cast<double>(i) * interval;
        while (now < due) {
            now = seconds_now();
            if (now < due) usleep(1); // the kernel's timer slack makes this about 50 us
        }
        const Message message = traffic.next();
        const double stamp = i % sample_every == 0 ? due : 0;
        std::memcpy(message.payload.data(), &stamp, sizeof stamp);
        send(message);
    }
}

} // namespace muster::bench
