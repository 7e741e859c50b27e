// SPDX-License-Identifier: Apache-2.0
/// The calls of atomr-cluster's in-process transport, through the public headers alone.
#include <boost/asio/io_context.hpp>
#include <gtest/gtest.h>
#include <muster/atomr_cluster.hpp>
#include <muster/net/asio_runtime.hpp>
#include <muster/sim/runtime.hpp>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

class SendRemote : public testing::Test {
protected:
    static constexpr std::size_t burst_bytes = std::size_t{256} << 20U;

    /// Checks that the tells of send_burst() arrive in order, and keeps none.
    struct BurstSink final : RemoteMessageSink {
        void deliver(std::string_view /*target_path*/, std::string_view /*manifest*/, const Slice& payload,
                     std::optional<std::string_view> /*sender_path*/) override {
            if (!payload.text().starts_with(std::to_string(count++) + ' ')) is_in_order = false;
            bytes += payload.size();
        }
        std::size_t count = 0;
        std::size_t bytes = 0;
        bool is_in_order = true;
    };

    static Address at(const char* host) { return Address::remote("akka", "test", host, 1); }
    std::shared_ptr<InProcessClusterTransport> create(const Address& address, std::int64_t uid = 1) {
        return InProcessClusterTransport::create(registry, *runtime, {address, Uid{uid}}).value();
    }
    void start(InProcessClusterTransport& transport, std::shared_ptr<RemoteMessageSink> to) {
        const auto keep = [this](GossipPdu pdu) { inbox.push_back(std::move(pdu)); };
        transport.start_with_inbox(keep, std::move(to)).value();
    }
    ClusterDaemonHandle spawn(std::shared_ptr<ClusterTransport> transport) {
        DaemonConfig config;
        config.cluster.seed_nodes = {at("bob")};
        return spawn_daemon(*runtime, std::move(transport), config).value();
    }
    /// It has the number `sent`, and is valid until the next call.
    Tell next_tell(std::size_t tell_bytes) {
        block = std::to_string(sent);
        block.resize(tell_bytes, ' ');
        return {.target_path = "/user/a", .manifest = "block", .payload = payload_of(block)};
    }
    void send_burst(InProcessClusterTransport& from, std::size_t tells, std::size_t tell_bytes) {
        for (std::size_t i = 0; i < tells; ++i, ++sent)
            ASSERT_EQ(from.send_remote(at("bob"), next_tell(tell_bytes)), TellResult::Queued) << sent;
    }
    void send_one_that_waits(InProcessClusterTransport& from, std::size_t tell_bytes) {
        const auto note = [this](TellResult told) { awaited.push_back(told); };
        EXPECT_TRUE(static_cast<bool>(from.tell_when_room(at("bob"), next_tell(tell_bytes), note)));
        ++sent;
    }
    void expect_burst_delivered() const {
        EXPECT_EQ(burst->count, sent);
        EXPECT_TRUE(burst->is_in_order);
    }

    sim::Network network;
    const std::unique_ptr<sim::Runtime> runtime =
        network.make_runtime(network.add_host("host"), {.log_sink = std::make_shared<MemoryLogSink>()});
    const std::shared_ptr<InProcessRegistry> registry = InProcessRegistry::create();
    const std::shared_ptr<RecordingSink> recorded = std::make_shared<RecordingSink>();
    const std::shared_ptr<BurstSink> burst = std::make_shared<BurstSink>();
    std::vector<GossipPdu> inbox;
    std::vector<TellResult> awaited;
    std::string block;
    std::size_t sent = 0;
};

TEST_F(SendRemote, DeliversABurstOf256MiBThatPrecedesTheLoop) {
    const auto ada = create(at("ada"));
    const auto bob = create(at("bob"));
    start(*ada, nullptr);
    start(*bob, burst);
    send_burst(*ada, burst_bytes / 8192, 8192);
    network.run_for(1s);
    expect_burst_delivered();
    EXPECT_EQ(burst->bytes, burst_bytes);
}

TEST_F(SendRemote, ARecordingSinkKeepsABurstOf256MiBInLargeTells) {
    const auto ada = create(at("ada"));
    const auto bob = create(at("bob"));
    start(*bob, recorded);
    send_burst(*ada, 256, burst_bytes / 256);
    network.run_for(1s);
    ASSERT_EQ(recorded->records().size(), 256U);
    EXPECT_TRUE(recorded->records().back().payload.text().starts_with("255 "));
}

TEST_F(SendRemote, AFullMailboxRefusesNoTellOfABurstWhichStaysBehindAnAwaitedTell) {
    const auto ada = create(at("ada"));
    const auto sender = spawn(ada);
    auto receiver = spawn(create(at("bob")));
    boost::asio::io_context stuck;
    const auto pass_on = [this](const Delivery& tell) { burst->deliver({}, {}, Slice{tell.payload()}, {}); };
    const auto mailbox = receiver.receive("/user/a", pass_on, {.executor = stuck.get_executor()}).value();
    network.run_for(5s);
    for (int part = 0; part < 16; ++part) {
        send_burst(*ada, 1000, burst_bytes / 16'384);
        network.run_for(10ms);
        if (part == 3) send_one_that_waits(*ada, 100);
    }
    for (int round = 0; round < 100 && burst->count < sent; ++round) {
        stuck.restart();
        stuck.poll();
        network.run_for(100ms);
    }
    expect_burst_delivered();
}

TEST_F(SendRemote, AloneExceedsTheQueueOfTcpAndPassesNoTellThatWaitsForRoom) {
    const auto ada = create(at("ada"));
    const auto bob = create(at("bob"));
    start(*bob, burst);
    const std::size_t queue_bytes = TcpTransportOptions{}.association_bytes_max;
    for (const std::size_t tell_bytes : {std::size_t{1} << 16U, std::size_t{1} << 20U}) {
        const std::size_t first = sent;
        while (ada->tell(at("bob"), next_tell(tell_bytes)) == TellResult::Queued)
            ASSERT_LT((++sent - first) * tell_bytes, 2 * queue_bytes);
        send_one_that_waits(*ada, tell_bytes);
        send_burst(*ada, 2 * queue_bytes / tell_bytes, tell_bytes);
        network.run_for(1s);
        expect_burst_delivered();
    }
    EXPECT_EQ(awaited, std::vector(2, TellResult::Queued));
}

TEST_F(SendRemote, AnswersFullAtItsOwnLimit) {
    const auto ada = create(at("ada"));
    const auto bob = create(at("bob"));
    constexpr std::size_t tell_bytes = std::size_t{4} << 20U;
    const Slice shared = Slice::copy_of(std::string(tell_bytes, ' ')); // so that no tell is copied
    const Tell tell{.target_path = "/user/a", .payload = shared.bytes(), .payload_owner = shared.owner()};
    for (std::size_t bytes = 0; bytes < InProcessClusterTransport::queue_bytes_max; bytes += tell_bytes)
        ASSERT_EQ(ada->send_remote(at("bob"), tell), TellResult::Queued);
    EXPECT_EQ(ada->send_remote(at("bob"), tell), TellResult::Full);
}

TEST_F(SendRemote, WaitsForAReceiverThatStartsLate) {
    const auto ada = create(at("ada"));
    const auto bob = create(at("bob"));
    start(*ada, nullptr);
    send_burst(*ada, 10, 100);
    network.run_for(10min);
    start(*bob, burst);
    network.run_for(1ms);
    expect_burst_delivered();
}

TEST_F(SendRemote, WaitsForAReceiverThatHasSentBeforeItsStart) {
    const auto ada = create(at("ada"));
    const auto bob = create(at("bob"));
    start(*ada, recorded);
    EXPECT_EQ(bob->send_remote(at("ada"), {.target_path = "/user/a"}), TellResult::Queued);
    network.run_for(1s);
    EXPECT_EQ(recorded->count(), 1U);

    send_burst(*ada, 10, 100);
    EXPECT_EQ(bob->send_remote(at("bob"), {.target_path = "/user/a", .payload = payload_of("10 ")}),
              TellResult::Queued);
    network.run_for(1min);
    start(*bob, burst);
    network.run_for(1s);
    EXPECT_EQ(burst->count, 11U);
}

TEST_F(SendRemote, DeliversTheTellsOfASenderThatIsDestroyedBeforeTheLoopRuns) {
    const auto bob = create(at("bob"));
    start(*bob, burst);
    for (const std::int64_t uid : {1, 2}) {
        send_burst(*create(at("ada"), uid), 100, 10'000);
        EXPECT_FALSE(registry->contains(at("ada")));
        network.run_for(1s);
        expect_burst_delivered();
    }
}

TEST_F(SendRemote, DeliversTheTellsOfASenderThatIsDestroyedDuringItsShutdown) {
    const auto bob = create(at("bob"));
    start(*bob, burst);
    auto ada = create(at("ada"));
    start(*ada, nullptr);
    send_burst(*ada, 100, 10'000);
    bool has_ended = false;
    ada->shutdown(runtime->monotonic_now() + 1s, [&] { has_ended = true; });
    ada.reset();
    network.run_for(1s);
    expect_burst_delivered();
    EXPECT_TRUE(has_ended);
}

TEST_F(SendRemote, ReachesASuccessorOfASenderThatNeverStarts) {
    const auto bob = create(at("bob"));
    start(*bob, burst);
    auto ada = create(at("ada"), 1);
    send_burst(*ada, 1, 100);
    network.run_for(1s);
    ada.reset();
    ada = create(at("ada"), 2);
    send_burst(*ada, 1, 100);
    network.run_for(1s);
    expect_burst_delivered();
}

TEST_F(SendRemote, ConnectsAnySystemsAndTakesAnySender) {
    const auto a = create(Address::local("akka", "A"));
    const auto b = create(Address::local("akka", "B"));
    start(*b, recorded);
    const UniqueAddress third{at("eve"), Uid{3}};
    a->send_pdu(b->self().address(), GossipStatus{third, b->self(), {}, {}, {}});
    a->send_remote(b->self().address(),
                   {"akka://B/user/echo", "text", payload_of("hello"), "akka://test@eve:1/user/x"});
    network.run_for(1ms);

    ASSERT_EQ(inbox.size(), 1U);
    EXPECT_EQ(std::get<GossipStatus>(inbox[0]).from, third);
    ASSERT_EQ(recorded->count(), 1U);
    EXPECT_EQ(recorded->records()[0].target_path, "akka://B/user/echo");
    EXPECT_EQ(recorded->records()[0].sender_path, "akka://test@eve:1/user/x");
}

TEST_F(SendRemote, AnswersNoRouteForAnAddressThatIsNotRegistered) {
    const auto ada = create(at("ada"));
    EXPECT_EQ(ada->send_remote(at("bob"), {}), TellResult::NoRoute);
    const auto bob = create(at("bob"));
    EXPECT_EQ(registry->size(), 2U);
    bob->shutdown(runtime->monotonic_now() + 1s, [] {});
    EXPECT_EQ(ada->send_remote(at("bob"), {}), TellResult::NoRoute);
}

TEST_F(SendRemote, OtherTellsAnswerNoRouteTooUntilTheAddressIsRegistered) {
    const auto ada = create(at("ada"));
    auto node = spawn(ada);
    const ActorAddress actor = ActorAddress::of(at("bob"), "/user/a").value();
    const auto answers = [&] {
        const Tell tell{.target_path = actor.path()};
        std::vector all{ada->tell(at("bob"), tell), node.tell(actor, {})};
        runtime->post([&] { all.push_back(node.tell(actor, {})); });
        ada->tell_when_room(at("bob"), tell, [&](TellResult told) { all.push_back(told); });
        network.run_for(1s);
        return all;
    };
    EXPECT_EQ(answers(), std::vector(4, TellResult::NoRoute));
    const auto bob = create(at("bob"));
    start(*bob, recorded);
    EXPECT_EQ(answers(), std::vector(4, TellResult::Queued));
    network.run_for(10s);
    EXPECT_EQ(recorded->count(), 4U);
}

TEST_F(SendRemote, TheInboxMayDestroyItsTransportAndGetsNothingAfterwards) {
    const auto ada = create(at("ada"));
    auto bob = create(at("bob"));
    int calls = 0;
    const auto destroy = [&](const GossipPdu&) {
        ++calls;
        bob.reset();
    };
    bob->start_with_inbox(destroy, nullptr).value();
    for (int i = 0; i < 2; ++i) ada->send_pdu(at("bob"), GossipStatus{ada->self(), {}, {}, {}, {}});
    network.run_for(1s);
    EXPECT_EQ(calls, 1);
}

TEST_F(SendRemote, ADaemonMayTakeOverATransportThatHasSent) {
    auto receiver = spawn(create(at("bob")));
    const auto ada = create(at("ada"));
    send_burst(*ada, 1, 100);
    network.run_for(1s);
    auto sender = spawn(ada);
    sender.set_metadata({{"zone", "a"}}).value();
    network.run_for(5s);
    EXPECT_EQ(receiver.metadata_of(sender.unique_address()), (MemberMetadata{{"zone", "a"}}));
}

TEST_F(SendRemote, ATransportMayOutliveItsRuntime) {
    auto brief = network.make_runtime(network.add_host("brief"));
    auto ada = InProcessClusterTransport::create(registry, *brief, {at("ada"), Uid{1}}).value();
    const auto bob = create(at("bob"));
    start(*ada, recorded);
    start(*bob, burst);
    send_burst(*ada, 1, 100);
    network.run_for(1s);
    const TellRoute route = ada->route(at("bob"));
    const auto eve = create(at("eve"));
    const Tell large = next_tell(std::size_t{1} << 20U);
    while (ada->tell(at("eve"), large) == TellResult::Queued) {
    }
    ASSERT_TRUE(static_cast<bool>(ada->tell_when_room(at("eve"), large, [kept = recorded](TellResult) {})));
    brief.reset();
    ada.reset();
    EXPECT_EQ(route.tell({.target_path = "/user/a"}), TellResult::NoRoute);
    EXPECT_EQ(recorded.use_count(), 1) << "neither the sink nor the callback of the waiting tell is kept";
    network.run_for(1s);
    expect_burst_delivered();
    EXPECT_FALSE(registry->contains(at("ada")));
}

TEST_F(SendRemote, TheTransportOfANodeMayOutliveARuntimeOnTheUsersContext) {
    boost::asio::io_context context;
    net::RuntimeOptions options;
    options.log_sink = std::make_shared<MemoryLogSink>();
    auto hosted = net::make_asio_runtime(context, options).value();
    std::vector<std::shared_ptr<InProcessClusterTransport>> transports;
    std::vector<ClusterDaemonHandle> nodes;
    DaemonConfig config;
    config.cluster.seed_nodes = {at("bob")};
    for (const char* const host : {"ada", "bob"}) {
        transports.push_back(
            InProcessClusterTransport::create(registry, *hosted, {at(host), Uid{1}}).value());
        nodes.push_back(spawn_daemon(*hosted, transports.back(), config, recorded).value());
    }
    const Tell large = next_tell(std::size_t{1} << 20U);
    ASSERT_EQ(transports[0]->tell(at("bob"), large), TellResult::Queued);
    while (recorded->count() == 0) context.run_one();

    while (transports[0]->tell(at("bob"), large) == TellResult::Queued) {
    }
    const auto never = [kept = burst](TellResult) { ADD_FAILURE() << "an ending Runtime runs no callback"; };
    ASSERT_TRUE(static_cast<bool>(transports[0]->tell_when_room(at("bob"), large, never)));
    hosted.reset();
    EXPECT_EQ(registry->size(), 0U);
    EXPECT_EQ(burst.use_count(), 2) << "the copy of the callback is destroyed";
    context.poll();
    nodes.clear();
    transports.clear();
    EXPECT_EQ(recorded.use_count(), 1);
}

} // namespace
} // namespace muster::test
