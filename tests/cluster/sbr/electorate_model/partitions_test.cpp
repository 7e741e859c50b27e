// SPDX-License-Identifier: Apache-2.0
/// Interrupts a change of the members after each of its messages, by every partition into two sides. Every
/// node of each side then proposes to down the other side.
#include "cluster.hpp"
#include <gtest/gtest.h>

namespace muster::electorate_model {
namespace {

void expect_every_partition_is_safe(const Cluster& cluster) {
    const NodeSet first = only(each_of(cluster.running()).front());
    for (const NodeSet side : subsets_of(cluster.running() & ~first)) {
        if (side == 0) continue;
        Cluster split = cluster;
        split.resolve(side);
        split.resolve(~side);
        ASSERT_EQ(split.violation(), Violation::None) << "side " << names_of(side) << split.history();
    }
}

/// Completes the change among the nodes of `side`.
void interrupt_everywhere(Cluster& cluster, NodeSet side) {
    constexpr std::size_t ticks = 3;
    for (std::size_t i = 0; i < ticks; ++i) {
        for (const std::size_t index : each_of(side)) cluster.accuse(index, ~side);
        while (cluster.step(side)) ASSERT_NO_FATAL_FAILURE(expect_every_partition_is_safe(cluster));
        for (const std::size_t index : each_of(side)) cluster.tick(index);
    }
}

std::string electors_at(const Cluster& cluster, std::size_t index) {
    const SbrElectorate& electorate = cluster.node(index).electorate();
    return electorate.is_in_force ? names_of(nodes_at(electorate.nodes_with(ElectorStatus::Voting)))
                                  : "suspended";
}

using ElectoratePartitions = ::testing::TestWithParam<Deployment>;

TEST_P(ElectoratePartitions, LeaveOneGroupWhileTwoNodesJoin) {
    Cluster cluster{GetParam(), nodes_named("bc")};
    cluster.join(A, B);
    cluster.join(D, C);
    interrupt_everywhere(cluster, cluster.running());
    EXPECT_EQ(electors_at(cluster, B), "abcd");
}

TEST_P(ElectoratePartitions, LeaveOneGroupWhileTheLeaderAndAnotherMemberLeave) {
    Cluster cluster{GetParam(), nodes_named("abcd")};
    cluster.leave(A);
    cluster.leave(D);
    interrupt_everywhere(cluster, cluster.running());
    EXPECT_EQ(electors_at(cluster, B), "bc");
}

TEST_P(ElectoratePartitions, LeaveOneGroupWhileAJoinerReplacesASilentElector) {
    Cluster cluster{GetParam(), nodes_named("bcd")};
    cluster.join(A, B);
    interrupt_everywhere(cluster, nodes_named("abc"));
    // With a role c is not counted, so d is one of the last three electors.
    EXPECT_EQ(electors_at(cluster, B), GetParam().settings.role.empty() ? "abc" : "abcd");
}

TEST_P(ElectoratePartitions, LeaveOneGroupAfterAnOperatorHasDownedTheMajority) {
    Cluster cluster{GetParam(), nodes_named("abc")};
    cluster.stop(nodes_named("ab"));
    cluster.down_by_operator(C, nodes_named("ab"));
    cluster.join(D, C);
    cluster.join(E, C);
    interrupt_everywhere(cluster, cluster.running());
    EXPECT_EQ(electors_at(cluster, C), "cde");
}

TEST_P(ElectoratePartitions, LeaveOneGroupWhileEitherOfTwoElectorsIsReplaced) {
    for (const std::size_t ended : {A, B}) {
        const std::size_t other = ended == A ? B : A;
        Cluster cluster{GetParam(), nodes_named("ab")};
        cluster.stop(only(ended));
        cluster.prove_restarts(other, only(ended));
        cluster.join(D, other);
        interrupt_everywhere(cluster, cluster.running());
        EXPECT_EQ(electors_at(cluster, other), names_of(only(other) | only(D))) << cluster.history();
    }
}

/// The Downs are those of `muster down --data-center`. Only `informed` have got the old electorate.
void rebuild_site(const Deployment& deployment, NodeSet informed) {
    Cluster cluster{deployment, nodes_named("abc")};
    for (const std::size_t joiner : {D, E, F}) cluster.join(joiner, A);
    cluster.spread_only_gossip(cluster.running());
    cluster.tick(A);
    cluster.deliver_all(informed | only(A));
    ASSERT_EQ(cluster.node(E).electorate().is_in_force, has(informed, E));
    cluster.lose_all();
    cluster.stop(nodes_named("abc"));
    cluster.down_by_operator(F, nodes_named("abc"));
    interrupt_everywhere(cluster, cluster.running());
    EXPECT_EQ(electors_at(cluster, D), "def");
}

TEST_P(ElectoratePartitions, LeaveOneGroupWhileASiteIsRebuilt) {
    for (const NodeSet informed : {NodeSet{0}, only(D), only(E)}) rebuild_site(GetParam(), informed);
}

TEST_P(ElectoratePartitions, LeaveOneGroupWhileAnUpgradeEnds) {
    Cluster cluster{GetParam(), nodes_named("abc"), only(A)};
    cluster.leave(A);
    cluster.join(D, C);
    interrupt_everywhere(cluster, cluster.running());
    EXPECT_EQ(electors_at(cluster, B), "bcd");
}

TEST_P(ElectoratePartitions, LeaveOneGroupWhileARollbackBegins) {
    Cluster cluster{GetParam(), nodes_named("bc")};
    cluster.join(A, B, Release::Previous);
    cluster.join(D, C, Release::Previous);
    interrupt_everywhere(cluster, cluster.running());
    EXPECT_EQ(electors_at(cluster, B), "suspended");
    EXPECT_EQ(cluster.node(A).state().up_members().size(), 4U);
}

TEST_P(ElectoratePartitions, LeaveOneGroupWhileAJoinerOfThePreviousReleaseLeaves) {
    Cluster cluster{GetParam(), nodes_named("de")};
    for (const std::size_t joiner : {A, B, C}) cluster.join(joiner, E, Release::Previous);
    cluster.leave(A);
    interrupt_everywhere(cluster, cluster.running());
    EXPECT_EQ(electors_at(cluster, D), "suspended");
}

INSTANTIATE_TEST_SUITE_P(, ElectoratePartitions, ::testing::ValuesIn(deployments()),
                         ::testing::PrintToStringParamName());

} // namespace
} // namespace muster::electorate_model
