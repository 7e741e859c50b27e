// SPDX-License-Identifier: Apache-2.0
#include "chain.hpp"

#include <gtest/gtest.h>

namespace muster::electorate_model {
namespace {

class ElectorateChain : public ::testing::TestWithParam<Deployment> {
protected:
    static bool has_large_bounds() { return is_full_run() || GetParam().name == deployments().front().name; }

    static void expect_safe(const ChainBounds& bounds) {
        const ChainResult result = explore_chain(GetParam(), bounds);
        EXPECT_EQ(result.counterexample, "");
        EXPECT_EQ(result.version_max, 1U + bounds.votes) << "every vote can choose a decree";
        RecordProperty("states", std::to_string(result.states));
    }
};

TEST_P(ElectorateChain, IsOneWhenVotesInterleave) {
    expect_safe({.electors = 3, .votes = 3, .changes = 1, .interleaves = true});
}

TEST_P(ElectorateChain, IsOneWhileAPairGrowsAndShrinks) {
    expect_safe({.electors = 2, .joiners = 1, .votes = 3, .changes = 3});
}

TEST_P(ElectorateChain, IsOneWhileJoinersReplaceSilentElectors) {
    expect_safe({.electors = 3, .joiners = has_large_bounds() ? 2U : 1U, .votes = 2, .changes = 2});
}

TEST_P(ElectorateChain, IsOneWhenUnanimityStandsInForAQuorum) {
    expect_safe({.electors = 3,
                 .joiners = 1,
                 .votes = 2,
                 .changes = 1,
                 .ends = 2,
                 .interleaves = has_large_bounds()});
}

TEST_P(ElectorateChain, IsOneWhenUnanimousVotesAndQuorumsAlternate) {
    expect_safe({.electors = 3, .votes = 3, .changes = 1, .ends = 2});
}

TEST_P(ElectorateChain, IsOneForTheOthersWhenAnOperatorDownsRunningMembers) {
    expect_safe({.electors = 3, .joiners = 1, .votes = 2, .changes = 1, .ends = 2, .ended_run_on = true});
}

INSTANTIATE_TEST_SUITE_P(, ElectorateChain, ::testing::ValuesIn(deployments()),
                         ::testing::PrintToStringParamName());

/// What goes wrong with keep-majority, within bounds that are safe with the rule.
std::string without(Dropped rule, const ChainBounds& bounds = {}) {
    EXPECT_EQ(explore_chain(deployments().front(), bounds).counterexample, "");
    const std::string found = explore_chain(deployments().front(), bounds, rule).counterexample;
    return found.substr(0, found.find('\n'));
}

TEST(ElectorateRule, ARequestCountsOnlyInItsVersion) {
    EXPECT_EQ(without(Dropped::SameVersion), "two decrees");
}

TEST(ElectorateRule, TheElectorsBeforeADecreeChooseIt) {
    EXPECT_EQ(without(Dropped::QuorumBeforeDecree), "two decrees");
}

TEST(ElectorateRule, AFoundDecreeReplacesTheProposersOwn) {
    EXPECT_EQ(without(Dropped::CompleteFoundDecree), "two decrees");
}

TEST(ElectorateRule, AnAcceptorKeepsItsPromise) { EXPECT_EQ(without(Dropped::KeepPromise), "two decrees"); }

TEST(ElectorateRule, OnlyTheAuthorSkipsPhaseOne) {
    EXPECT_EQ(without(Dropped::FirstBallotIsAuthors), "two decrees");
}

TEST(ElectorateRule, TheAuthorSkipsPhaseOneOnlyOnce) {
    EXPECT_EQ(without(Dropped::FirstBallotOnce, {.votes = 3}), "two decrees");
}

TEST(ElectorateRule, ADownedMemberNeverVotesAgain) {
    EXPECT_EQ(without(Dropped::DownIsFinal, {.votes = 3, .changes = 1}), "mutual Downs");
}

TEST(ElectorateRule, UnanimityIncludesTheJoiners) {
    EXPECT_EQ(without(Dropped::UnanimityAsksJoiners, {.joiners = 1, .ends = 2}), "two decrees");
}

TEST(ElectorateRule, ANodeLearnsNoVersionFromAMemberThatHasEnded) {
    EXPECT_EQ(without(Dropped::LearnNothingFromEnded, {.joiners = 1, .ends = 2}), "two decrees");
}

TEST(ElectorateLimit, AnOperatorWhoDownsARunningQuorumForksTheChain) {
    EXPECT_EQ(without(Dropped::NoOperatorDownsRunningNode, {.ends = 2}), "two decrees");
}

} // namespace
} // namespace muster::electorate_model
