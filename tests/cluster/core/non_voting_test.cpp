// SPDX-License-Identifier: Apache-2.0
/// One core beside non-voting members (protocol.md §24). tests/sim/non_voting_test.cpp has whole clusters.
#include "../core_support.hpp"
#include "cluster/failure/monitor_graph.hpp"
#include "cluster/state/gossip_limits.hpp"
#include <gtest/gtest.h>
#include <muster/cluster/state/questions.hpp>

namespace muster::testing {
namespace {

const std::vector<std::string> gateway_roles{std::string{NON_VOTING_ROLE}};

Member gateway(const UniqueAddress& n, std::int32_t number) {
    return {n, MemberStatus::Up, gateway_roles, number};
}

ClusterSettings non_voting_settings() {
    ClusterSettings settings;
    settings.voting = false;
    return settings;
}

/// The gateway has the lowest address, and is the oldest.
Gossip gateway_and_two_hosts() { return gossip_of({gateway(a, 1), up(b, 2), up(c, 3)}, {b, c}); }

std::string refusal_in(const Effects& effects) {
    const auto refusals = sent<JoinRefused>(effects);
    return refusals.empty() ? "none" : refusals.front().reason;
}

// --- counting

TEST(NonVotingMember, NeitherLeadsNorIsTheOldestNorHoldsBackConvergence) {
    const Gossip gossip = gateway_and_two_hosts().with_reachability(Reachability{}.unreachable(b, a));
    const ClusterCore core = core_with(b, gossip);
    EXPECT_TRUE(core.state()->convergence());
    EXPECT_EQ(core_with(a, gossip, non_voting_settings()).state()->leader(), b);
    EXPECT_EQ(oldest_with_role(*core.state()), up(b, 2));
}

TEST(NonVotingMember, DoesNotCountForMinMembers) {
    const ClusterCore core = core_with(b, gossip_of({gateway(a, 1), member(b, MemberStatus::Joining)}, {b}));
    EXPECT_TRUE(core.state()->leader_actions({.min_nr_of_members = 2}).empty());
    EXPECT_FALSE(core.state()->leader_actions({.min_nr_of_members = 1}).empty());
}

TEST(NonVotingMember, HasThreeVotingNeighboursAndMovesNoLinkBetweenThem) {
    std::vector<Member> voters;
    for (int i = 0; i < 30; ++i) voters.push_back(up(node("h" + std::to_string(i)), i + 1));
    std::vector<Member> all = voters;
    for (int i = 0; i < 100; ++i) all.push_back(gateway(node("g" + std::to_string(i)), 100 + i));
    std::ranges::sort(voters);
    std::ranges::sort(all);
    const MonitorGraph graph{9};
    for (const Member& one : all) {
        auto neighbours = graph.around(one.unique_address(), {all, DEFAULT_DC}).nodes;
        for (const Neighbour& other : neighbours)
            EXPECT_EQ(std::ranges::count(graph.around(other.node, {all, DEFAULT_DC}).nodes,
                                         one.unique_address(), &Neighbour::node),
                      1);
        std::erase_if(neighbours, [](const Neighbour& n) { return n.node.address().host->starts_with('g'); });
        if (one.is_voting())
            EXPECT_EQ(neighbours, graph.around(one.unique_address(), {voters, DEFAULT_DC}).nodes);
        else
            EXPECT_EQ(neighbours.size(), 3U);
    }
}

TEST(NonVotingSetting, TheRoleIsReservedAndCountsTowardsTheLimit) {
    ClusterSettings settings;
    settings.roles = gateway_roles;
    EXPECT_NE(settings.validate().error().message().find("set non-voting instead"), std::string::npos);
    settings.roles.clear();
    for (std::size_t i = 1; i < member_roles_max; ++i) settings.roles.push_back(std::to_string(i));
    EXPECT_TRUE(settings.validate());
    settings.voting = false;
    EXPECT_FALSE(settings.validate());
}

// --- gossip

TEST(NonVotingGossip, CarriesItsOwnLeaveToAVoter) {
    const Gossip common = gateway_and_two_hosts();
    ClusterCore core = core_with(c, common);
    const Member leaving = gateway(a, 1).copy_with_status(MemberStatus::Leaving).value();
    tell(core, envelope(a, c, common.update(std::span{&leaving, 1}).increment(a)));
    EXPECT_EQ(status_in(core, a), MemberStatus::Leaving);
}

TEST(NonVotingGossip, RelaysNoChangeOfAnotherVoter) {
    const Gossip common = gateway_and_two_hosts();
    const Gossip accusing = common.with_reachability(Reachability{}.unreachable(c, b)).increment(c);
    ClusterCore core = core_with(b, common);
    EXPECT_EQ(counted(tell(core, envelope(a, b, accusing)), "cluster.non_voting.relay_ignored"), 1U);
    EXPECT_EQ(core.state()->latest().version_id(), common.version_id());
    tell(core, envelope(c, b, accusing));
    EXPECT_EQ(core.state()->latest().version_id(), accusing.version_id());
}

TEST(NonVotingGossip, BringsBackNoDownByARemovedVoterAndEndsItsHolder) {
    const Gossip common = gossip_of({gateway(a, 1), up(b, 2), up(c, 3), up(d, 4)}, {});
    const Gossip of_loser = common.mark_down(c).increment(d);
    const Gossip of_winners = common.mark_down(d).remove(std::span{&d, 1}, at().wall).increment(b);
    ClusterCore voter = core_with(b, of_winners);
    tell(voter, envelope(a, b, of_loser));
    EXPECT_EQ(status_in(voter, c), MemberStatus::Up);

    ClusterCore follower = core_with(a, of_loser, non_voting_settings());
    EXPECT_FALSE(shutdown_of(tell(follower, envelope(b, a, common.increment(b))))) << "d is still a member";
    const Effects out = tell(follower, envelope(b, a, of_winners));
    EXPECT_TRUE(logged(out, "cluster.non_voting.cut_off"));
    EXPECT_EQ(shutdown_of(out), ShutdownReason::Downed);
}

TEST(NonVotingMember, CannotEndAVoter) {
    Effects out;
    ClusterCore own = core_with(a, gateway_and_two_hosts(), non_voting_settings());
    own.down(b, at(), out);
    EXPECT_EQ(status_in(own, b), MemberStatus::Up);
    EXPECT_TRUE(logged(out, "cluster.down.ignored"));

    ClusterCore voter = core_with(b, gateway_and_two_hosts(), {});
    voter.on_quarantined_by(a, at(), out);
    tell(voter, envelope(a, b, gateway_and_two_hosts().remove(std::span{&b, 1}, at().wall).increment(a)));
    EXPECT_FALSE(voter.is_stopped());
}

// --- joining

TEST(NonVotingMember, AdmitsNobodyAndClaimsNoCluster) {
    ClusterCore core = core_with(a, gateway_and_two_hosts(), non_voting_settings());
    EXPECT_EQ(sent<InitJoinNack>(tell(core, InitJoin{d.address(), {}})).size(), 1U);
    EXPECT_NE(refusal_in(tell(core, Join{d, {}, {}})).find("join through a voting member"),
              std::string::npos);
    EXPECT_FALSE(sent<ClusterInfo>(tell(core, ClusterProbe{d, 1, {}})).at(0).claim.is_member);
}

TEST(NonVotingJoin, WaitsForAVoterInItsDataCenter) {
    ClusterCore core = core_with(b, gossip_of({up(b, 1)}, {b}));
    const Effects out = tell(core, Join{a, {"dc-west", std::string{NON_VOTING_ROLE}}, {}});
    EXPECT_EQ(sent<JoinDeferred>(out).at(0).reason, "its data center has no voting member");
}

TEST(NonVotingJoin, LeavesRoomForVoters) {
    ClusterSettings settings;
    settings.gossip_bytes_max = 4096;
    ClusterCore core = core_with(b, gossip_of({up(b, 1)}, {b}), settings);
    int joined = 0;
    while (!logged(tell(core, Join{node("g" + std::to_string(joined)), gateway_roles, {}}, seconds{joined}),
                   "cluster.join.no_room"))
        ASSERT_LT(++joined, 1000);
    tell(core, Join{node("a-host-with-a-name-that-takes-more-room-than-a-gateway"), {}, {}},
         seconds{joined + 1});
    EXPECT_EQ(core.state()->member_count(), static_cast<std::size_t>(joined) + 2);
}

} // namespace
} // namespace muster::testing
