// SPDX-License-Identifier: Apache-2.0
/// Delivery on real I/O loops, while handlers come and go.
#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_future.hpp>
#include <gtest/gtest.h>
#include <map>
#include <muster/net/asio_runtime.hpp>
#include <muster/node/remote_adapter.hpp>
#include <muster/sharding/shard_group.hpp>
#include <thread>

namespace muster {
namespace {

/// Checks that each peer's numbers rise. Its calls must not overlap.
struct RisingNumbers {
    void note(const Delivery& delivery) {
        const int number = std::stoi(std::string{delivery.text()});
        int& last = last_of[delivery.from()->address()];
        EXPECT_GT(number, last);
        last = number;
        ++count;
    }

    std::map<Address, int> last_of;
    std::atomic<int> count{0};
};

struct SinkOfIoThreads final : RemoteMessageSink {
    void deliver(std::string_view, std::string_view, const Slice&, std::optional<std::string_view>) override {
    }
    void deliver_batch(std::span<const ReceivedTell> tells) override {
        for (const ReceivedTell& tell : tells)
            if (const Delivery delivery = Delivery::of(tell); delivery.path() == "/user/sink")
                mailbox.put(delivery);
    }
    bool accepts_calls_on_io_loops() const noexcept override { return true; }

    SinkMailbox mailbox;
};

struct NodeWithIoLoops {
    explicit NodeWithIoLoops(const NodeWithIoLoops* seed, std::shared_ptr<RemoteMessageSink> sink = nullptr) {
        net::RuntimeOptions options;
        options.log_sink = std::make_shared<MemoryLogSink>(1000);
        runtime = net::make_asio_runtime(std::move(options)).value();
        RemoteAdapterConfig config;
        config.transport.cluster_name = "threads";
        config.transport.listen_host = "127.0.0.1";
        config.transport.listen_port = 0;
        config.transport.io_loops = 3;
        config.daemon.workers = 2;
        node.emplace(ClusterRemoteAdapter::start(*runtime, std::move(config), std::move(sink)).value());
        runtime->start_thread();
        node->join(seed ? seed->node->address() : node->address());
        node->async_up(boost::asio::use_future).get().value();
    }

    std::unique_ptr<net::Runtime> runtime;
    std::optional<ClusterRemoteAdapter> node;
};

class DirectDeliveryThreads : public testing::Test {
protected:
    static constexpr int tells_per_peer = 4000;

    /// Each peer has a thread that calls `tell(peer, text)` for rising numbers, until `is_done(number)`.
    static std::array<std::jthread, 2> send(const std::function<TellResult(std::size_t, const Tell&)>& tell,
                                            const std::function<bool(int)>& is_done) {
        const auto run = [tell, is_done](std::size_t peer) {
            for (int number = 1; !is_done(number); ++number) {
                const std::string content = std::to_string(number);
                while (tell(peer, text(content)) == TellResult::Full) std::this_thread::yield();
                if (number % 50 == 0) std::this_thread::yield();
            }
        };
        return {std::jthread{run, 0}, std::jthread{run, 1}};
    }
    std::array<std::jthread, 2> send_to(std::string_view path, const std::function<bool(int)>& is_done) {
        const auto tell = [this, to = host.node->actor(path)](std::size_t peer, const Tell& message) {
            return peers.at(peer).node->tell(to, message);
        };
        return send(tell, is_done);
    }
    static bool has_sent_all(int number) { return number > tells_per_peer; }
    [[nodiscard]] bool reaches(int count) const {
        const auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes{1};
        while (numbers.count < count && std::chrono::steady_clock::now() < deadline)
            std::this_thread::sleep_for(std::chrono::microseconds{200});
        return numbers.count >= count;
    }

    RisingNumbers numbers;
    boost::asio::thread_pool pool{2};
    const std::shared_ptr<SinkOfIoThreads> sink = std::make_shared<SinkOfIoThreads>();
    NodeWithIoLoops host{nullptr, sink};
    std::array<NodeWithIoLoops, 2> peers{NodeWithIoLoops{&host}, NodeWithIoLoops{&host}};
};

TEST_F(DirectDeliveryThreads, AHandlerThatChangesItsPlaceGetsRisingNumbersAndNoCallAfterItsEnd) {
    const std::array<std::optional<MailboxOptions>, 4> places{
        std::nullopt, on_worker(0), std::nullopt, MailboxOptions{.executor = pool.get_executor()}};
    std::atomic<bool> is_over{false};
    const auto senders = send_to("/user/moving", [&](int) { return is_over.load(); });

    for (std::size_t round = 0; round < 24; ++round) {
        auto state = std::make_unique<int>(0); // the sanitizers report a call after end_and_wait()
        const auto handler = [this, calls = state.get()](const Delivery& delivery) {
            ++*calls;
            numbers.note(delivery);
        };
        const std::optional<MailboxOptions>& place = places.at(round % places.size());
        const int before = numbers.count;
        Registration registration = (place ? host.node->receive("/user/moving", handler, *place)
                                           : host.node->receive("/user/moving", handler))
                                        .value();
        EXPECT_TRUE(reaches(before + 100));
        registration.end_and_wait();
        EXPECT_EQ(*state, numbers.count - before);
    }
    is_over = true;
}

TEST_F(DirectDeliveryThreads, ASinkFillsOneMailboxFromSeveralLoops) {
    const auto note = [this](const Delivery& delivery) { numbers.note(delivery); };
    SinkMailbox made =
        host.node->dispatcher().make_mailbox("actor", note, {.tells_max = 64, .worker = 1}).value();
    sink->mailbox = std::move(made);
    // This takes the table's lock, and so publishes the mailbox to the I/O loops.
    const Registration other = host.node->receive("/user/other", [](const Delivery&) {}).value();

    const auto senders = send_to("/user/sink", has_sent_all);
    EXPECT_TRUE(reaches(2 * tells_per_peer));
    sink->mailbox.end_and_wait();
}

TEST_F(DirectDeliveryThreads, AShardGetsEveryMessageOfTwoProxiesInOrder) {
    const ShardGroupOptions options{.name = "numbers", .count = 1};
    const ShardHost counter{
        .begin = [](const ShardStart&) {},
        .end = [](std::size_t) { return std::string{}; },
        .receive = [this](std::size_t, std::string_view, const Delivery& message) { numbers.note(message); },
        .on_workers = true};
    const ShardGroup hosted = ShardGroup::start(*host.node, options, counter).value();
    const std::array<ShardGroup, 2> proxies{ShardGroup::start_proxy(*peers[0].node, options).value(),
                                            ShardGroup::start_proxy(*peers[1].node, options).value()};

    constexpr int messages = 3 * tells_per_peer; // more than a window, so they need receipts
    const auto tell = [&](std::size_t peer, const Tell& message) {
        return proxies.at(peer).tell(0, "key", message);
    };
    const auto senders = send(tell, [](int number) { return number > messages; });
    EXPECT_TRUE(reaches(2 * messages));
}

} // namespace
} // namespace muster
