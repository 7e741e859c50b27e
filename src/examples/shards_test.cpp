// SPDX-License-Identifier: Apache-2.0
// What the shards promise: none ever runs on two nodes, each runs again soon after any fault, and its state
// is lost only with a node that crashes or is cut off.
#include "shards.hpp"
#include <gtest/gtest.h>
#include <muster/sim/world.hpp>
#include <numeric>

using namespace std::chrono_literals;
using example::Counters;

class ShardsOnFive : public testing::Test {
protected:
    void SetUp() override {
        world.start_all();
        ASSERT_TRUE(run_until_all_work()) << world.disagreement();
    }
    Counters* on(std::size_t node) {
        return world[node].running() ? &world[node].program<Counters>() : nullptr;
    }
    /// How many shards run; fails when one runs twice.
    std::size_t working() {
        std::size_t running = 0;
        for (std::size_t shard = 0; shard < Counters::count; ++shard) {
            std::size_t nodes = 0;
            for (std::size_t node = 0; node < world.size(); ++node)
                if (on(node) && on(node)->runs(shard)) ++nodes;
            EXPECT_LE(nodes, 1U) << "shard " << shard << " after " << world.elapsed() / 1ms << " ms";
            running += nodes;
        }
        return running;
    }
    /// Looks after every step of the world.
    bool run_until_all_work() {
        return world.run_until([&] { return working() == Counters::count && world.agreed(); }, 90s);
    }
    void work() {
        for (std::size_t node = 0; node < world.size(); ++node)
            for (std::size_t shard = 0; on(node) && shard < Counters::count; ++shard)
                if (on(node)->add_one(shard)) ++done[shard];
    }
    /// What the shards know of the work done.
    std::array<std::uint64_t, Counters::count> states() {
        std::array<std::uint64_t, Counters::count> found{};
        for (std::size_t node = 0; node < world.size(); ++node)
            for (std::size_t shard = 0; on(node) && shard < Counters::count; ++shard)
                if (on(node)->runs(shard)) found[shard] = on(node)->value(shard);
        return found;
    }
    std::array<std::uint64_t, Counters::count> done{};
    muster::sim::World world{{.seed = 11, .nodes = 5, .application = muster::sim::each_runs<Counters>()}};
};

TEST_F(ShardsOnFive, NoneRunsTwiceWhileTheNetworkSplits) {
    world.partition({0, 1});
    ASSERT_TRUE(world.run_until([&] { return working() != 0 && world.running().size() == 3; }, 90s));
    EXPECT_TRUE(run_until_all_work()) << world.disagreement();
}

TEST_F(ShardsOnFive, ThoseOfADeadNodeRunElsewhere) {
    world.crash(2);
    EXPECT_LT(working(), Counters::count);
    EXPECT_TRUE(run_until_all_work()) << world.disagreement();
}

TEST_F(ShardsOnFive, ARollingRestartMovesThemWithTheirState) {
    for (std::size_t node = 0; node < world.size(); ++node) {
        work();
        world.leave(node);
        ASSERT_TRUE(
            world.run_until([&] { return static_cast<void>(working()), !world[node].running(); }, 90s));
        ASSERT_TRUE(run_until_all_work()) << world.disagreement();
        work();
        world.start(node);
        ASSERT_TRUE(run_until_all_work()) << world.disagreement();
    }
    EXPECT_EQ(states(), done);
    EXPECT_EQ(std::accumulate(done.begin(), done.end(), std::uint64_t{0}), 10 * Counters::count);
}
