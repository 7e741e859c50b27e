// SPDX-License-Identifier: Apache-2.0
// The limits of a transport hold for all its I/O loops together.
#include "fixture.hpp"
#include "transport/loops/io_loops.hpp"
#include "wire/shared_payloads.hpp"

namespace muster::test {
namespace {

class IoLoopBudgets : public IoLoopTest {
protected:
    static constexpr std::size_t mib = std::size_t{1} << 20;

    /// Whether the centre accepts a Hello of `from`, on a connection that then stays open.
    bool admits(const UniqueAddress& from) {
        RawPeer& raw = raws.emplace_back(*runtime_);
        raw.dial(*centre.address.port);
        raw.send(hello_from(from));
        run_for(10ms);
        if (is_accepted(raw)) return true;
        raws.pop_back();
        run_for(10ms);
        return false;
    }

    std::deque<RawPeer> raws;
};
INSTANTIATE_TEST_SUITE_P(On, IoLoopBudgets, testing::ValuesIn(simulated_backend()), backend_name);

TEST_P(IoLoopBudgets, OfRetainedBytes) {
    constexpr std::size_t bytes = 50'000;
    constexpr std::size_t count = 120;
    TcpTransportOptions with = with_loops();
    with.retained_bytes_max = mib;
    with.tell_window_bytes = 64 * 1024;
    start_centre(SinkOn::IoLoops, with);
    connect_members();
    std::vector<Slice> kept;
    centre.sink->also = [&kept](const ReceivedTell& tell) { kept.push_back(wire::queued_payload(tell)); };

    for (NumberingNode& peer : peers)
        for (std::size_t i = 0; i < count; ++i) ASSERT_EQ(peer.tell(centre, bytes), TellResult::Queued);
    run_for(2s);
    EXPECT_GE(kept.size() * bytes, with.retained_bytes_max);
    EXPECT_LT(kept.size() * bytes,
              2 * with.retained_bytes_max + loop_count * (with.tell_window_bytes + 2 * bytes));

    centre.sink->also = nullptr;
    kept.clear();
    EXPECT_TRUE(arrive(centre, loop_count * (count + 1)));
}

TEST_P(IoLoopBudgets, OfAssemblyIsTakenBackFromStalledTellsOnOtherLoops) {
    constexpr std::size_t bytes = mib + mib / 2;
    TcpTransportOptions with = with_loops();
    with.frame_bytes_max = mib;
    with.assembly_bytes_max = 4 * mib;
    start_centre(SinkOn::IoLoops, with);
    connect_members();
    for (NumberingNode* const frozen : {&peers[0], &peers[1]}) {
        frozen->tell(centre, bytes);
        const auto has_begun = [&] {
            return centre.transport->traffic(frozen->address).received_bytes > 100'000;
        };
        ASSERT_TRUE(backend_.network->run_until(has_begun, backend_.network->now() + 1s));
        frozen->process->pause();
    }

    peers[2].tell(centre, bytes);
    run_for(100ms);
    EXPECT_EQ(centre.sink->count(), loop_count) << "the other loops have reserved the memory";
    EXPECT_TRUE(run_until([&] { return centre.sink->count() == loop_count + 1; }, 3s));
    EXPECT_GE(metric("transport.frames.set_aside"), 1);

    for (const NumberingNode& peer : peers) peer.process->resume();
    EXPECT_TRUE(arrive(centre, 2 * loop_count));
}

TEST_P(IoLoopBudgets, OfInboundConnectionsKeepsATenthForMembers) {
    TcpTransportOptions with = with_loops();
    with.inbound_connections_max = 10;
    start_centre(SinkOn::NodeLoop, with);
    for (std::size_t i = 0; i < 9; ++i) ASSERT_TRUE(admits(absent_node(i))) << i;
    EXPECT_FALSE(admits(absent_node(9)));

    centre.handler.acquainted = {absent_node(10).address(), absent_node(11).address()};
    EXPECT_TRUE(admits(absent_node(10)));
    EXPECT_FALSE(admits(absent_node(11)));
    EXPECT_EQ(metric("transport.accepts.over_limit"), 1);

    raws.front().close(net::Close::Abort);
    run_for(10ms);
    EXPECT_TRUE(admits(absent_node(11)));
}

TEST_P(IoLoopBudgets, OfInboundConnectionsCountsThoseThatWaitForAStalledLoop) {
    TcpTransportOptions with = with_loops();
    with.inbound_connections_max = 10;
    start_centre(SinkOn::NodeLoop, with);
    stall(0);
    for (std::size_t i = 0; i < 15; ++i) EXPECT_FALSE(admits(absent_node(i)));
    EXPECT_EQ(metric("transport.accepts.over_limit"), 5);

    io_loop(0).resume();
    run_for(10ms);
    EXPECT_TRUE(admits(absent_node(20)));
}

TEST_P(IoLoopBudgets, OfAssociationsIsFreedByOtherLoops) {
    TcpTransportOptions with = with_loops();
    with.associations_max = 2;
    start_centre(SinkOn::NodeLoop, with);
    const auto route_to = [this](std::size_t number) {
        return centre.transport->route(absent_node(number).address());
    };
    std::vector<TellRoute> held{route_to(0), route_to(1)};
    run_for(3s);
    EXPECT_FALSE(route_to(2));

    held.clear();
    run_for(3s);
    EXPECT_TRUE(route_to(2));
}

TEST_P(IoLoopBudgets, OfExtraDialsIsExceededByOneDialOfEachLoop) {
    start_centre(SinkOn::NodeLoop);
    centre.handler.affordable.clear();
    for (std::size_t i = 0; i < 3 * loop_count; ++i) {
        RawPeer& silent = raws.emplace_back(*runtime_);
        silent.keep_connections();
        centre.transport->tell(Address::remote("akka.tcp", "test", "127.0.0.1", silent.listen()),
                               Told{}.tell());
    }
    run_for(2s);
    EXPECT_EQ(metric("transport.handshakes.probed"), 3);

    centre.handler.affordable = {DialPriority::Low};
    run_for(1s);
    EXPECT_GE(metric("transport.handshakes.probed"), 9);
}

TEST_P(IoLoopBudgets, OfCommandsDropsMessagesForAStuckLoopButNoQuarantine) {
    start_centre(SinkOn::NodeLoop);
    connect_members();
    io_loop(0).pause();
    for (std::size_t i = 0; i < transport::IoLoops::commands_max + 10; ++i)
        centre.transport->send(peers[0].address, Heartbeat{centre.address, 1, 0});
    EXPECT_EQ(metric("transport.io_loops.commands.dropped"), 10);

    centre.transport->quarantine(peers[0].self(), false);
    io_loop(0).resume();
    run_for(10ms);
    EXPECT_EQ(centre.tell(peers[0]), TellResult::NoRoute);
}

TEST_P(IoLoopBudgets, OwnTellsFromAnotherThreadAreNotReportedAsLost) {
    start_centre(SinkOn::NodeLoop);
    connect_members();
    for (std::size_t i = 0; i < 2; ++i) ASSERT_TRUE(delivers(centre, peers[i]));
    run_for(100ms);
    for (std::size_t i = 0; i < 2; ++i) {
        peers[i].process->pause();
        centre.transport->tell(
            peers[i].address,
            {.target_path = "/temp/ask/0", .manifest = "muster.ownership", .priority = true});
        centre.transport->tell(peers[i].address,
                               {.target_path = "/temp/ask/watch", .manifest = "muster.watch"});
    }
    centre.tell(peers[1]);
    run_for(10ms);
    for (std::size_t i = 0; i < 2; ++i) centre.transport->quarantine(peers[i].self(), true);
    run_for(10ms);

    EXPECT_THAT(centre.handler.sessions_ended,
                testing::ElementsAre(testing::FieldsAre(peers[1].self(), SessionEnd::Reason::Removed, 1U)));
    EXPECT_EQ(metric("transport.sessions.own_tells_dropped"), 4);
}

} // namespace
} // namespace muster::test
