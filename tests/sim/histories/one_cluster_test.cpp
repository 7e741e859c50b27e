// SPDX-License-Identifier: Apache-2.0
// Nodes without folders form no second cluster (protocol.md §15.12): what that prevents, what goes on
// working, and what it costs.
#include "expectations.hpp"
#include "families.hpp"

namespace muster::histories {
namespace {

using namespace std::chrono_literals;

// In these histories the votes move on while node 2 is cut off. It then reaches only nodes that have
// restarted.

TEST(OneCluster, ASingletonNeverRunsTwiceAfterTwoCutsInARollingRestart) {
    // The first two restarts move the singleton to node 2.
    EXPECT_TRUE(holds(
        never_splits,
        "SHARDS=1 0:leave:0:2 8:leave:1:2 20:leave:0:3 21.5:reject:2:11 28:leave:1:4.5 32:cut:0:60", 2));
}

TEST(OneCluster, NoShardRunsTwiceAfterTwoCutsBesideAnAddedNodeAndACrash) {
    EXPECT_TRUE(
        holds(never_splits, "EXPECT=4 0:leave:0:3 1.5:cut:2:11 3:start:3 10:crash:1:2.6 12:cut:0,3:60", 2));
}

TEST(OneCluster, NodesWithoutShardsFormNoSecondSideAfterTwoCutsInARollingRestart) {
    EXPECT_TRUE(holds(never_splits, "LEASE=0 0:leave:0:3 1.5:cut:2:11 8:leave:1:4.5 12:cut:0:60", 2));
}

TEST(OneCluster, VotesThatMoveOnWithoutAnIsolatedNodeGiveNoSecondSide) {
    for (const std::size_t nodes : {3U, 4U, 5U})
        for (const History& history : draw_histories(3, {.family = RandomFamily::Moving, .nodes = nodes}))
            EXPECT_TRUE(holds(never_splits, history));
}

TEST(OneCluster, EitherOfTwoElectorsOutlivesACrashOfTheOther) {
    EXPECT_TRUE(holds(stops_nobody, "0:off:2 30:crash:0:2"));
    EXPECT_TRUE(holds(stops_nobody, "0:off:2 30:crash:1:2"));
    EXPECT_TRUE(holds(stops_nobody, "0:off:0 30:off:1:15"));
}

TEST(OneCluster, EitherOfTwoElectorsOutlivesARebootOfTheOther) {
    EXPECT_TRUE(holds(stops_nobody, "0:off:1 30:leave:0:45"));
    EXPECT_TRUE(holds(stops_nobody, "0:off:1 30:leave:2:45"));
}

TEST(OneCluster, ARollingRestartWorksWhileAMinorityIsOff) {
    EXPECT_TRUE(holds(stops_nobody, "0:off:0 30:leave:1:2 38:leave:2:2"));
    EXPECT_TRUE(holds(stops_nobody, "MEMBERS=0-4 0:off:3,4 30:leave:2:2 38:leave:1:2 46:leave:0:2"));
}

TEST(OneCluster, TheRestGoesOnWhenAnOperatorDownsADeadMajorityAtTheLeader) {
    EXPECT_TRUE(holds(stops_nobody, "MEMBERS=0-4 0:off:0-2 5:down:0-2:3"));
}

TEST(OneCluster, TheRestGoesOnWhenAnOperatorDownsADeadMajorityAtANodeThatDoesNotLead) {
    EXPECT_TRUE(holds(stops_nobody, "MEMBERS=0-4 0:off:0-2 5:down:0-2:4", 3));
}

TEST(OneCluster, TheRestGoesOnWhenAnOperatorDownsADeadMajorityFromAnotherDataCenter) {
    EXPECT_TRUE(holds(stops_nobody, "MEMBERS=0-4 EAST=3,4 0:off:0,1 5:down:0,1:4", 3));
}

TEST(OneCluster, TheLastElectorKeepsItsVoteUntilAJoinerHasOne) {
    Player player{setup_of("DELAY_MS=20")};
    sim::World& world = player.world();
    apply_all(player, "0:leave:1 5:leave:2 10:start:3");
    ASSERT_TRUE(world.run_until([&] { return world[0].snapshot().members().size() == 2; }, 10s));

    player.apply({player.now(), Kind::Leave, {0}});
    EXPECT_TRUE(satisfies(stops_nobody, player.finish()));
    EXPECT_EQ(world.running(), Machines{3});
}

TEST(PriceOfOneCluster, TheSurvivorRestartsWhenAQuorumCrashesAtOnce) {
    const Outcome outcome = play(parse_history("0:crash:0,1:2"));
    EXPECT_TRUE(satisfies(never_splits, outcome));
    EXPECT_TRUE(has_logged(outcome, "n2#1 stops"));
    EXPECT_LT(outcome.serves_after.value_or(Millis::max()), 7s) << outcome.log;
}

TEST(PriceOfOneCluster, ACrashedQuorumNeedsAnOperatorUnderNoBootstrap) {
    bool may_bootstrap = true;
    const auto configure = [&](std::size_t, RemoteAdapterConfig& config) {
        if (!may_bootstrap) forbid_bootstrap(config);
    };
    Player player{ClusterSetup{}, {.configure = configure}};
    may_bootstrap = false;
    apply_all(player, "0:crash:0,1:2");
    player.advance_to(5s);
    EXPECT_FALSE(is_any_up_before(player, 60s, {0, 1, 2}));

    EXPECT_TRUE(force_bootstrap(player.world(), 1).value().is_formed);
    EXPECT_TRUE(satisfies(never_splits, player.finish()));
}

TEST(PriceOfOneCluster, AQuorumOfFourThatCrashesNeedsAnOperatorWhileTheFifthMachineIsOff) {
    EXPECT_TRUE(holds(waits_for_an_operator, "MEMBERS=0-4 LEASE=0 0:off:4 30:crash:1-3:2"));
    EXPECT_TRUE(holds(waits_for_an_operator, "MEMBERS=0-4 LEASE=0 0:off:4 30:crash:0,3:2"));
    // Without the lowest of them, two of four are no quorum.
    EXPECT_TRUE(holds(stops_nobody, "MEMBERS=0-4 LEASE=0 0:off:4 30:crash:2,3:2"));
}

TEST(PriceOfOneCluster, ThePartnerStopsIfTheChairReturnsAfterItsPromiseHasRunOut) {
    EXPECT_TRUE(holds(waits_for_an_operator, "LEASE=0 0:off:2 30:off:0:19"));
}

TEST(PriceOfOneCluster, AJoinerWaitsForStableAfterWhileOneOfTwoElectorsIsSilent) {
    Player player{ClusterSetup{}};
    apply_all(player, "0:leave:2 10:off:1 11:start:3");
    EXPECT_FALSE(is_any_up_before(player, 30s, {3}));
    EXPECT_TRUE(are_all_up_before(player, 40s, {3}));
    EXPECT_TRUE(satisfies(stops_nobody, player.finish()));
}

} // namespace
} // namespace muster::histories
