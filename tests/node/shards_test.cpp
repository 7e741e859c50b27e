// SPDX-License-Identifier: Apache-2.0
/// Where shards run, and what they take along. src/examples/shards_test.cpp has them under faults.
#include "world.hpp"

#include <array>
#include <muster/node/shards.hpp>

namespace muster::test {
namespace {

/// Shards whose state is the list of the nodes that had them.
class ShardedNodes : public testing::Test {
protected:
    static constexpr std::size_t count = 40; // more than are asked for at a time

    void SetUp() override {
        world.start_all(3);
        for (std::size_t node = 0; node < 3; ++node) start(node);
        ASSERT_TRUE(world.run_until([&] { return running() == count && world.agree(world.all()); }));
        ASSERT_TRUE(run_until_all_run());
    }
    void TearDown() override { shards = {}; }
    void start(std::size_t node) {
        auto& at = histories[node];
        const auto begin = [&at, node](std::size_t shard, std::string state) {
            at[shard] = std::move(state) + std::to_string(node);
        };
        const auto end = [&at](std::size_t shard) { return at[shard]; };
        shards[node].emplace(Shards::start(*world[node].node, "test", count, {begin, end}).value());
    }
    /// How many run; fails when one runs twice.
    std::size_t running() {
        std::size_t all = 0;
        for (std::size_t shard = 0; shard < count; ++shard) {
            std::size_t nodes = 0;
            for (const auto& at : shards) nodes += at && at->runs(shard) ? 1 : 0;
            EXPECT_LE(nodes, 1U) << "shard " << shard;
            all += nodes;
        }
        return all;
    }
    /// Looks after every step.
    bool run_until_all_run() {
        return world.run_until([&] { return running() == count; });
    }
    World world;
    std::array<std::array<std::string, count>, 3> histories;
    std::array<std::optional<Shards>, 3> shards;
};

TEST_F(ShardedNodes, RunEachOnTheMemberThatOwnsItAndAllOfThemSome) {
    for (const auto& at : shards) {
        std::size_t here = 0;
        for (std::size_t shard = 0; shard < count; ++shard) here += at->runs(shard) ? 1 : 0;
        EXPECT_GT(here, count / 10);
        EXPECT_FALSE(at->runs(count));
    }
}

TEST_F(ShardedNodes, HandTheirStatesOnWhenANodeLeaves) {
    const auto before = histories[2];
    std::vector<std::size_t> moved;
    for (std::size_t shard = 0; shard < count; ++shard)
        if (shards[2]->runs(shard)) moved.push_back(shard);
    world[2].node->leave();
    ASSERT_TRUE(world.run_until([&] { return world[2].stopped.has_value(); }));
    shards[2].reset();
    ASSERT_TRUE(run_until_all_run());
    for (const std::size_t shard : moved) {
        const std::size_t now = shards[0]->runs(shard) ? 0 : 1;
        EXPECT_EQ(histories[now][shard], before[shard] + std::to_string(now));
    }
}

TEST_F(ShardedNodes, KeepStatesThatTheRemovalOfTheirNodeOvertakes) {
    const std::string state(100'000, 's');
    for (auto& at : histories) at.fill("");
    histories[2].fill(state);
    std::vector<std::size_t> moved;
    for (std::size_t shard = 0; shard < count; ++shard)
        if (shards[2]->runs(shard)) moved.push_back(shard);
    world[2].node->leave();
    ASSERT_TRUE(world.run_until([&] { return world[2].stopped.has_value(); }));
    ASSERT_TRUE(run_until_all_run());
    for (const std::size_t shard : moved)
        EXPECT_TRUE(histories[shards[0]->runs(shard) ? 0 : 1][shard].starts_with(state));
}

TEST_F(ShardedNodes, GoOnWithoutTheStateOfANodeThatDies) {
    shards[2].reset();
    world[2].kill();
    ASSERT_TRUE(run_until_all_run());
}

TEST_F(ShardedNodes, NeverRunTwiceWhileANodeIsCutOff) {
    world.cut({world.hosts[2]}, {world.hosts[0], world.hosts[1]});
    ASSERT_TRUE(world.run_until([&] { return running() <= count && world[2].stopped.has_value(); }));
    EXPECT_TRUE(run_until_all_run());
    for (std::size_t shard = 0; shard < count; ++shard) EXPECT_FALSE(shards[2]->runs(shard));
}

TEST_F(ShardedNodes, ComeBackWhenTheirNodeHasNoneAnyMore) {
    const bool runs = shards[0]->runs(0) || shards[1]->runs(0) || shards[2]->runs(0);
    EXPECT_TRUE(runs);
    shards[0].reset(); // the node lives on
    start(0);
    EXPECT_TRUE(run_until_all_run());
    EXPECT_EQ(world[0].log->count("node.shutdown.task_refused"), 0U) << "they are handed over, too";
}

TEST_F(ShardedNodes, NeedACountAndAFreeName) {
    const ShardWork work{[](std::size_t, const std::string&) {}, [](std::size_t) { return std::string{}; }};
    auto& node = *world[0].node;
    EXPECT_EQ(Shards::start(node, "other", 0, work).error(), Errc::invalid_argument);
    EXPECT_EQ(Shards::start(node, "other", Shards::count_max + 1, work).error(), Errc::invalid_argument);
    EXPECT_EQ(Shards::start(node, "test", 1, work).error(), Errc::invalid_argument);
    EXPECT_EQ(Shards::start(node, "\n", 1, work).error(), Errc::invalid_argument);
}

} // namespace
} // namespace muster::test
