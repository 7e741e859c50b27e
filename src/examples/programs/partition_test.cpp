// SPDX-License-Identifier: Apache-2.0
// Five nodes, of which two are cut off: these stop, and may come back when the network is whole.
#include <gtest/gtest.h>
#include <muster/sim/world.hpp>

using namespace std::chrono_literals;

TEST(Partition, TheMajorityGoesOnAndTheOthersComeBack) {
    muster::sim::World world{{.nodes = 5}};
    world.start_all();
    ASSERT_TRUE(world.run_until_agreed(30s)) << world.disagreement();
    world.partition({0, 1});
    ASSERT_TRUE(world.run_until([&] { return world.running().size() == 3; }, 60s));
    world.heal();
    world.start_all();
    EXPECT_TRUE(world.run_until_agreed(60s)) << world.disagreement();
}
