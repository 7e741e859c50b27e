// SPDX-License-Identifier: Apache-2.0
/// Nodes of one process, each on a thread of its own.
#include <array>
#include <atomic>
#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_future.hpp>
#include <future>
#include <gtest/gtest.h>
#include <latch>
#include <muster/atomr_cluster.hpp>
#include <thread>

namespace muster {
namespace {

std::unique_ptr<net::Runtime> runtime_for_one_process() {
    net::RuntimeOptions options;
    options.log_sink = std::make_shared<MemoryLogSink>();
    return make_runtime(Backend::Auto, options).value();
}

Address address_in_one_process(std::size_t i) {
    return Address::remote("akka", "threads", "node", static_cast<std::uint16_t>(1 + i));
}

// Each handler's first call floods the other's mailbox, and blocks until its tells are accepted.
TEST(InProcessThreads, HandlersThatAwaitEachOtherFinishAndLoseNoSuccessfulTell) {
    const auto registry = InProcessRegistry::create();
    const std::array runtimes{runtime_for_one_process(), runtime_for_one_process()};
    std::array<ClusterDaemonHandle, 2> nodes;
    std::atomic<int> succeeded{0};
    std::atomic<int> handled{0};
    std::latch begun{2};
    std::latch finished{2};
    std::array<boost::asio::thread_pool, 2> pools{boost::asio::thread_pool{1}, boost::asio::thread_pool{1}};
    std::array<Registration, 2> handlers;

    for (std::size_t i = 0; i < 2; ++i) {
        const UniqueAddress self{address_in_one_process(i), Uid{1}};
        nodes[i] = spawn_daemon(*runtimes[i],
                                InProcessClusterTransport::create(registry, *runtimes[i], self).value(), {})
                       .value();
        const auto handler = [&, i](const Delivery& tell) {
            if (tell.manifest() != "begin") return static_cast<void>(++handled);
            begun.arrive_and_wait();
            const Tell more{.target_path = "/user/a"};
            for (int n = 0; n < 500; ++n)
                if (nodes[i].async_tell(address_in_one_process(1 - i), more, boost::asio::use_future).get())
                    ++succeeded;
            finished.count_down();
        };
        const MailboxOptions small{
            .executor = pools[i].get_executor(), .bytes_max = 1000, .reserve_bytes_max = 1000};
        handlers[i] = nodes[i].receive("/user/a", handler, small).value();
        runtimes[i]->start_thread();
    }
    for (std::size_t i = 0; i < 2; ++i)
        nodes[i].tell(address_in_one_process(i), {.target_path = "/user/a", .manifest = "begin"});
    finished.wait();

    const auto dropped = [&](std::size_t i) {
        return runtimes[i]->metrics().value("node.mailbox.dropped.full");
    };
    while (handled + dropped(0) + dropped(1) < succeeded) std::this_thread::yield();
    EXPECT_EQ(handled.load(), succeeded.load());
    for (Registration& handler : handlers) handler.end_and_wait();
}

/// A transport without a daemon on a thread of its own, which sends each tell back.
struct EchoingEnd {
    struct Echo final : RemoteMessageSink {
        explicit Echo(EchoingEnd& of) noexcept : end(of) {}
        void deliver(std::string_view target_path, std::string_view /*manifest*/, const Slice& payload,
                     std::optional<std::string_view> /*sender_path*/) override {
            end.sender->send_remote(end.peer, {.target_path = target_path, .payload = payload.bytes()});
            ++end.echoes;
            end.echoes.notify_all();
        }
        EchoingEnd& end;
    };

    EchoingEnd(const std::shared_ptr<InProcessRegistry>& registry, std::size_t index)
        : peer(address_in_one_process(1 - index)) {
        runtime->start_thread();
        transport =
            InProcessClusterTransport::create(registry, *runtime, {address_in_one_process(index), Uid{1}})
                .value();
        sender = transport.get();
        transport->start_with_inbox([](const GossipPdu&) {}, std::make_shared<Echo>(*this)).value();
    }

    const Address peer;
    std::atomic<int> echoes{0};
    InProcessClusterTransport* sender = nullptr; ///< for the sink, also while `transport` is being reset
    std::unique_ptr<net::Runtime> runtime = runtime_for_one_process();
    std::unique_ptr<InProcessClusterTransport> transport;
};

TEST(InProcessThreads, EitherEndMayBeDestroyedFirstWhileTellsFlow) {
    const std::string payload(100'000, 'x');
    for (std::size_t round = 0; round < 16; ++round) {
        const auto registry = InProcessRegistry::create();
        std::array<EchoingEnd, 2> ends{{{registry, 0}, {registry, 1}}};
        const Tell tell{.target_path = "/user/a", .payload = payload_of(payload)};
        for (int i = 0; i < 8; ++i)
            ASSERT_EQ(ends[0].transport->send_remote(ends[0].peer, tell), TellResult::Queued);
        ends[0].transport->send_pdu(ends[0].peer, GossipStatus{ends[0].transport->self(), {}, {}, {}, {}});
        const int awaited = (round & 8U) != 0 ? 0 : 50; // with none, the handshake may still run
        for (int seen = 0; (seen = ends[0].echoes) < awaited;) ends[0].echoes.wait(seen);

        EchoingEnd& first = ends[round & 1U];
        if ((round & 2U) != 0) first.runtime.reset();
        first.transport.reset();
        const int echoes = first.echoes;
        if ((round & 4U) != 0) first.runtime.reset();
        EchoingEnd& last = ends[1 - (round & 1U)];
        EXPECT_EQ(last.transport->send_remote(last.peer, tell), TellResult::NoRoute);
        last.transport.reset();
        last.runtime.reset();
        EXPECT_EQ(first.echoes, echoes);
        EXPECT_EQ(registry->size(), 0U);
    }
}

TEST(InProcessThreads, ABurstIsAcceptedBesideTheTellsThatAnotherThreadAwaits) {
    struct HeldSink final : RemoteMessageSink {
        void deliver(std::string_view /*target_path*/, std::string_view /*manifest*/,
                     const Slice& /*payload*/, std::optional<std::string_view> /*sender_path*/) override {
            may_go_on.wait();
            ++tells;
            tells.notify_all();
        }
        std::latch may_go_on{1};
        std::atomic<int> tells{0};
    };
    constexpr int each = 300; // 18 MiB, which is more than a queue holds
    const auto sink = std::make_shared<HeldSink>();
    const auto registry = InProcessRegistry::create();
    const std::array runtimes{runtime_for_one_process(), runtime_for_one_process()};
    const Address to = address_in_one_process(1);
    const auto sender =
        InProcessClusterTransport::create(registry, *runtimes[0], {address_in_one_process(0), Uid{1}})
            .value();
    const auto receiver = InProcessClusterTransport::create(registry, *runtimes[1], {to, Uid{1}}).value();
    receiver->start_with_inbox([](const GossipPdu&) {}, sink).value();
    for (const auto& runtime : runtimes) runtime->start_thread();

    const std::string payload(std::size_t{1} << 16U, 'x');
    const Tell tell{.target_path = "/user/a", .payload = payload_of(payload)};
    auto awaited = std::async(std::launch::async, [&] {
        int queued = 0;
        for (int i = 0; i < each; ++i) {
            std::promise<TellResult> told;
            std::future<TellResult> outcome = told.get_future();
            sender->tell_when_room(to, tell,
                                   [own = std::move(told)](TellResult r) mutable { own.set_value(r); });
            queued += outcome.get() == TellResult::Queued ? 1 : 0;
        }
        return queued;
    });
    int queued = 0;
    for (int i = 0; i < each; ++i) queued += sender->send_remote(to, tell) == TellResult::Queued ? 1 : 0;
    sink->may_go_on.count_down();
    ASSERT_EQ(queued + awaited.get(), 2 * each);
    for (int seen = 0; (seen = sink->tells) < 2 * each;) sink->tells.wait(seen);
}

TEST(InProcessThreads, AnAdapterTakesPacketsFromOtherThreadsAlsoWhileItsRuntimeEnds) {
    struct Switchboard final : GossipTransport {
        void send(const Destination& to, const ClusterMessage& message) noexcept override {
            if (const auto adapter = adapters.at(*to.address.port - 1U).lock())
                adapter->deliver({to, message});
        }
        std::array<std::weak_ptr<GossipTransportAdapter>, 3> adapters;
    };
    const auto carrier = std::make_shared<Switchboard>();
    const std::array runtimes{runtime_for_one_process(), runtime_for_one_process(),
                              runtime_for_one_process()};
    std::array<ClusterDaemonHandle, 3> nodes;
    DaemonConfig config;
    config.cluster.seed_nodes = {address_in_one_process(0)};
    for (std::size_t i = 0; i < 3; ++i) {
        const auto adapter =
            GossipTransportAdapter::create(*runtimes[i], address_in_one_process(i), carrier).value();
        carrier->adapters[i] = adapter;
        nodes[i] = spawn_daemon(*runtimes[i], adapter, config).value();
    }
    for (const auto& runtime : runtimes) runtime->start_thread();
    for (ClusterDaemonHandle& node : nodes) EXPECT_TRUE(node.async_up(boost::asio::use_future).get());
    EXPECT_TRUE(nodes[2].async_leave(boost::asio::use_future).get());
}

} // namespace
} // namespace muster
