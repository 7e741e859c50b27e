// SPDX-License-Identifier: Apache-2.0
// One history of each kind that has split a cluster or kept it down, and two in which a node is left alone.
#include "../../support/short_times.hpp"
#include "expectations.hpp"
#include <gtest/gtest.h>

namespace muster::histories {
namespace {

bool keeps_one_side(const Outcome& outcome) { return outcome.has_recovered() && !outcome.had_no_member; }
bool ends_as_one(const Outcome& outcome) {
    return outcome.excused_owner_for > Millis{} && keeps_one_side(outcome) && outcome.had_single_owners();
}

testing::AssertionResult always(Rule rule, std::string_view history) { return holds(rule, history, 3); }

TEST(ShortHistories, ACutDuringARolloutLeavesOneCluster) {
    EXPECT_TRUE(always(never_splits, "0:leave:2:3 1.5:cut:1:13 13:leave:0:3"));
}

TEST(ShortHistories, ARejectingFirewallDuringARolloutLeavesOneCluster) {
    EXPECT_TRUE(always(never_splits, "0:leave:2:3 1.5:reject:1:13 13:leave:0:3"));
}

TEST(ShortHistories, ACutDuringARolloutLeavesOneClusterWithAShortFailoverTime) {
    EXPECT_TRUE(always(never_splits, "FAILOVER_MS=1500 0:leave:2:3 1.5:cut:1:13 13:leave:0:3"));
}

TEST(ShortHistories, ACutDuringARolloutLeavesOneClusterWhenAnAddedNodeLeads) {
    EXPECT_TRUE(always(never_splits, "MEMBERS=1-3 0:leave:3:3 1.5:cut:2:13 6:start:0 13:leave:1:3"));
}

TEST(ShortHistories, ACutDuringARolloutLeavesOneClusterWithoutAnOwnershipLease) {
    EXPECT_TRUE(
        always(never_splits, "LEASE=0 MEMBERS=0-3 0:leave:3:3 1.5:cut:2:20 15:leave:0:7 17:leave:1:5"));
}

TEST(ShortHistories, ARemovedMemberDoesNotGoOnBesideANewerSideThatHasNoSeed) {
    EXPECT_TRUE(always(never_splits,
                       "MEMBERS=1-3 EXPECT=4 LEASE=0 0:cut:2:13 1.5:start:4 11.5:crash:1:3 13:crash:3:3"));
}

TEST(ShortHistories, ASecondCutAsTheFirstEndsLeavesOneCluster) {
    EXPECT_TRUE(always(never_splits, "MEMBERS=1-3 0:leave:2:3 1.5:reject:3:18 13.5:leave:1:6.5 19:cut:2:10"));
    // Here the restarted node has the lowest address, and leads without having seen the isolation begin.
    EXPECT_TRUE(always(never_splits, "MEMBERS=1-3 0:leave:1:3 1.5:reject:3:18 13.5:leave:2:6.5 19:cut:1:10"));
}

TEST(ShortHistories, ACrashedMemberIsRemovedEarlyAlthoughItsReplacementCameFirst) {
    const Outcome outcome = play(parse_history("MEMBERS=1-3 0:crash:3 0.5:start:4"));
    EXPECT_LT(outcome.serves_after.value_or(Millis::max()), Millis{6000}) << outcome.log;
}

TEST(ShortHistories, ANodeThatReachesOnlySuccessorsAfterACutFormsNoSecondSide) {
    EXPECT_TRUE(
        always(never_splits, "MEMBERS=1-3 LEASE=0 0:leave:1:3 1.5:reject:3:18 18:leave:2:2 19:reject:1:10"));
    EXPECT_TRUE(always(never_splits,
                       "MEMBERS=1-3 EXPECT=4 LEASE=0 0:cut:3:10 1:start:0 5:leave:1,2:5.5 10:cut:0:15"));
}

TEST(ShortHistories, ANodeThatWasCutOffWhileJoiningFormsNoSecondSide) {
    EXPECT_TRUE(always(
        never_splits,
        "MEMBERS=1-3 EXPECT=4 LEASE=0 0:start:4 0.001:cut:4:15 1:leave:2:1 9:leave:1,3:5.5 14:cut:2:15"));
}

TEST(ShortHistories, TheClusterFormsAgainAfterALossDuringARestartAndAThirdFault) {
    const Outcome outcome = play(parse_history("MEMBERS=1-3 LEASE=0 0:leave:1:3 1.5:off:3:60 15:crash:2:1"));
    EXPECT_TRUE(outcome.had_no_member);
    EXPECT_TRUE(is_safe(outcome)) << outcome.log;
}

TEST(ShortHistories, TwoSidesOnlyRaiseTheAlarmIfYieldingIsOff) {
    const Outcome outcome = play(parse_history("LEASE=0 0:cut:0:30 6:down:1,2:0"),
                                 {.configure = [](std::size_t, RemoteAdapterConfig& config) {
                                     config.daemon.cluster.yield_to_older_cluster = false;
                                 }});
    EXPECT_TRUE(outcome.stays_split);
    EXPECT_TRUE(outcome.had_calm_sides);
    EXPECT_TRUE(has_logged(outcome, "cluster.split.detected"));
}

TEST(ShortHistories, TheSideThatOutlastsAnOperatorsDownsCanWriteEveryKey) {
    // The majority restarts, so the sides that meet have not removed each other.
    const Outcome outcome = play(parse_history("0:cut:2:60 2:down:0,1:2 20:leave:0:2 35:leave:1:2"));
    EXPECT_GT(outcome.excused_owner_for, Millis{});
    EXPECT_TRUE(has_logged(outcome, "n2#1 ERROR cluster.split.yielded"));
    EXPECT_TRUE(keeps_one_side(outcome)) << outcome.log;
}

TEST(ShortHistories, SidesThatHaveRemovedEachOtherCountANewcomerAtTheAddressOfASeed) {
    EXPECT_TRUE(always(ends_as_one, "0:cut:0:30 6:down:1,2:0 15:leave:2:3"));
}

TEST(ShortHistories, SidesThatHaveRemovedEachOtherCountANodeThatJoinedBeforeTheRemoval) {
    // That node has quarantined the isolated one, which has never heard of it.
    EXPECT_TRUE(always(ends_as_one, "0:cut:0:30 0.1:start:4 6:down:1,2:0 15:crash:2"));
    EXPECT_TRUE(always(ends_as_one, "0:cut:0:30 0.1:start:4 6:down:1,2:0 15:leave:2"));
}

TEST(ShortHistories, ASideThatShrinksWhileTheOtherYieldsToItStays) {
    EXPECT_TRUE(always(ends_as_one, "0:reject:0:30 6:down:1,2:0 30.5:leave:2"));
    EXPECT_TRUE(always(ends_as_one, "0:reject:0:30 6:down:1,2:0 15:leave:2:3 30.5:leave:2"));
}

TEST(ShortHistories, ASideThatHasShrunkJustBeforeTheMeetingYields) {
    EXPECT_TRUE(always(ends_as_one, "0:reject:0:30 6:down:1,2:0 28:leave:2"));
}

TEST(ShortHistories, TheSmallerSideYieldsAlthoughItKeepsLosingAMember) {
    // The restarts outlast the time for which a second owner is excused.
    std::string history = "MEMBERS=0-4 0:cut:3,4:30 6:down:0,1,2:3";
    for (int at = 24; at < 52; at += 4) history += ' ' + std::to_string(at) + ":leave:4:1";
    EXPECT_TRUE(always(ends_as_one, history));
}

TEST(ShortHistories, ASecondOwnerIsNotExcusedOnceTheSidesCanReachEachOther) {
    const Outcome outcome = play(parse_history("0:cut:0:30 6:down:1,2:0"),
                                 {.configure = [](std::size_t, RemoteAdapterConfig& config) {
                                     config.daemon.cluster.yield_to_older_cluster = false;
                                 }});
    EXPECT_TRUE(outcome.stays_split);
    EXPECT_FALSE(outcome.had_single_owners());
}

TEST(ShortHistories, ANodeThatIsRemovedBeforeItsWelcomeJoinsWithANewUid) {
    const Outcome outcome = play(parse_history("MEMBERS=1-3 0:start:4 0.001:cut:4:40"));
    EXPECT_TRUE(has_logged(outcome, "cluster.join.removed"));
    EXPECT_TRUE(is_safe(outcome)) << outcome.log;
}

TEST(ShortHistories, ANodeThatLacksAnUnknownElectorStopsAlsoWithoutEarlyVerdicts) {
    const auto without_restarts = [](std::size_t, RemoteAdapterConfig& config) {
        config = test::without_early_verdicts(std::move(config));
    };
    const Outcome outcome = play(parse_history("LEASE=0 EXPECT=4 0:pause:2:8 1:start:3 6:crash:0,1,3:1"),
                                 {.configure = without_restarts});
    EXPECT_TRUE(has_logged(outcome, "no member knows what became of an elector")) << outcome.log;
    EXPECT_TRUE(is_safe(outcome)) << outcome.log;
}

TEST(ShortHistories, ANodeThatWakesBesideUnknownElectorsIsNoSideOfItsOwn) {
    EXPECT_TRUE(always(never_splits,
                       "MEMBERS=1-5 LEASE=0 0:leave:5:3 0.2:leave:1:3 0.4:leave:3:3 1.5:pause:4:23.3 "
                       "3:start:6 22.21:leave:2:2.7 24.71:cut:5,1,3,6:39"));
}

TEST(ShortHistories, NoNodeWaitsForEverForAnElectorThatItsGossipNeverHad) {
    const Outcome outcome =
        play(parse_history("LEASE=0 FAILOVER_MS=0 EXPECT=4 0:pause:2:8 1:start:3 6:crash:0,1,3:1"));
    EXPECT_TRUE(has_logged(outcome, "no member knows what became of an elector"));
    EXPECT_TRUE(satisfies(is_safe, outcome));
}

TEST(ShortHistories, RestartedNodesFormNoClusterBesideALoneSurvivor) {
    EXPECT_TRUE(always(never_splits, "0:leave:0:12 5:leave:1:7 10:cut:2:90"));
}

TEST(ShortHistories, ALastMemberThatWakesFromAPauseIsNoSecondOwner) {
    EXPECT_TRUE(always(never_splits, "0:leave:0:12 5:leave:1:7 10:pause:2:60 69:cut:0:40 69:crash:1:1"));
}

} // namespace
} // namespace muster::histories
