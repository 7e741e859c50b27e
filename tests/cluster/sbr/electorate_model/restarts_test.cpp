// SPDX-License-Identifier: Apache-2.0
#include "restarts.hpp"

#include <gtest/gtest.h>

namespace muster::electorate_model {
namespace {

constexpr RestartBounds with_folders{.has_folders = true};

RestartResult expect_one_cluster(const Deployment& deployment, const RestartBounds& bounds) {
    RestartResult result = explore_restarts(deployment, bounds);
    EXPECT_EQ(result.counterexample, "");
    EXPECT_GT(result.unanimous_votes, 0U);
    ::testing::Test::RecordProperty("states", std::to_string(result.states));
    return result;
}

using ElectorateRestarts = ::testing::TestWithParam<Deployment>;

TEST_P(ElectorateRestarts, LeaveOneClusterOnThreeMachines) {
    expect_one_cluster(GetParam(), {.machines = 3, .versions = 3});
}

TEST_P(ElectorateRestarts, LeaveOneClusterOnMoreMachines) {
    expect_one_cluster(GetParam(), {.machines = is_full_run() ? 5U : 4U});
}

INSTANTIATE_TEST_SUITE_P(, ElectorateRestarts, ::testing::ValuesIn(deployments()),
                         ::testing::PrintToStringParamName());

TEST(ElectorateNotes, LetAMajorityReturnWithoutASecondCluster) {
    EXPECT_GT(expect_one_cluster(deployments().front(), with_folders).bootstraps_beside_members, 0U);
}

/// What goes wrong with keep-majority. The tests above show that these bounds are safe with the rule.
std::string violation_without(RestartRule rule, const RestartBounds& bounds = {}) {
    const std::string found = explore_restarts(deployments().front(), bounds, rule).counterexample;
    ::testing::Test::RecordProperty("history", found);
    return found.substr(0, found.find('\n'));
}

TEST(OneClusterRule, TheRestStopsWhenAQuorumHasEnded) {
    EXPECT_EQ(violation_without(RestartRule::RestStops), "two decrees");
}

TEST(OneClusterRule, TheChairWaitsForItsPartnerWhileItsPromiseLasts) {
    EXPECT_EQ(violation_without(RestartRule::ChairWaits), "two decrees");
}

TEST(OneClusterRule, ThePartnerOutlivesTheChairOnlyWhileThePromiseLasts) {
    EXPECT_EQ(violation_without(RestartRule::PromiseExpires), "two decrees");
}

TEST(OneClusterRule, TheChairPromisesOnlyForItsVersion) {
    EXPECT_EQ(violation_without(RestartRule::PromiseIsForVersion), "two decrees");
}

TEST(OneClusterRule, AnAcceptWaitsWhileTheNoteOnDiskHasTheRunningUid) {
    EXPECT_EQ(violation_without(RestartRule::NoteBeforeAccept, with_folders), "two clusters");
}

TEST(OneClusterRule, ALateNoteHasTheDecreeThatWasAcceptedWithoutIt) {
    EXPECT_EQ(violation_without(RestartRule::LateNoteHasDecree, with_folders), "two clusters");
}

TEST(OneClusterRule, ANoteNeverGoesBack) {
    EXPECT_EQ(violation_without(RestartRule::NoteNeverGoesBack, with_folders), "two clusters");
}

TEST(OneClusterRule, AVersionWithoutElectorsIsNotNoted) {
    EXPECT_EQ(violation_without(RestartRule::NoEmptyNote, with_folders), "two clusters");
}

TEST(OneClusterRule, TheNewestNoteCounts) {
    EXPECT_EQ(violation_without(RestartRule::NewestNoteCounts, with_folders), "two clusters");
}

TEST(OneClusterRule, HalfOfTheElectorsCannotBootstrapByTheTie) {
    EXPECT_EQ(violation_without(RestartRule::TieIsNotEnough, with_folders), "two clusters");
}

TEST(OneClusterRule, ANodeCountsForAnElectorOnlyWithItsUid) {
    EXPECT_EQ(violation_without(RestartRule::UidsCount, with_folders), "two clusters");
}

TEST(OneClusterRule, ANoteIsUsedOnce) {
    EXPECT_EQ(violation_without(RestartRule::NoteIsUsedOnce, with_folders), "two clusters");
}

TEST(OneClusterRule, MostMachinesMustHaveNotesOfOneCluster) {
    EXPECT_EQ(violation_without(RestartRule::MostMachines, with_folders), "two clusters");
}

TEST(OneClusterRule, AnOperatorWhoBootstrapsAMinorityDeletesTheOtherNotes) {
    EXPECT_EQ(violation_without(RestartRule::OperatorDeletesNotes, with_folders), "two clusters");
}

} // namespace
} // namespace muster::electorate_model
