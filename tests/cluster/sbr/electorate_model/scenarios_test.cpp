// SPDX-License-Identifier: Apache-2.0
/// Single schedules with keep-majority: those that a rule exists for, and the limits of protocol.md §19.1.
#include "cluster.hpp"
#include <algorithm>
#include <gtest/gtest.h>

namespace muster::electorate_model {
namespace {

Cluster cluster_of(std::string_view members) { return {deployments().front(), nodes_named(members)}; }

std::string electors_of(const Cluster& cluster) {
    return names_of(nodes_at(cluster.node(A).electorate().nodes_with(ElectorStatus::Voting)));
}

TEST(SilentElector, KeepsItsVoteIfFewerThanThreeElectorsWouldRemain) {
    Cluster cluster = cluster_of("abc");
    cluster.leave(B);
    cluster.run(nodes_named("ab"), 4);
    EXPECT_EQ(electors_of(cluster), "ac");

    cluster.stop(only(B));
    cluster.join(D, A);
    cluster.run(nodes_named("ad"), 4);
    EXPECT_EQ(electors_of(cluster), "acd");
}

TEST(SilentElector, KeepsItsVoteIfAllLeaversTogetherWouldLeaveFewerThanThree) {
    Cluster cluster = cluster_of("abcde");
    for (const std::size_t leaver : {B, C}) cluster.leave(leaver);
    cluster.spread_only_gossip(nodes_named("abcd"));
    cluster.run(nodes_named("abcd"), 4);
    EXPECT_EQ(electors_of(cluster), "ade");
}

TEST(SilentElector, KeepsItsVoteWhileItMayOnlyBePausing) {
    Cluster cluster = cluster_of("abcd");
    cluster.set_newly_accused(only(D));
    cluster.join(E, A);
    cluster.run(nodes_named("abce"), 4);
    EXPECT_EQ(electors_of(cluster), "abcde");

    cluster.set_newly_accused(0);
    cluster.run(nodes_named("abce"));
    EXPECT_EQ(electors_of(cluster), "abce") << "the joiner replaces it once that is ruled out";
}

TEST(SilentElector, HoldsUpAJoinerWithoutWhichNoMajorityWouldAnswer) {
    Cluster cluster = cluster_of("abc");
    cluster.set_newly_accused(only(C));
    cluster.join(D, A);
    cluster.run(nodes_named("abd"), 4);
    EXPECT_EQ(electors_of(cluster), "abc");

    cluster.set_newly_accused(0);
    cluster.run(nodes_named("abd"));
    EXPECT_EQ(electors_of(cluster), "abd");
}

/// Of five electors d may be pausing, and f joins.
std::string electors_after_join_beside(NodeSet new_members) {
    Cluster cluster = cluster_of("abcde");
    cluster.set_new_members(new_members);
    cluster.set_newly_accused(only(D));
    cluster.join(F, A);
    cluster.run(nodes_named("abcef"), 4);
    return electors_of(cluster);
}

TEST(SilentElector, ThatIsNewHoldsUpAJoinerIfTheMajorityWouldNeedAnotherNewOne) {
    EXPECT_EQ(electors_after_join_beside(nodes_named("de")), "abcde");
    EXPECT_EQ(electors_after_join_beside(only(D)), "abcdef");
    EXPECT_EQ(electors_after_join_beside(only(E)), "abcdef");
}

TEST(SilentElector, KeepsItsVoteIfItsAccuserIsSilentToo) {
    Cluster cluster = cluster_of("abcde");
    cluster.accuse(D, only(E));
    cluster.spread_only_gossip(nodes_named("abcd"));
    cluster.stop(only(D));
    cluster.accuse(A, only(D));
    cluster.join(F, A);
    for (int ticks = 0; ticks < 3; ++ticks) {
        cluster.tick(A);
        cluster.finish_steps(nodes_named("abcf"));
    }
    EXPECT_EQ(electors_of(cluster), "abcef");
}

TEST(ElectorateScenario, ALeaderWithAnOldViewGivesARemovedMemberNoVote) {
    Cluster cluster = cluster_of("abcde");
    const NodeSet side = nodes_named("bcd");
    cluster.run(side);
    cluster.tick(B, only(E));
    cluster.run(side);
    cluster.join(F, B);
    cluster.run(side | only(F));
    ASSERT_TRUE(cluster.node(B).gossip().is_tombstoned(address_of(E)));

    for (int ticks = 0; ticks < 3; ++ticks) {
        cluster.deliver_all(cluster.running());
        cluster.tick(A);
    }
    ASSERT_TRUE(cluster.node(A).electorate().has(address_of(F), ElectorStatus::Voting));
    EXPECT_EQ(cluster.violation(), Violation::None) << cluster.history();
}

TEST(ElectorateScenario, ADownEntryStaysUntilTheJoinersKnowOfTheRemoval) {
    Cluster cluster = cluster_of("ab");
    cluster.join(C, A);
    cluster.accuse(A, only(B));
    cluster.wait(deployments().front().settings.stable_after);
    cluster.tick(A, only(B));
    cluster.deliver_all(nodes_named("ac"));
    ASSERT_TRUE(has(cluster.node(C).group(), B));
    ASSERT_TRUE(cluster.node(C).electorate().has(address_of(C), ElectorStatus::Voting));
    EXPECT_TRUE(cluster.node(C).electorate().has(address_of(B), ElectorStatus::Down));
}

TEST(ElectorateScenario, ALeaverStaysUntilTheNextQuorumHoldsItsDecree) {
    Cluster cluster = cluster_of("ab");
    cluster.leave(A);
    cluster.spread_only_gossip(cluster.running());
    EXPECT_EQ(cluster.node(A).state().self_status(), MemberStatus::Leaving);

    cluster.run(cluster.running());
    EXPECT_EQ(cluster.node(A).state().self_status(), MemberStatus::Exiting);
    EXPECT_EQ(cluster.node(A).electorate(), cluster.node(B).electorate());
}

TEST(ElectorateScenario, ADownedJoinerThatNoSurvivorKnowsDoesNotBlockARollback) {
    Cluster cluster = cluster_of("abc");
    cluster.join(D, A);
    cluster.stop(only(D));
    cluster.tick(A, only(D));
    cluster.deliver_all(cluster.running());
    ASSERT_TRUE(cluster.node(B).electorate().has(address_of(D), ElectorStatus::Down));
    cluster.stop(only(A));
    cluster.resolve(cluster.running());

    cluster.join(E, B, Release::Previous);
    cluster.run(cluster.running());
    EXPECT_EQ(cluster.node(E).state().self_status(), MemberStatus::Up) << cluster.history();
}

TEST(ElectorateScenario, AVerdictWhoseMemberIsAlreadyDownIsNotDecreedAgainAndAgain) {
    Cluster cluster = cluster_of("abc");
    cluster.stop(only(C));
    cluster.tick(A, only(C));
    cluster.down(A, only(C));
    cluster.join(D, A);
    cluster.run(cluster.running());
    EXPECT_EQ(cluster.violation(), Violation::None) << cluster.history();
    EXPECT_EQ(cluster.node(D).state().self_status(), MemberStatus::Up);
}

TEST(ElectorateScenario, AJoinerOfThePreviousReleaseThatLeadsMakesNoSecondQuorum) {
    Cluster cluster = cluster_of("d");
    for (const std::size_t joiner : {A, B, C}) cluster.join(joiner, D, Release::Previous);
    cluster.leave(A);
    cluster.spread_only_gossip(cluster.running());
    ASSERT_EQ(cluster.node(B).state().self_status(), MemberStatus::Up);

    cluster.resolve(nodes_named("bc"));
    cluster.resolve(only(D));
    EXPECT_EQ(names_of(cluster.node(B).group()), "bc");
    EXPECT_NE(names_of(cluster.node(D).group()), "d");
    EXPECT_EQ(cluster.violation(), Violation::None) << cluster.history();
}

/// The `joiners` run the previous release. Only the gossip about them has spread.
Cluster cluster_in_rollback(std::string_view members, std::string_view joiners = "abc") {
    Cluster cluster = cluster_of(members);
    for (const std::size_t joiner : each_of(nodes_named(joiners))) cluster.join(joiner, D, Release::Previous);
    cluster.spread_only_gossip(cluster.running());
    return cluster;
}

NodeSet previous_release_of(const Cluster& cluster) {
    NodeSet nodes = 0;
    for (const std::size_t index : each_of(cluster.running()))
        if (cluster.node(index).release() == Release::Previous) nodes |= only(index);
    return nodes;
}

/// The nodes of the previous release down all others, which then try the same.
void expect_only_previous_release_survives(Cluster& cluster) {
    const NodeSet previous = previous_release_of(cluster);
    cluster.resolve(previous);
    ASSERT_EQ(cluster.node(B).group() & ~previous, 0U) << cluster.history();
    cluster.resolve(~previous);
    EXPECT_EQ(cluster.violation(), Violation::None) << cluster.history();
}

TEST(ElectorateRollback, AJoinerThatLeadsWhileItIsAccusedMakesNoSecondQuorum) {
    Cluster cluster = cluster_in_rollback("d");
    cluster.accuse(D, only(A));
    cluster.leave(A);
    cluster.spread_only_gossip(cluster.running());
    expect_only_previous_release_survives(cluster);
}

TEST(ElectorateRollback, AJoinerThatLeadsBecauseADownMemberAccusesAllOthersMakesNoSecondQuorum) {
    Cluster cluster = cluster_in_rollback("def");
    cluster.accuse(F, nodes_named("de"));
    cluster.down(F, only(F));
    cluster.spread_only_gossip(cluster.running());
    expect_only_previous_release_survives(cluster);
}

TEST(ElectorateRollback, AJoinerThatLeadsWithoutADepartedMemberMakesNoSecondQuorum) {
    Cluster cluster = cluster_in_rollback("de");
    cluster.leave(E);
    cluster.spread_only_gossip(nodes_named("ae"));
    cluster.depart(E, only(A));
    cluster.accuse(D, only(E));
    cluster.leave(A);
    cluster.spread_only_gossip(cluster.running());
    expect_only_previous_release_survives(cluster);
}

/// Leaves a gossip in flight to the joiner a, in which it leads. Meanwhile d and e converge on later ones.
void delay_gossip_in_which_joiner_leads(Cluster& cluster) {
    cluster.accuse(F, nodes_named("de"));
    cluster.down(F, only(F));
    cluster.spread_only_gossip(nodes_named("def"));
    cluster.send_gossip(D, A);
    cluster.accuse(D, only(F));
    for (int ticks = 0; ticks < 3; ++ticks) {
        cluster.tick(D);
        cluster.finish_steps(nodes_named("de"));
    }
    ASSERT_TRUE(cluster.node(E).gossip().is_tombstoned(address_of(F)));
}

void deliver_delayed_gossip(Cluster& cluster) {
    const auto late = std::ranges::find_if(cluster.in_flight(), &Message::is_gossip);
    cluster.deliver(static_cast<std::size_t>(late - cluster.in_flight().begin()));
    cluster.spread_only_gossip(previous_release_of(cluster));
}

TEST(ElectorateRollback, AJoinerThatLeadsOnAnOldGossipMakesNoSecondQuorum) {
    Cluster cluster = cluster_in_rollback("def");
    delay_gossip_in_which_joiner_leads(cluster);
    deliver_delayed_gossip(cluster);
    expect_only_previous_release_survives(cluster);
}

TEST(ElectorateRollback, AJoinerThatLeadsAfterItsDownMakesNoSecondQuorum) {
    Cluster cluster = cluster_in_rollback("def", "abcgh");
    delay_gossip_in_which_joiner_leads(cluster);
    cluster.down(D, only(A));
    cluster.deliver_all(nodes_named("de"));
    while (cluster.spread_gossip(nodes_named("bcdegh"))) continue;
    deliver_delayed_gossip(cluster);
    expect_only_previous_release_survives(cluster);
}

TEST(ElectorateRollback, JoinsAfterAJoinerHasLedMakeNoSecondQuorum) {
    Cluster cluster = cluster_in_rollback("d");
    cluster.leave(A);
    cluster.spread_only_gossip(cluster.running());
    cluster.accuse(D, nodes_named("abc"));
    for (const std::size_t joiner : {E, F, G}) cluster.join(joiner, D);
    cluster.run(nodes_named("defg"));
    expect_only_previous_release_survives(cluster);
}

TEST(ElectorateRollback, TheChairDoesNotWaitForAPartnerThatAJoinerHasRemoved) {
    Cluster cluster = cluster_in_rollback("de");
    cluster.leave(A);
    cluster.spread_only_gossip(cluster.running());
    cluster.down(E, only(E));
    cluster.accuse(B, only(E));
    cluster.spread_only_gossip(cluster.running());
    ASSERT_TRUE(cluster.node(D).gossip().is_tombstoned(address_of(E))) << cluster.history();
    ASSERT_TRUE(cluster.node(D).electorate().has(address_of(E), ElectorStatus::Voting)) << cluster.history();

    cluster.stop(~cluster.staying());
    cluster.run(cluster.running(), 4);
    EXPECT_FALSE(cluster.node(D).electorate().is_in_force) << cluster.history();
}

void expect_only_these_stay(const Cluster& cluster, std::string_view nodes) {
    EXPECT_EQ(names_of(cluster.staying()), nodes) << cluster.history();
    EXPECT_EQ(cluster.violation(), Violation::None) << cluster.history();
}

/// e has missed that a and b have joined, and that they have outlived c and d.
Cluster cluster_that_has_moved_on() {
    Cluster cluster = cluster_of("cde");
    cluster.join(A, C);
    cluster.join(B, C);
    cluster.run(nodes_named("abcd"));
    cluster.stop(nodes_named("cd"));
    cluster.resolve(nodes_named("ab"));
    return cluster;
}

TEST(EndedQuorum, StopsAMemberThatMissedJoinsIfAllThatItKnowsRestart) {
    Cluster cluster = cluster_that_has_moved_on();
    cluster.prove_restarts(E, nodes_named("cd"));
    cluster.run(only(E), 4);
    EXPECT_EQ(cluster.node(E).state().self_status(), MemberStatus::Down);
    expect_only_these_stay(cluster, "ab");
}

TEST(EndedQuorum, StopsAMemberThatMissedJoinsIfAllThatItKnowsDepart) {
    Cluster cluster = cluster_of("cde");
    for (const std::size_t leaver : {C, D}) {
        cluster.leave(leaver);
        cluster.spread_only_gossip(only(leaver) | only(E));
    }
    cluster.accuse(C, only(E));
    cluster.join(A, C);
    cluster.join(B, C);
    cluster.run(nodes_named("abcd"), 4);
    for (const std::size_t leaver : {C, D}) cluster.depart(leaver, cluster.running());
    cluster.resolve(nodes_named("ab"));

    cluster.run(only(E), 4);
    EXPECT_EQ(cluster.node(E).state().self_status(), MemberStatus::Down);
    expect_only_these_stay(cluster, "ab");
}

TEST(EndedQuorum, StopsTheRestBeforeItsLastDecreeArrives) {
    Cluster cluster = cluster_of("abcde");
    const NodeSet leavers = nodes_named("cde");
    for (const std::size_t leaver : each_of(leavers)) cluster.leave(leaver);
    cluster.spread_only_gossip(cluster.running());
    for (int votes = 0; votes < 2; ++votes) {
        cluster.tick(C, only(A));
        cluster.deliver_all(leavers);
    }
    ASSERT_TRUE(cluster.node(C).electorate().has(address_of(A), ElectorStatus::Down));

    for (const std::size_t leaver : each_of(leavers)) cluster.depart(leaver, only(A));
    cluster.deliver_all(nodes_named("ab"));
    cluster.deliver_all(leavers | only(B));
    expect_only_these_stay(cluster, "");
}

TEST(TwoElectors, ThePartnerStopsIfTheChairEndsAfterItsPromise) {
    Cluster cluster = cluster_of("ab");
    cluster.wait(deployments().front().settings.stable_after);
    cluster.stop(only(A));
    cluster.prove_restarts(B, only(A));
    cluster.run(only(B), 4);
    expect_only_these_stay(cluster, "");
}

TEST(TwoElectors, TheChairGivesAJoinerAVoteWithoutItsPartnerOnlyAfterStableAfter) {
    Cluster cluster = cluster_of("ab");
    cluster.accuse(A, only(B));
    cluster.join(C, A);
    cluster.run(nodes_named("ac"), 1);
    EXPECT_EQ(electors_of(cluster), "ab");

    cluster.wait(deployments().front().settings.stable_after);
    cluster.run(nodes_named("ac"));
    EXPECT_EQ(electors_of(cluster), "abc");
}

TEST(LastElector, KeepsItsVoteUntilAJoinerIsReadyForOne) {
    Cluster cluster = cluster_of("a");
    cluster.join(B, A);
    cluster.leave(A);
    cluster.spread_only_gossip(cluster.running());
    EXPECT_EQ(electors_of(cluster), "a");

    cluster.run(cluster.running());
    EXPECT_EQ(electors_of(cluster), "b");
    expect_only_these_stay(cluster, "b");
}

TEST(ElectorateLimit, UnanimityWaitsForAnElectorThatNoGossipHas) {
    Cluster cluster = cluster_of("abc");
    cluster.join(D, A);
    cluster.run(nodes_named("abd"));
    cluster.deliver_all(cluster.running());
    cluster.stop(nodes_named("abd"));
    ASSERT_TRUE(cluster.node(C).electorate().has(address_of(D), ElectorStatus::Voting));

    cluster.down_by_operator(C, nodes_named("abd"));
    cluster.join(E, C);
    cluster.run(cluster.running(), 20);
    EXPECT_EQ(cluster.node(E).state().self_status(), MemberStatus::Joining);
}

TEST(ElectorateLimit, AMemberThatMissedJoinsSurvivesBesideThemIfAnOperatorDownsAllThatItKnows) {
    Cluster cluster = cluster_that_has_moved_on();
    ASSERT_EQ(cluster.violation(), Violation::None);

    cluster.down_by_operator(E, nodes_named("cd"));
    cluster.run(only(E));
    EXPECT_EQ(cluster.violation(), Violation::TwoGroups);
}

} // namespace
} // namespace muster::electorate_model
