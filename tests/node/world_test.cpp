// SPDX-License-Identifier: Apache-2.0
/// The world of the node tests runs under the simulator's checker.
#include "world.hpp"

#include <muster/sim/world/checker.hpp>

namespace muster::test {
namespace {

class CheckedWorld : public testing::Test {
protected:
    void SetUp() override {
        world.start_all(3);
        ASSERT_TRUE(world.run_until([this] { return world.agree(world.all()); }));
    }
    /// The name of the invariant that breaks within that time, or an empty string.
    std::string violation_within(Duration limit) {
        try {
            world.network.run_for(limit);
        } catch (const sim::Violation& violation) {
            return violation.invariant;
        }
        return {};
    }

    World world;
};

TEST_F(CheckedWorld, ChecksPublishedStates) {
    world.checker().expect_reachable(true);
    world.cut({world.hosts[0]}, {world.hosts[1], world.hosts[2]});
    EXPECT_EQ(violation_within(20s), "unreachable-under-load");
}

TEST_F(CheckedWorld, ChecksAllNodesEverySecond) {
    world.checker().split({0}, 1s); // but nothing is cut
    EXPECT_EQ(violation_within(5s), "both-sides-live");
}

TEST_F(CheckedWorld, ThrowsAfterTheNextTurn) {
    world.network.run_for(1500ms);
    world.checker().report("planted", "by the test");
    world[0].runtime->post([] {});
    EXPECT_EQ(violation_within(1us), "planted");
}

TEST_F(CheckedWorld, KeepsAStoppedProcessUntilItIsKilled) {
    world[2].daemon().leave();
    EXPECT_EQ(violation_within(60s), "");
    EXPECT_TRUE(world[2].snapshot().stopped);
    EXPECT_THROW(world.start(2), std::logic_error);

    world[2].kill();
    world.start(2);
    world[2].kill(); // does not touch its successor
    EXPECT_TRUE(world.run_until([this] { return world.agree(world.all_but(world[2])); }));
}

} // namespace
} // namespace muster::test
