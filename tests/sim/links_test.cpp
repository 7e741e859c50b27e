// SPDX-License-Identifier: Apache-2.0
/// How many connections the nodes of a settled cluster have (protocol.md §7).
#include "node/node_internals.hpp"
#include <algorithm>
#include <gtest/gtest.h>
#include <muster/sim/world.hpp>
#include <vector>

namespace muster::sim::test {
namespace {

using namespace std::chrono_literals;

std::int64_t links_of(const World& world, std::size_t node) {
    Metrics& metrics = world[node].runtime->metrics();
    return metrics.value("transport.links.inbound") + metrics.value("transport.links.outbound");
}

TEST(SettledLinks, AreThoseWithMonitorsTheLeaderAndTheNextInLineAndAFewForGossip) {
    constexpr std::size_t nodes = 40;
    WorldOptions options{.seed = 11, .nodes = nodes};
    options.keep_events = false;
    options.check = false;
    World world(std::move(options));
    world.start_all();
    ASSERT_TRUE(world.run_until_agreed(60s)) << world.disagreement();
    world.run_for(45s);
    std::vector<std::int64_t> links;
    for (std::size_t i = 0; i < nodes; ++i) links.push_back(links_of(world, i));
    std::ranges::sort(links);
    // Nine that a node monitors and nine that monitor it, both leaders, and one link that gossip has opened.
    EXPECT_LE(links[nodes / 2], 22);
    EXPECT_LE(links[nodes - 3], 26) << "but for the leader and the next in line";
    EXPECT_GE(links[nodes - 2], static_cast<std::int64_t>(nodes) - 3) << "who have one with everybody";
}

TEST(SettledLinks, LetTheFirstChangeAfterTheLeadersDeathTravelWithoutNewOnes) {
    constexpr std::size_t nodes = 30;
    WorldOptions options{.seed = 12, .nodes = nodes};
    options.keep_events = false;
    options.check = false;
    World world(std::move(options));
    world.start_all();
    ASSERT_TRUE(world.run_until_agreed(60s)) << world.disagreement();
    world.run_for(60s);
    const auto leader_seen_by = [&](std::size_t node) {
        return *world.find(world[node].snapshot().leader->address());
    };
    const auto handshakes = [&](std::size_t node) {
        return world[node].runtime->metrics().value("transport.handshakes.done");
    };
    std::vector<std::int64_t> before;
    for (std::size_t i = 0; i < nodes; ++i) before.push_back(handshakes(i));
    const std::size_t leader = leader_seen_by(0);
    world.crash(leader);
    ASSERT_TRUE(world.run_until_agreed(60s)) << world.disagreement();
    const std::size_t next = leader_seen_by(leader == 0 ? 1 : 0);
    EXPECT_LE(handshakes(next) - before[next], 8) << "of " << nodes - 2;
}

TEST(Patience, RisesWhileANodeIsLateAndReturnsToOne) {
    World world{{.seed = 14, .nodes = 3}};
    world.start_all();
    ASSERT_TRUE(world.run_until_agreed(60s)) << world.disagreement();
    const NodeInternals node{world[2].daemon()};
    EXPECT_EQ(node.patience(), 1U);
    for (int pauses = 0; pauses < 12; ++pauses) {
        world.pause(2, 400ms); // longer than a heartbeat interval, so that each makes a timer late
        world.run_for(410ms);
    }
    EXPECT_EQ(node.patience(), 8U);
    world.run_for(25s);
    EXPECT_EQ(node.patience(), 1U);
}

/// Five nodes that all monitor each other, at rest.
class StuckLink : public testing::Test {
protected:
    StuckLink() {
        world.start_all();
        EXPECT_TRUE(world.run_until_agreed(60s)) << world.disagreement();
        world.run_for(20s);
    }
    std::int64_t given_up() const {
        std::int64_t sum = 0;
        for (std::size_t i = 0; i < world.size(); ++i)
            sum += world[i].runtime->metrics().value("transport.links.mute");
        return sum;
    }
    bool is_anybody_accused() const {
        for (std::size_t i = 0; i < world.size(); ++i)
            if (!world[i].snapshot().state->latest().reachability().is_all_reachable()) return true;
        return false;
    }
    World world{{.seed = 13, .nodes = 5}};
};

TEST_F(StuckLink, IsReplacedBeforeItsEndsCallEachOtherUnreachable) {
    const std::vector<std::pair<std::size_t, std::size_t>> directions{{0, 1}, {1, 0}, {2, 4}};
    for (const auto& [from, to] : directions) {
        const std::int64_t before = given_up();
        world.links().lengthen_next(world.host(from), world.host(to));
        EXPECT_FALSE(world.run_until([&] { return is_anybody_accused(); }, 10s)) << from << " to " << to;
        EXPECT_EQ(given_up(), before + 1);
    }
}

TEST_F(StuckLink, IsLeftAloneWhenItsPeerHasStopped) {
    world.pause(3, 3s);
    EXPECT_TRUE(world.run_until([&] { return is_anybody_accused(); }, 2s)) << "this is no fault of a link";
    world.run_for(10s);
    EXPECT_FALSE(is_anybody_accused());
    EXPECT_EQ(given_up(), 0);
}

} // namespace
} // namespace muster::sim::test
