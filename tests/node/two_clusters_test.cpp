// SPDX-License-Identifier: Apache-2.0
// Two clusters find each other and heal (protocol.md §5.7).
#include "bootstrap_support.hpp"

namespace muster::test {
namespace {

using TwoClusters = Bootstrap;

TEST_F(TwoClusters, TheYoungerOneYieldsAfterTheHeal) {
    auto older = lose_first_seed_in_partition();
    const std::vector<SimNode*> younger{&start(0), &start(4)};
    ASSERT_TRUE(agree(younger));
    EXPECT_EQ(metric(*younger[0], "cluster.identity"), metric(*younger[1], "cluster.identity"));
    EXPECT_NE(metric(*younger[0], "cluster.identity"), metric(*older[0], "cluster.identity"));
    run_for(60s);
    world.heal();
    ASSERT_TRUE(world.run_until([&] { return younger[0]->stopped && younger[1]->stopped; }, 10s));
    for (SimNode* node : younger) {
        EXPECT_EQ(node->stopped, ShutdownReason::Downed);
        EXPECT_GE(metric(*node, "cluster.split.yielded"), 1);
        node->kill();
    }
    older.insert(older.end(), {&start(0), &start(4)});
    EXPECT_TRUE(agree(older));
    run_for(20s);
    for (SimNode* node : older) EXPECT_EQ(metric(*node, "cluster.split"), 0);
}

TEST_F(TwoClusters, BothOnlyRaiseTheAlarmIfOneYoungerMemberDoesNotYield) {
    const auto older = lose_first_seed_in_partition();
    const auto stays = [](RemoteAdapterConfig& config) {
        config.daemon.cluster.yield_to_older_cluster = false;
    };
    const std::vector<SimNode*> younger{&start(0), &start(4, stays)};
    ASSERT_TRUE(agree(younger));
    world.heal();
    run_for(60s);
    EXPECT_TRUE(world.agree(older));
    EXPECT_TRUE(world.agree(younger));
    EXPECT_EQ(metric(*older[0], "cluster.split"), 1);
    EXPECT_EQ(metric(*younger[0], "cluster.split"), 1);
}

TEST_F(TwoClusters, AnotherDeploymentAtASeedsAddressStaysApart) {
    const std::vector<SimNode*> ours{&start(0), &start(2)};
    ASSERT_TRUE(agree(ours));
    seeds = {world.address_of(1), world.address_of(3)};
    const std::vector<SimNode*> theirs{&start(1), &start(3)};
    run_for(60s);
    EXPECT_TRUE(world.agree(ours));
    EXPECT_TRUE(world.agree(theirs));
    EXPECT_EQ(metric(*ours[0], "cluster.split.detected"), 0);
}

} // namespace
} // namespace muster::test
