// SPDX-License-Identifier: Apache-2.0
/// Single schedules with keep-majority: those that a rule exists for, and the limits of protocol.md §19.1.
#include "cluster.hpp"
#include <gtest/gtest.h>

namespace muster::electorate_model {
namespace {

Cluster cluster_of(std::string_view members) { return {deployments().front(), nodes_named(members)}; }

/// Gossip spreads within `side`, but every message of the vote is lost.
void gossip_only(Cluster& cluster, NodeSet side) {
    do {
        cluster.lose_all();
    } while (cluster.step(side));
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
    cluster.tick(A, only(B));
    cluster.deliver_all(nodes_named("ac"));
    ASSERT_TRUE(has(cluster.node(C).group(), B));
    ASSERT_TRUE(cluster.node(C).electorate().has(address_of(C), ElectorStatus::Voting));
    EXPECT_TRUE(cluster.node(C).electorate().has(address_of(B), ElectorStatus::Down));
}

TEST(ElectorateScenario, ALeaverStaysUntilTheNextQuorumHoldsItsDecree) {
    Cluster cluster = cluster_of("ab");
    cluster.leave(A);
    gossip_only(cluster, cluster.running());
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
    gossip_only(cluster, cluster.running());
    ASSERT_EQ(cluster.node(B).state().self_status(), MemberStatus::Up);

    cluster.resolve(nodes_named("bc"));
    cluster.resolve(only(D));
    EXPECT_EQ(names_of(cluster.node(B).group()), "bc");
    EXPECT_NE(names_of(cluster.node(D).group()), "d");
    EXPECT_EQ(cluster.violation(), Violation::None) << cluster.history();
}

TEST(ElectorateLimit, UnanimityWaitsForAnElectorThatNoGossipHas) {
    Cluster cluster = cluster_of("abc");
    cluster.join(D, A);
    cluster.run(nodes_named("abd"));
    cluster.deliver_all(cluster.running());
    cluster.stop(nodes_named("abd"));
    ASSERT_TRUE(cluster.node(C).electorate().has(address_of(D), ElectorStatus::Voting));

    cluster.down(C, nodes_named("abd"));
    cluster.join(E, C);
    cluster.run(cluster.running(), 20);
    EXPECT_EQ(cluster.node(E).state().self_status(), MemberStatus::Joining);
}

TEST(ElectorateLimit, AMemberThatMissedJoinsSurvivesBesideThemIfAllThatItKnowsRestart) {
    Cluster cluster = cluster_of("cde");
    cluster.join(A, C);
    cluster.join(B, C);
    cluster.run(nodes_named("abcd"));
    cluster.stop(nodes_named("cd"));
    cluster.resolve(nodes_named("ab"));
    ASSERT_EQ(cluster.violation(), Violation::None);

    cluster.down(E, nodes_named("cd"));
    cluster.run(only(E));
    EXPECT_EQ(cluster.violation(), Violation::TwoGroups);
}

} // namespace
} // namespace muster::electorate_model
