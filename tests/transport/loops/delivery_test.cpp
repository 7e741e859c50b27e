// SPDX-License-Identifier: Apache-2.0
// Tells and reports on their way from the I/O loops, also when the transport ends.
#include "fixture.hpp"
#include "transport/loops/forwarder.hpp"
#include <atomic>
#include <thread>

namespace muster::test {
namespace {

class IoLoopDelivery : public IoLoopTest {
protected:
    void expect_flood_in_order() {
        connect_members();
        for (NumberingNode& peer : peers) peer.tell_many(centre, 3000);
        ASSERT_TRUE(arrive(centre, 3001 * loop_count));
        EXPECT_TRUE(run_until([&] { return metric("transport.tells.delivered") == 9003; }));
    }
};
INSTANTIATE_TEST_SUITE_P(On, IoLoopDelivery, testing::ValuesIn(socket_backends()), backend_name);

TEST_P(IoLoopDelivery, IsOnTheRuntimesThreadForAPlainSink) {
    start_centre(SinkOn::NodeLoop);
    expect_flood_in_order();
    for (const NumberingNode& peer : peers)
        EXPECT_THAT(centre.sink->loops_of(peer.address), testing::ElementsAre(NumberedSink::node_loop));
}

TEST_P(IoLoopDelivery, IsOnThePeersLoopForASinkThatOptsIn) {
    start_centre(SinkOn::IoLoops);
    expect_flood_in_order();
    for (std::size_t i = 0; i < loop_count; ++i)
        EXPECT_THAT(centre.sink->loops_of(peers[i].address), testing::ElementsAre(i));
    ASSERT_TRUE(delivers(centre, centre));
    EXPECT_THAT(centre.sink->loops_of(centre.address), testing::ElementsAre(NumberedSink::node_loop));
}

TEST_P(IoLoopDelivery, CountsAnExceptionOfTheSinkOnceAndGoesOn) {
    start_centre(SinkOn::NodeLoop);
    centre.sink->also = [](const ReceivedTell&) { throw std::runtime_error("no"); };
    connect_members();
    EXPECT_TRUE(delivers(peers[0], centre));
    EXPECT_EQ(metric("transport.tells.dropped.sink_failed"), 4);
    EXPECT_EQ(metric("transport.tells.delivered"), 0);
}

TEST_P(IoLoopDelivery, EndsWhenTheHandlerDestroysTheTransport) {
    start_centre(SinkOn::NodeLoop);
    connect_members();
    centre.handler.also = [this] { centre.transport.reset(); };
    for (NumberingNode& peer : peers) peer.transport->send(centre.address, Heartbeat{peer.address, 1, 0});
    EXPECT_TRUE(has_connections(0));
    EXPECT_EQ(centre.handler.messages.size(), 1U);
}

class Detours : public IoLoopTest {
protected:
    Detours() {
        start_centre(SinkOn::NodeLoop);
        connect_members();
    }
    /// Leaves 100 tells of the first peer on its detour, with the node's loop paused.
    void fill_detour() {
        pause_node_loop();
        peers[0].tell_many(centre, 100);
        run_for(50ms);
    }
    /// Leaves 99 of them there, behind a held gate.
    void fill_and_hold_detour() {
        fill_detour();
        centre.sink->also = [this](const ReceivedTell& tell) { hold = (*tell.gate)->hold(); };
        process().resume();
        run_for(1s);
        ASSERT_EQ(centre.sink->count(), loop_count + 1);
        centre.sink->also = nullptr;
    }
    void expect_bounded(bool is_reply) {
        constexpr std::size_t bytes = 1024;
        constexpr std::size_t count = 2000;
        pause_node_loop();
        for (std::size_t i = 0; i < count; ++i)
            ASSERT_EQ(peers[0].tell(centre, bytes, is_reply), TellResult::Queued);
        run_for(1s);
        // The detour, and a credit window that has grown to its size.
        EXPECT_LT(metric("transport.bytes.received"),
                  static_cast<std::int64_t>(3 * transport::LoopSink::detour_bytes_max));
        process().resume();
        EXPECT_TRUE(arrive(centre, loop_count + count));
    }

    std::shared_ptr<void> hold;
};
INSTANTIATE_TEST_SUITE_P(On, Detours, testing::ValuesIn(simulated_backend()), backend_name);

TEST_P(Detours, WaitWhileTheSinkHoldsTheirGateAndHoldUpNoOtherPeer) {
    fill_and_hold_detour();
    EXPECT_TRUE(delivers(peers[1], centre));
    hold.reset();
    EXPECT_TRUE(arrive(centre, loop_count + 101));
}

TEST_P(Detours, PauseTheirLaneAtTheLimit) { expect_bounded(false); }
TEST_P(Detours, PauseTheLaneOfRepliesToo) { expect_bounded(true); }

TEST_P(Detours, ConfirmATellOnlyOnceTheSinkHasHadIt) {
    fill_and_hold_detour();
    EXPECT_FALSE(is_all_confirmed());
    hold.reset();
    run_for(30ms);
    EXPECT_TRUE(is_all_confirmed());
}

TEST_P(Detours, LeaveUnconfirmedWhatAShutdownDrops) {
    fill_and_hold_detour();
    centre.transport->shutdown(runtime_->monotonic_now() + 1s, [] {});
    run_for(1s);
    EXPECT_EQ(centre.sink->count(), loop_count + 1);
    EXPECT_EQ(metric("transport.tells.dropped.shutdown"), 99);
    peers[0].transport->quarantine(centre.self(), true);
    run_for(1s);
    EXPECT_EQ(total("transport.tells.dropped.unconfirmed"), 99);
}

TEST_P(Detours, DeliverOnlyTheRepliesOfAQuarantinedPeer) {
    fill_and_hold_detour();
    pause_node_loop();
    peers[0].transport->send(centre.address, Heartbeat{peers[0].address, 1, 0});
    peers[0].told[centre.address] -= 99; // the number that the sink expects next
    ASSERT_EQ(peers[0].tell(centre, 16, true), TellResult::Queued);
    run_for(10ms);
    centre.transport->quarantine(peers[0].self(), true);
    process().resume();
    run_for(1s);
    hold.reset();
    run_for(1s);
    EXPECT_EQ(centre.sink->count(), loop_count + 2);
    EXPECT_EQ(metric("transport.tells.dropped.sender_quarantined"), 99);
    EXPECT_EQ(metric("transport.tells.dropped.quarantined"), 0);
    EXPECT_TRUE(centre.handler.messages.empty());
    EXPECT_EQ(metric("transport.messages.dropped.quarantined"), 1);
}

TEST_P(Detours, CountTheirTellsIfTheTransportIsDestroyed) {
    fill_detour();
    centre.transport.reset();
    process().resume();
    run_for(10ms);
    EXPECT_EQ(centre.sink->count(), loop_count);
    EXPECT_EQ(metric("transport.tells.dropped.shutdown"), 100);
}

TEST_P(Detours, CountTheirTellsIfTheSinkDestroysTheTransport) {
    fill_detour();
    centre.sink->also = [this](const ReceivedTell&) { centre.transport.reset(); };
    process().resume();
    run_for(10ms);
    EXPECT_EQ(centre.sink->count(), loop_count + 1);
    EXPECT_EQ(metric("transport.tells.dropped.shutdown"), 99);
}

class IoLoopReports : public IoLoopTest {
protected:
    void send_to_centre(NumberingNode& from, const ClusterMessage& message) {
        const std::int64_t before = metric("transport.messages.received");
        from.transport->send(centre.address, message);
        ASSERT_TRUE(run_until([&] { return metric("transport.messages.received") > before; }));
    }
    std::ptrdiff_t messages_of(const NumberingNode& from) const {
        return std::ranges::count(centre.handler.messages, from.self(), &RecordingHandler::Received::peer);
    }
};
INSTANTIATE_TEST_SUITE_P(On, IoLoopReports, testing::ValuesIn(simulated_backend()), backend_name);

TEST_P(IoLoopReports, OfNonMembersWaitUpToTheirSizeLimitAndDisplaceNoOthers) {
    start_centre(SinkOn::NodeLoop, with_loops(1));
    NumberingNode& member = add_member();
    NumberingNode& stranger = add_stranger();
    ASSERT_TRUE(delivers(member, centre) && delivers(stranger, centre));
    constexpr std::size_t quarter = transport::Forwarder::waiting_bytes_max / 4;

    pause_node_loop();
    for (int i = 0; i < 10; ++i) send_to_centre(stranger, large_message(stranger.self(), quarter));
    send_to_centre(stranger, Heartbeat{stranger.address, 1, 0});
    send_to_centre(member, large_message(member.self(), quarter));
    process().resume();
    run_for(10ms);
    EXPECT_EQ(messages_of(stranger), 4 + 1);
    EXPECT_EQ(messages_of(member), 1);
    EXPECT_EQ(metric("transport.io_loops.reports.dropped"), 6);

    send_to_centre(stranger, large_message(stranger.self(), quarter));
    EXPECT_TRUE(run_until([&] { return messages_of(stranger) == 6; }));
}

TEST_P(IoLoopReports, ForTheFormerUidAreDropped) {
    start_centre(SinkOn::NodeLoop);
    connect_members();
    pause_node_loop();
    send_to_centre(peers[0], Heartbeat{peers[0].address, 1, 0});
    centre.transport->renew_incarnation(Uid{99});
    process().resume();
    run_for(1s);
    EXPECT_TRUE(centre.handler.messages.empty());
    EXPECT_EQ(metric("transport.messages.dropped.other_incarnation"), 1);
}

class IoLoopEnds : public IoLoopTest {};
INSTANTIATE_TEST_SUITE_P(On, IoLoopEnds, testing::ValuesIn(simulated_backend()), backend_name);

TEST_P(IoLoopEnds, AShutdownFlushesEveryLoop) {
    start_centre(SinkOn::NodeLoop);
    connect_members();
    const UniqueAddress former = centre.self();
    for (const NumberingNode& peer : peers) centre.tell_many(peer, 100);
    bool is_done = false;
    centre.transport->shutdown(runtime_->monotonic_now() + 5s, [&] { is_done = true; });
    ASSERT_TRUE(run_until([&] { return is_done; }, 1s));
    for (const NumberingNode& peer : peers) {
        EXPECT_EQ(peer.sink->count(), 100U);
        EXPECT_TRUE(peer.handler.saw(former, LinkEvent::GoodbyeStopping));
    }
    EXPECT_EQ(logged("transport.shutdown.late"), 0U);
}

TEST_P(IoLoopEnds, AShutdownCompletesAtItsDeadlineWithAStuckLoop) {
    start_centre(SinkOn::IoLoops);
    connect_members();
    const TellRoute route = centre.transport->route(peers[1].address);
    // The loop gets stuck with tells that it will deliver before it learns of the shutdown.
    std::shared_ptr<void> hold;
    centre.sink->also = [&hold](const ReceivedTell& tell) { hold = (*tell.gate)->hold(); };
    peers[1].tell_many(centre, 101);
    run_for(10ms);
    centre.sink->also = nullptr;
    stall(1);
    hold.reset();
    centre.tell_many(peers[0], 100);

    const Instant deadline = runtime_->monotonic_now() + 1s;
    std::vector<Instant> done_at;
    centre.transport->shutdown(deadline, [&] { done_at.push_back(runtime_->monotonic_now()); });
    EXPECT_EQ(route.tell(Told{}.tell()), TellResult::NoRoute);
    run_for(2s);
    EXPECT_EQ(peers[0].sink->count(), 100U);
    EXPECT_TRUE(logged_about("transport.shutdown.late", "1"));

    io_loop(1).resume();
    run_for(2s);
    EXPECT_THAT(done_at, testing::ElementsAre(deadline));
    EXPECT_EQ(centre.sink->count(), loop_count + 1) << "the sink is not called after the shutdown";
    EXPECT_EQ(metric("transport.tells.dropped.shutdown"), 100);
}

TEST_P(IoLoopEnds, ATransportThatNeverStartedShutsDownOrIsDestroyed) {
    for (const bool shuts_down : {false, true}) {
        auto transport = TcpClusterTransport::listen(*runtime_, with_loops()).value();
        const TellRoute route = transport->route(absent_node(0).address());
        EXPECT_EQ(route.tell(Told{}.tell()), TellResult::Queued);
        bool is_done = !shuts_down;
        if (shuts_down) transport->shutdown(runtime_->monotonic_now() + 5s, [&] { is_done = true; });
        EXPECT_TRUE(run_until([&] { return is_done; }, 1s));
        transport.reset();
        EXPECT_EQ(route.tell(Told{}.tell()), TellResult::NoRoute);
        run_for(10ms);
    }
    EXPECT_EQ(metric("transport.tells.dropped.shutdown"), 2);
}

TEST_P(IoLoopEnds, WithTheirRuntimeLeaveNothingBehind) {
    start_centre(SinkOn::NodeLoop);
    NumberingNode& peer = add_member(with_loops());
    ASSERT_TRUE(delivers(centre, peer) && delivers(peer, centre));
    const auto leaks = peer.process->leak_counter();
    const TellRoute route = peer.transport->route(centre.address);
    centre.tell_many(peer, 1000);
    ASSERT_TRUE(backend_.network->run_until(
        [&] { return peer.process->metrics().value("transport.bytes.received") > 5000; },
        backend_.network->now() + 1s));

    peer.transport.reset();
    peer.process.reset();
    EXPECT_EQ(route.tell(Told{}.tell()), TellResult::NoRoute);
    const sim::LeakCounter::Balance left = leaks->balance();
    EXPECT_EQ(left.coroutines + left.streams + left.listeners, 0U);
    EXPECT_EQ(peer.sink.use_count(), 1);
}

class IoLoopThreads : public IoLoopTest {};
INSTANTIATE_TEST_SUITE_P(On, IoLoopThreads, testing::ValuesIn(real_backends()), backend_name);

TEST_P(IoLoopThreads, LeaveTheSinkBeforeTheTransportsDestructorReturns) {
    start_centre(SinkOn::IoLoops);
    NumberingNode& peer = add_member();
    RawPeer silent{*runtime_};
    const TellRoute route =
        centre.transport->route(Address::remote("akka.tcp", "test", "127.0.0.1", silent.listen()));
    std::atomic<int> begun{0};
    std::atomic<int> returned{0};
    centre.sink->also = [&, route](const ReceivedTell&) {
        ++begun;
        // Until the destructor has begun.
        while (route.tell(Told{}.tell()) != TellResult::NoRoute) std::this_thread::sleep_for(5ms);
        ++returned;
    };
    awaited_io_loops_ = 0; // this test goes on while the sink runs
    peer.tell(centre);
    EXPECT_TRUE(run_until([&] { return begun == 1; }));
    centre.transport.reset();
    EXPECT_EQ(returned, 1);
}

} // namespace
} // namespace muster::test
