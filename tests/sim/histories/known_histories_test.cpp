// SPDX-License-Identifier: Apache-2.0
// One history of each kind that has split a cluster or kept it down, and two in which a node is left alone.
#include "player.hpp"
#include <gtest/gtest.h>

namespace muster::histories {
namespace {

bool is_safe(const Outcome& outcome) { return outcome.has_recovered() && outcome.had_single_owners(); }
bool revives_nobody(const Outcome& outcome) { return is_safe(outcome) && !outcome.had_revival; }
bool keeps_one_side(const Outcome& outcome) { return outcome.has_recovered() && !outcome.had_no_member; }

testing::AssertionResult holds(bool (*rule)(const Outcome&), std::string_view text) {
    History history = parse_history(text);
    for (history.setup.seed = 1; history.setup.seed <= 3; ++history.setup.seed)
        if (const Outcome outcome = play(history, {.log_level = LogLevel::Off}); !rule(outcome))
            return testing::AssertionFailure() << "replay: muster-histories " << to_text(history) << '\n'
                                               << outcome.log;
    return testing::AssertionSuccess();
}

TEST(ShortHistories, ACutDuringARolloutLeavesOneCluster) {
    EXPECT_TRUE(holds(revives_nobody, "0:leave:2:3 1.5:cut:1:13 13:leave:0:3"));
}

TEST(ShortHistories, ARejectingFirewallDuringARolloutLeavesOneCluster) {
    EXPECT_TRUE(holds(revives_nobody, "0:leave:2:3 1.5:reject:1:13 13:leave:0:3"));
}

TEST(ShortHistories, ACutDuringARolloutLeavesOneClusterWithTheShippedFailoverTime) {
    EXPECT_TRUE(holds(revives_nobody, "FAILOVER_MS=1500 0:leave:2:3 1.5:cut:1:13 13:leave:0:3"));
}

TEST(ShortHistories, ACutDuringARolloutLeavesOneClusterWhenAnAddedNodeLeads) {
    EXPECT_TRUE(holds(revives_nobody, "MEMBERS=1-3 0:leave:3:3 1.5:cut:2:13 6:start:0 13:leave:1:3"));
}

TEST(ShortHistories, ACutDuringARolloutLeavesOneClusterWithoutAnOwnershipLease) {
    EXPECT_TRUE(
        holds(revives_nobody, "LEASE=0 MEMBERS=0-3 0:leave:3:3 1.5:cut:2:20 15:leave:0:7 17:leave:1:5"));
}

TEST(ShortHistories, OneOfTwoSidesThatMeetRemainsAndCanWriteEveryKey) {
    EXPECT_TRUE(
        holds(keeps_one_side, "MEMBERS=1-3 0:leave:2:3 1.5:reject:3:18 13.5:leave:1:6.5 19:cut:2:10"));
}

TEST(ShortHistories, NoNodeWaitsForEverForAnElectorThatItsGossipNeverHad) {
    EXPECT_TRUE(holds(is_safe, "0:off:0:31 30:pause:2:8 35:crash:0,1:1"));
}

TEST(ShortHistories, RestartedNodesFormNoClusterBesideALoneSurvivor) {
    EXPECT_TRUE(holds(revives_nobody, "0:leave:0:12 5:leave:1:7 10:cut:2:90"));
}

TEST(ShortHistories, ALastMemberThatWakesFromAPauseIsNoSecondOwner) {
    EXPECT_TRUE(holds(revives_nobody, "0:leave:0:12 5:leave:1:7 10:pause:2:60 69:cut:0:40 69:crash:1:1"));
}

} // namespace
} // namespace muster::histories
