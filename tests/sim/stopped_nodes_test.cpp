// SPDX-License-Identifier: Apache-2.0
/// A process that stood still knows less than it believes. What it held for true costs no healthy member.
#include "../support/short_times.hpp"
#include <gtest/gtest.h>
#include <muster/sim/world.hpp>

namespace muster::sim::test {
namespace {

using namespace std::chrono_literals;

/// Five nodes, whose leader stops while another node is out of reach.
class StoppedLeader : public testing::Test {
protected:
    static constexpr std::size_t lost = 4;

    void SetUp() override {
        world.start_all();
        ASSERT_TRUE(world.run_until_agreed(60s)) << world.disagreement();
        world.run_for(5s);
        ASSERT_EQ(world[0].snapshot().leader, world[0].identity);
        world.partition({lost});
        for (std::size_t i = 0; i < lost; ++i) world.reset_connections(i, lost);
    }
    /// The leader calls the lost node unreachable, and stops; meanwhile that one is back.
    void stop_leader(Duration after, Duration how_long, Duration until_back) {
        world.run_for(after);
        const auto seen = world[0].snapshot(); // keeps the state
        ASSERT_FALSE(seen.state->latest().reachability().is_reachable(*world[lost].identity));
        world.pause(0, how_long);
        world.run_for(until_back);
        world.rejoin({lost});
    }
    World world{{.seed = 1,
                 .nodes = 5,
                 .seed_nodes = 3,
                 .config = muster::test::with_short_stable_after(),
                 .check = false}};
};

TEST_F(StoppedLeader, ListensBeforeItDownsWhoHasComeBack) {
    stop_leader(2500ms, 2s, 300ms);
    ASSERT_TRUE(world.run_until_agreed(30s)) << world.disagreement();
    EXPECT_EQ(world.running().size(), 5U);
}

TEST_F(StoppedLeader, TakesNobodyAlongWhomItAloneStillAccuses) {
    stop_leader(1500ms, 20s, 1500ms);
    world.run_for(60s);
    EXPECT_EQ(world.running(), (std::vector<std::size_t>{1, 2, 3, 4}));
}

} // namespace
} // namespace muster::sim::test
