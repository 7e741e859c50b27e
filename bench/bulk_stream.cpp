// SPDX-License-Identifier: Apache-2.0
// A coroutine awaits one async_tell after the other, to a node in another process. Prints one JSON line.
//
//     bulk_stream to=actor payload=16384 tls=1
//
// to=handler sends borrowed bytes to a handler, and to=actor a struct with a string to an Actor. Each node
// has one core and no worker, like the raw-socket baseline. It also takes the options of backend.hpp and of
// Wiring. With plain=1 the coroutine calls tell, and awaits only after a refusal.
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/post.hpp>

#include "backend.hpp"
#include "running_node.hpp"

namespace {

using namespace muster::bench;

constexpr std::string_view program = "bulk_stream";
constexpr const char* reader_path = "/user/reader";

/// In shared memory.
struct Progress {
    std::atomic<std::uint16_t> port;
    std::atomic<std::uint64_t> received_bytes;
};

struct Chunk {
    static constexpr auto manifest = "chunk";
    std::string bytes;
    void serialize(auto& archive, unsigned) { archive& bytes; }
};

struct Reader : muster::Actor<Reader, Chunk> {
    explicit Reader(Progress* shared) : progress(*shared) {}
    void on(const Chunk& chunk) const { progress.received_bytes += chunk.bytes.size(); }
    Progress& progress;
};

[[noreturn]] void receive(const Options& options, Progress& progress) {
    RunningNode running{0, 0, make_runtime(program, options), Wiring::of(options)};
    const auto readers = muster::Actors<Reader>::start(running.node, {.name = "readers"}, &progress).value();
    const auto read = [&progress](const muster::Delivery& tell) {
        progress.received_bytes += tell.payload().size();
    };
    running.node.receive(reader_path, read).value().detach();
    progress.port = *running.node.address().port;
    for (;;) pause();
}

template <class Send>
boost::asio::awaitable<void> stream(Send send) {
    for (;;) {
        const muster::result<void> sent = co_await send();
        if (!sent) fail(program, sent.error().message());
    }
}

/// Yields after each batch, so that the node's loop can write it.
template <class TrySend, class Send>
boost::asio::awaitable<void> plain_stream(TrySend try_send, Send send) {
    constexpr int batch = 256;
    const auto executor = co_await boost::asio::this_coro::executor;
    for (;;) {
        for (int i = 0; i < batch; ++i) {
            if (try_send()) continue;
            const muster::result<void> sent = co_await send();
            if (!sent) fail(program, sent.error().message());
        }
        co_await boost::asio::post(executor, boost::asio::use_awaitable);
    }
}

void send(const Options& options, std::uint16_t port, std::size_t bytes, bool to_actor) {
    using boost::asio::use_awaitable;
    RunningNode running{0, port, make_runtime(program, options), Wiring::of(options)};
    const auto readers = muster::Actors<Reader>::start_proxy(running.node, {.name = "readers"}).value();
    const auto handler = muster::ActorAddress::of(loopback_node(port), reader_path).value();
    const Chunk chunk{std::string(bytes, 'x')};
    const auto send_one = [&] {
        if (to_actor) return readers.async_tell("key", chunk, patience, use_awaitable);
        return running.node.async_tell(handler, muster::text(chunk.bytes), use_awaitable);
    };
    const auto try_one = [&] {
        if (to_actor) return static_cast<bool>(readers.tell("key", chunk));
        return running.node.tell(handler, muster::text(chunk.bytes)) == muster::TellResult::Queued;
    };
    if (to_actor) { // so that the stream does not begin by filling the buffer of a shard without a route
        const Chunk empty;
        readers.async_ask("key", empty, patience, boost::asio::use_future).get().value();
    }
    auto sending = options.number("plain", 0) != 0 ? plain_stream(try_one, send_one) : stream(send_one);
    co_spawn(running.runtime->executor(), std::move(sending), boost::asio::use_future).get();
}

} // namespace

int main(int argc, char** argv) {
    const Options options{program, argc, argv};
    const BoundedNumber number{program, options};
    const std::size_t bytes = number("payload", 16'384, 1, 100'000'000);
    const std::chrono::milliseconds warmup(number("warmup_ms", 100, 0, 30'000));
    const std::chrono::milliseconds window(number("window_ms", 300, 1, 30'000));
    const std::string to = options.text("to", "handler");
    if (to != "handler" && to != "actor") fail(program, "to: use handler or actor");

    auto& progress = shared_by_all<Progress>(program);
    Processes processes{program};
    const auto start_on = [&processes](int core, auto body) {
        processes.fork_one([&] {
            prctl(PR_SET_PDEATHSIG, SIGKILL);
            pin_to(core);
            body();
        });
    };
    // A reading waits for the next message, so a window holds whole messages.
    const auto read_after = [&](std::chrono::milliseconds time) {
        std::this_thread::sleep_for(time);
        processes.wait_for(
            [&, seen = progress.received_bytes.load()] { return progress.received_bytes != seen; });
        return std::pair{static_cast<double>(progress.received_bytes), seconds_now()};
    };
    start_on(1, [&] { receive(options, progress); });
    processes.wait_for([&] { return progress.port != 0; });
    start_on(0, [&] { send(options, progress.port, bytes, to == "actor"); });
    read_after({});
    const auto [bytes_before, begin] = read_after(warmup);
    const auto [bytes_after, end] = read_after(window);
    fmt::print("{{\"msgs_per_s\":{:.1f}}}\n",
               (bytes_after - bytes_before) / static_cast<double>(bytes) / (end - begin));
}
