// SPDX-License-Identifier: Apache-2.0
/// Placement in whole nodes. placement_test.cpp has the rules.
#include "tally_cluster.hpp"

namespace muster::test {
namespace {

class BalancedEntities : public TallyCluster {
protected:
    BalancedEntities() {
        options.count = 60;
        options.placement = ShardPlacement::Balanced;
    }
};

TEST_F(BalancedEntities, HostsRunTheirShareAndAJoinMovesOnlyTheNewcomers) {
    roles[2].weight = 3;
    form(3);
    EXPECT_EQ(shards_on(0).size(), 12U);
    EXPECT_EQ(shards_on(2).size(), 36U);
    const std::size_t joiner = join();
    ASSERT_TRUE(world->run_until_agreed(30s));
    settle();
    EXPECT_EQ(shards_on(joiner).size(), 10U);
    EXPECT_EQ(begins.size(), 10U);
}

TEST_F(BalancedEntities, ARollingUpgradeMovesNoShardToAnOldHost) {
    constexpr std::size_t client = 4;
    roles[client].is_proxy = true;
    form(5);
    keep_asking(client);
    for (std::size_t old = 0; old < client; ++old) {
        const std::size_t joiner = join({.version = "2.0.0"});
        ASSERT_TRUE(world->run_until_agreed(30s));
        settle();
        leave(old);
        EXPECT_EQ(wait_left(old), "ok");
        settle();
        EXPECT_LE(shards_on(joiner).size(), 30U);
    }
    for (const Begin& begin : begins) EXPECT_GT(begin.node, client);
    for (std::size_t node = client + 1; node < world->size(); ++node) EXPECT_EQ(shards_on(node).size(), 15U);
    expect_served(client, 25ms);
}

TEST_F(BalancedEntities, AWeightOutOfRangeOrWithAnotherPlacementIsRefused) {
    form(1);
    const auto start = [&](ShardPlacement placement, std::size_t weight) {
        const ShardGroupOptions group{.name = "other", .placement = placement, .weight = weight};
        return ShardGroup::start_proxy((*world)[0].daemon(), group).has_value();
    };
    EXPECT_FALSE(start(ShardPlacement::Balanced, 0));
    EXPECT_FALSE(start(ShardPlacement::Balanced, ShardGroup::weight_max + 1));
    EXPECT_FALSE(start(ShardPlacement::Spread, 2));
    EXPECT_TRUE(start(ShardPlacement::Balanced, ShardGroup::weight_max));
}

class BrokenHosts : public TallyCluster, public testing::WithParamInterface<ShardPlacement> {
protected:
    BrokenHosts() { options.placement = GetParam(); }
};

/// The oldest host leaves, so that every placement chooses the broken one.
TEST_P(BrokenHosts, TheShardsOfABrokenHostRunElsewhereWithTheirStateUntilItIsRepaired) {
    bool is_broken = true;
    roles[1].fails_to_begin = [&](std::size_t) { return is_broken; };
    form(3);
    keep_asking(2);
    world->run_for(1s);
    leave(0);
    EXPECT_EQ(wait_left(0), "ok");
    settle();
    EXPECT_EQ(shards_on(2).size(), options.count);
    EXPECT_TRUE(type(1).group().status().is_failing);
    const auto log = (*world)[1].log->records();
    EXPECT_EQ(std::ranges::count(log, "sharding.host.failing", &LogRecord::code), 1);
    begins.clear();
    world->run_for(20s);
    EXPECT_TRUE(begins.empty());
    expect_served(2, 2s);

    is_broken = false;
    world->run_for(60s);
    EXPECT_FALSE(type(1).group().status().is_failing);
    EXPECT_EQ(shards_on(1).empty(), GetParam() == ShardPlacement::Sticky);
    expect_served(2, 2s);
}

TEST_P(BrokenHosts, AShardThatFailsOnOneHostTriesAnotherAndTheRestStays) {
    form(3);
    keep_asking(2);
    roles[1].fails_to_begin = [failing = std::optional<std::size_t>{}](std::size_t shard) mutable {
        if (!failing) failing = shard;
        return shard == failing;
    };
    leave(0);
    EXPECT_EQ(wait_left(0), "ok");
    settle();
    EXPECT_FALSE(type(1).group().status().is_failing);
    EXPECT_FALSE(shards_on(1).empty());
    expect_served(2, 2s);
}

INSTANTIATE_TEST_SUITE_P(EveryPlacement, BrokenHosts,
                         testing::Values(ShardPlacement::Spread, ShardPlacement::Sticky,
                                         ShardPlacement::Balanced));

} // namespace
} // namespace muster::test
