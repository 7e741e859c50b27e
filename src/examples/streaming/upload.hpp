// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Copies a file to the archive of another node. The ask "begin" empties the archive's file, each tell
/// "chunk" appends to it, and the ask "size" returns how many bytes it has. The latest "begin" wins.
#include <boost/asio/use_awaitable.hpp>
#include <fstream>
#include <memory>
#include <muster/node/remote_adapter.hpp>
#include <stdexcept>
#include <string>

namespace streaming {

namespace asio = boost::asio;
using namespace std::chrono_literals;

inline constexpr auto archive_path = "/user/archive";
inline constexpr std::size_t chunk_bytes = 65'536;

/// Returns the size of the file, or throws. Its reads block, so run it on a thread of your own.
inline asio::awaitable<std::size_t> upload(muster::Node& node, muster::ActorAddress archive, std::string path,
                                           std::size_t window_chunks) {
    std::ifstream file{path, std::ios::binary};
    if (!file) throw std::runtime_error{"cannot open " + path};
    file.exceptions(std::ios::badbit);
    const muster::Tell begin{.manifest = "begin"};
    const auto begun = co_await node.async_ask(archive, begin, 30s, asio::use_awaitable);
    begun.value();

    std::size_t sent = 0;
    while (file) {
        for (std::size_t i = 0; i < window_chunks && file; ++i) {
            std::string bytes(chunk_bytes, '\0');
            file.read(bytes.data(), chunk_bytes);
            bytes.resize(static_cast<std::size_t>(file.gcount()));
            sent += bytes.size();
            const muster::Tell chunk = muster::zero_copy_tell("chunk", std::move(bytes));
            const auto queued = co_await node.async_tell(archive, chunk, asio::use_awaitable);
            queued.value();
        }
        const muster::Tell size{.manifest = "size"}; // handled after the chunks
        const auto written = co_await node.async_ask(archive, size, 30s, asio::use_awaitable);
        if (written.value().payload.text() != std::to_string(sent))
            throw std::runtime_error{"the archive has lost a chunk"};
    }
    co_return sent;
}

/// The handler of archive_path. It blocks, so it needs a mailbox.
class Archive {
public:
    explicit Archive(std::string path) : path_(std::move(path)) {}

    void handle(const muster::Delivery& message) {
        if (message.manifest() == "begin") {
            file_ = std::ofstream{path_, std::ios::binary};
            uploader_ = *message.from();
            size_ = 0;
        }
        if (*message.from() != uploader_) return message.fail("another upload has begun");

        if (message.manifest() == "chunk") {
            file_ << message.text();
            size_ += message.payload().size();
        } else if (file_.flush()) {
            message.reply(muster::text(std::to_string(size_)));
        } else {
            message.fail("cannot write to " + path_);
        }
    }

private:
    std::string path_;
    std::ofstream file_;
    muster::UniqueAddress uploader_;
    std::size_t size_ = 0;
};

} // namespace streaming
