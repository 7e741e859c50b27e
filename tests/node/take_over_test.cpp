// SPDX-License-Identifier: Apache-2.0
/// A node that is no longer a member takes over nobody's work.
#include <gtest/gtest.h>
#include <muster/sim/world.hpp>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

/// Every node takes over from removed members, and needs a minute to end.
class TakeOverAfterRemoval : public testing::Test {
protected:
    static constexpr ShutdownPhase slow_phase = ShutdownPhase::BeforeActorSystemTerminate;

    static sim::WorldOptions options() {
        sim::WorldOptions made{.nodes = 4, .check = false};
        made.links.delay.min = made.links.delay.max = 5ms;
        made.config.daemon.cluster.down_removal_margin = 15s;
        made.config.daemon.shutdown_phase(slow_phase).timeout = 60s;
        return made;
    }
    void SetUp() override {
        world.start_all();
        ASSERT_TRUE(world.run_until_agreed(30s));
        for (const std::size_t node : world.running()) {
            const auto on_event = [this, node](const ClusterEvent& event) {
                if (std::holds_alternative<MemberRemoved>(event))
                    world[node].daemon().on_removals_settled([this, node] { ++taken_over[node]; });
            };
            events.push_back(world[node].daemon().events().subscribe(EventCategory::Member, on_event));
            world[node].daemon().add_shutdown_task(slow_phase, "slow", [](UniqueFunction<void()>) {});
        }
        world.run_for(1s);
    }
    void expect_only_survivors_take_over(int removed) {
        world.run_for(50s);
        ASSERT_TRUE(world[3].running());
        EXPECT_EQ(taken_over[3], 0);
        EXPECT_FALSE(world[3].daemon().are_removals_settled());
        EXPECT_EQ(taken_over[0], removed);
        EXPECT_TRUE(world[0].daemon().are_removals_settled());
    }

    std::array<int, 4> taken_over{};
    sim::World world{options()};
    std::vector<SubscriptionHandle> events;
};

TEST_F(TakeOverAfterRemoval, NotOnANodeThatWasCutOff) {
    world.partition({3});
    expect_only_survivors_take_over(1);
}

TEST_F(TakeOverAfterRemoval, NotOnANodeThatHasLeft) {
    world.leave(3);
    expect_only_survivors_take_over(1);
}

TEST_F(TakeOverAfterRemoval, AlsoInTheShutdownOfTheLastMember) {
    for (const std::size_t node : {3U, 2U, 1U, 0U}) {
        world.leave(node);
        world.run_for(20s);
    }
    ASSERT_TRUE(world[0].running());
    taken_over[0] = 0;
    world[0].daemon().on_removals_settled([this] { ++taken_over[0]; });
    world.run_for(1s);
    EXPECT_EQ(taken_over[0], 1);
    EXPECT_TRUE(world[0].daemon().are_removals_settled());
    EXPECT_FALSE(world[1].daemon().are_removals_settled());
}

TEST_F(TakeOverAfterRemoval, NotOnADownedNodeThatHasEnded) {
    const auto settled = std::make_shared<std::optional<bool>>();
    // The application is destroyed after the node has ended, and before its handle.
    world[3].application = std::shared_ptr<void>{
        nullptr, [&node = world[3].daemon(), settled](void*) { *settled = node.are_removals_settled(); }};
    world.partition({3});
    ASSERT_TRUE(world.run_until([this] { return !world[3].running(); }, 120s));
    EXPECT_EQ(*settled, std::optional{false});
    EXPECT_TRUE(world[0].daemon().are_removals_settled());
}

TEST_F(TakeOverAfterRemoval, NotByAWaiterFromBeforeTheDowning) {
    world.crash(2);
    ASSERT_TRUE(world.run_until([this] { return world[3].snapshot().members().size() == 3; }, 30s));
    world.run_for(1s);
    world[0].daemon().down(world[3].address);
    expect_only_survivors_take_over(2);
}

TEST_F(TakeOverAfterRemoval, ClusterShuttingDownPrecedesTheOwnRemovalOfAStoppingNode) {
    int removals = 0;
    events.push_back(world[3].daemon().events().subscribe(
        EventCategory::Member | EventCategory::Shutdown,
        [&removals, is_stopping = false](const ClusterEvent& event) mutable {
            if (std::holds_alternative<ClusterShuttingDown>(event)) is_stopping = true;
            if (is_stopping && std::holds_alternative<MemberRemoved>(event)) ++removals;
        }));
    world.partition({3});
    world.run_for(30s);
    EXPECT_EQ(removals, 1);
}

} // namespace
} // namespace muster::test
