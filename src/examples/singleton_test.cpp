// SPDX-License-Identifier: Apache-2.0
// How a user tests an application on muster: whole nodes of it in a simulated world, in virtual time. A
// minute with a partition takes some milliseconds, needs no network, and is the same in every run.
#include "singleton.hpp"
#include <gtest/gtest.h>
#include <muster/sim/world.hpp>
#include <vector>

using namespace std::chrono_literals;

class ClusterOfFive : public testing::Test {
protected:
    void SetUp() override {
        world.start_all();
        ASSERT_TRUE(world.run_until_agreed(30s)) << world.disagreement();
        ASSERT_TRUE(world.run_until([&] { return !workers().empty(); }, 5s));
    }
    example::Singleton& singleton(std::size_t node) const {
        return world[node].program<example::Singleton>();
    }
    std::vector<std::size_t> workers() const {
        std::vector<std::size_t> result;
        for (const std::size_t node : world.running())
            if (singleton(node).works()) result.push_back(node);
        return result;
    }
    muster::sim::World world{
        {.seed = 7, .nodes = 5, .application = muster::sim::each_runs<example::Singleton>()}};
};

TEST_F(ClusterOfFive, WorksOnOneNodeAlthoughTheNetworkSplits) {
    const auto before = workers();
    ASSERT_EQ(before.size(), 1U);
    world.partition({before[0], (before[0] + 1) % 5}); // the worker is in the minority
    EXPECT_FALSE(world.run_until([&] { return workers().size() > 1; }, 60s)) << "two at a time";
    EXPECT_EQ(world.running().size(), 3U) << "the minority has stopped itself";
    ASSERT_EQ(workers().size(), 1U);
    EXPECT_NE(workers(), before) << "the majority has taken over";
}

TEST_F(ClusterOfFive, TakesTheWorkOverOnlyAfterTheWorkersLeaseHasExpiredAndItIsRemoved) {
    const std::size_t worker = workers().at(0);
    world.partition({worker});
    ASSERT_TRUE(world.run_until([&] { return workers() != std::vector{worker}; }, 5s));
    EXPECT_TRUE(workers().empty());
    EXPECT_TRUE(world[worker].running()) << "it stops working by its own clock, before any decision";
    ASSERT_TRUE(world.run_until([&] { return !workers().empty(); }, 60s));
    EXPECT_EQ(world[workers().at(0)].snapshot().members().size(), 4U);
}

TEST_F(ClusterOfFive, WorksOnAnotherNodeWhenTheWorkerDies) {
    const auto before = workers();
    world.crash(before.at(0));
    EXPECT_TRUE(world.run_until([&] { return workers().size() == 1; }, 30s));
}

TEST_F(ClusterOfFive, ARollingRestartLosesNoStep) {
    std::uint64_t steps = 0;
    for (std::size_t node = 0; node < 5; ++node) {
        ASSERT_TRUE(world.run_until([&] { return workers().size() == 1; }, 60s));
        singleton(workers()[0]).work();
        ++steps;
        world.leave(node);
        ASSERT_FALSE(world.run_until([&] { return workers().size() > 1; }, 20s)) << "two at a time";
        ASSERT_FALSE(world[node].running());
        world.start(node);
        ASSERT_TRUE(world.run_until_agreed(60s)) << world.disagreement();
    }
    ASSERT_EQ(workers().size(), 1U);
    EXPECT_EQ(singleton(workers()[0]).steps(), steps);
}
