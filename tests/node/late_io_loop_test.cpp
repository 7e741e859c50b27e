// SPDX-License-Identifier: Apache-2.0
// A late I/O loop counts as the node's own lateness.
#include "net/io_loops.hpp"
#include "world.hpp"
#include <muster/wire/frame.hpp>
#include <set>

namespace muster::test {
namespace {

class LateIoLoop : public testing::Test {
protected:
    void SetUp() override {
        for (std::size_t i = 0; i < 3; ++i) world.add_host();
        for (std::size_t i = 0; i < 3; ++i) {
            RemoteAdapterConfig config = world.config(i);
            config.transport.io_loops = 3;
            world.start(i, std::move(config));
        }
        ASSERT_TRUE(world.run_until([this] { return world.agree(world.all()); }));
        world.network.run_for(5s);
    }
    sim::Runtime& io_loop(std::size_t index) {
        return dynamic_cast<sim::Runtime&>(*net::io_loop_of(*world[2].runtime, index).value());
    }
    std::int64_t health_score() { return world[2].runtime->metrics().value("cluster.local_health"); }
    /// In a converged cluster, each round sends one GossipStatus. A segment holds whole frames.
    void count_gossip_rounds() {
        world.network.on_trace([this, host = world[2].host](const sim::TraceEvent& event) {
            if (event.kind != sim::TraceEvent::Kind::Sent || event.segment.from != host) return;
            const std::span<const std::byte> bytes = event.payload;
            for (std::size_t at = 0; at + wire::frame_header_bytes < bytes.size();
                 at += wire::frame_header_bytes + wire::get_frame_length(&bytes[at]))
                if (bytes[at + wire::frame_header_bytes] ==
                    static_cast<std::byte>(wire::FrameKind::GossipStatus))
                    ++gossip_rounds;
        });
    }

    int gossip_rounds = 0;
    World world;
};

TEST_F(LateIoLoop, RaisesTheLocalHealthScoreUntilItKeepsUpAgain) {
    for (std::size_t loop = 0; loop < 3; ++loop) {
        ASSERT_EQ(health_score(), 0);
        io_loop(loop).pause();
        world.network.run_for(300ms);
        io_loop(loop).resume();
        world.network.run_for(10ms);
        EXPECT_GT(health_score(), 0) << loop;
        ASSERT_TRUE(world.run_until([this] { return health_score() == 0; }));
    }
    for (const SimNode* const node : world.all())
        EXPECT_FALSE(node->saw<UnreachableMember>(world[2].unique_address()));
    for (const SimNode* const other : world.all_but(world[2]))
        EXPECT_EQ(other->runtime->metrics().value("cluster.heartbeat.starved"), 0);
}

TEST_F(LateIoLoop, DelaysAGossipRoundOnlyUntilTheEndOfItsStall) {
    count_gossip_rounds();
    ASSERT_TRUE(world.run_until([this] { return gossip_rounds == 1; }));
    world.network.run_for(750ms);
    io_loop(0).pause(); // noticed within 200 ms, so before the next round
    world.network.run_for(300ms);
    ASSERT_EQ(gossip_rounds, 1);

    io_loop(0).resume();
    world.network.run_for(10ms);
    EXPECT_EQ(gossip_rounds, 2);
}

/// Otherwise a subscriber's tell to the successor of a quarantined node could find its route still closed.
TEST_F(LateIoLoop, HoldsTheEventsAboutANewcomerUntilItExpectsThatNode) {
    world.add_host();
    const UniqueAddress newcomer = world.start(3).unique_address();
    const std::size_t events = world[2].events.size();
    ASSERT_TRUE(world.run_until([&] { return world[2].snapshot().state->latest().has_member(newcomer); }));
    for (std::size_t loop = 0; loop < 3; ++loop) io_loop(loop).pause();
    world.network.run_for(20ms);
    EXPECT_EQ(world[2].events.size(), events);

    world[2].runtime->resume();
    world.network.run_for(10ms);
    EXPECT_GT(world[2].events.size(), events);
}

TEST_F(LateIoLoop, LosesNoMetadataOfANodeThatLeavesRightAfterItsJoin) {
    world.add_host();
    RemoteAdapterConfig config = world.config(3);
    config.transport.io_loops = 3;
    SimNode& joiner = world.start(3, std::move(config));
    const MemberMetadata farewell{{"state", "draining"}};
    std::set<std::size_t> informed;
    std::vector<Registration> observers;
    for (std::size_t node = 0; node < 3; ++node) {
        observers.push_back(world[node].daemon().on_metadata([&, node](const MetadataChanged& event) {
            if (event.metadata == farewell) informed.insert(node);
        }));
    }
    ASSERT_TRUE(world.run_until([&] { return joiner.snapshot().joined; }));
    // The first loop serves the seed, so the leave goes on while the last one holds the events of the join.
    dynamic_cast<sim::Runtime&>(*net::io_loop_of(*joiner.runtime, 2).value()).pause();
    ASSERT_TRUE(joiner.daemon().set_metadata(farewell));
    joiner.daemon().leave();
    ASSERT_TRUE(
        world.run_until([&] { return joiner.snapshot().state->self_status() >= MemberStatus::Exiting; }));
    ASSERT_TRUE(joiner.events.empty());

    world.network.run_for(10ms);
    joiner.runtime->resume();
    ASSERT_TRUE(world.run_until([&] { return joiner.stopped.has_value(); }));
    EXPECT_EQ(informed.size(), 3U);
}

TEST_F(LateIoLoop, ThatIsStuckDoesNotKeepItsNodeFromStopping) {
    io_loop(0).pause();
    world.network.run_for(300ms);
    world[2].daemon().shutdown();
    // It receives nothing, so its leave takes the whole leave-timeout, which grows with stable-after.
    EXPECT_TRUE(world.run_until([this] { return world[2].stopped.has_value(); },
                                world.config(2).daemon.shutdown_time_max()));
    EXPECT_TRUE(world.run_until([this] { return world.agree(world.all_but(world[2])); }));
}

} // namespace
} // namespace muster::test
