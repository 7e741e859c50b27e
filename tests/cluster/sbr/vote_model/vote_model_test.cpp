// SPDX-License-Identifier: Apache-2.0
// The vote never leaves two survivors, and each of its rules is needed for that.
// MUSTER_ENUMERATION_FULL=1 selects the larger bounds.
#include "explorer.hpp"

#include "cluster/sbr/paxos.hpp"
#include <algorithm>
#include <cstdlib>
#include <gtest/gtest.h>
#include <iostream>
#include <utility>

namespace muster::vote_model {
namespace {

bool is_full() { return std::getenv("MUSTER_ENUMERATION_FULL") != nullptr; }

/// Role h weighs 2, role z weighs 0, and x weighs 1.
RoleWeights weights() { return {{{"h", 2}, {"z", 0}}, 1}; }

Deployment majority(std::size_t size) {
    return {std::make_shared<KeepMajorityStrategy>(), std::string(size, 'x')};
}
Deployment weighted(std::string roles, std::optional<std::uint64_t> quorum_size = {}) {
    return {std::make_shared<RoleWeightedQuorum>(weights(), quorum_size), std::move(roles)};
}
Deployment static_quorum(std::uint64_t quorum_size, std::string roles) {
    return {std::make_shared<StaticQuorumStrategy>(quorum_size, "x"), std::move(roles)};
}
Deployment keep_oldest(bool down_if_alone, std::string roles, std::size_t oldest) {
    return {std::make_shared<KeepOldestStrategy>(down_if_alone, "x"), std::move(roles), oldest};
}

/// Every voting strategy, with roles and with weights that allow ties.
std::vector<Deployment> deployments_of(std::size_t size) {
    const std::string equal(size, 'x');
    const std::string heavy_first = 'h' + equal.substr(1), heavy_last = equal.substr(1) + 'h';
    std::string one_uncounted = equal;
    one_uncounted[1] = 'z';
    return {majority(size),
            {std::make_shared<KeepMajorityStrategy>("x"), one_uncounted},
            weighted(heavy_first),
            weighted(heavy_last),
            weighted(heavy_last, size / 2 + 1),
            static_quorum((size + 1) / 2, equal),
            static_quorum(size / 2, one_uncounted),
            keep_oldest(true, equal, 0),
            keep_oldest(true, one_uncounted, size - 1),
            keep_oldest(false, equal, 1),
            {std::make_shared<KeepReferee>(address_of(1).address()), equal}};
}

/// Every assignment of U, J and L with at most `changes_max` joins and leaves. Joiners are the youngest.
std::vector<std::string> memberships_of(const Deployment& deployment, std::size_t changes_max) {
    std::vector<std::string> all{""};
    for (std::size_t i = 0; i < deployment.roles.size(); ++i)
        for (const std::string& shorter : std::exchange(all, {}))
            for (const char letter : {'U', 'J', 'L'}) all.push_back(shorter + letter);
    std::erase_if(all, [&](std::string members) {
        std::ranges::rotate(members, members.begin() + static_cast<long>(deployment.oldest.value_or(0)));
        const auto is_member = [](char letter) { return letter != 'J'; };
        return members.size() - static_cast<std::size_t>(std::ranges::count(members, 'U')) > changes_max ||
               std::ranges::none_of(members, is_member) ||
               (deployment.oldest && !std::ranges::is_partitioned(members, is_member));
    });
    return all;
}

Outcome outcome_of(Deployment deployment, const Scenario& scenario, Dropped dropped = Dropped::Nothing) {
    Rules rules(std::move(deployment), dropped);
    Outcome outcome;
    explore(rules, scenario, outcome);
    return outcome;
}

void expect_safe(const Outcome& outcome) {
    EXPECT_EQ(outcome.two_survivors, Findings{});
    EXPECT_EQ(outcome.mutual_downs, Findings{});
    EXPECT_GT(outcome.votes_won, 0U);
    EXPECT_EQ(outcome.won_without_voting, 0U);
}

/// Explores `bounds` for every membership of every deployment.
void expect_safe(const std::vector<Deployment>& deployments, std::size_t changes_max, Scenario bounds) {
    Outcome outcome;
    for (const Deployment& deployment : deployments) {
        Rules rules(deployment);
        for (const std::string& members : memberships_of(deployment, changes_max)) {
            bounds.members = members;
            explore(rules, bounds, outcome);
        }
    }
    expect_safe(outcome);
    std::cout << outcome.states << " states with " << deployments.front().roles.size() << " nodes\n";
}

TEST(VoteModel, TwoNodesNeverLeaveTwoSurvivors) {
    expect_safe(deployments_of(2), 2, {.decisions = 3, .stops = 1});
    expect_safe(deployments_of(2), 2, {.stops = 1, .interleaved = true});
}

TEST(VoteModel, ThreeNodesNeverLeaveTwoSurvivors) {
    expect_safe(deployments_of(3), is_full() ? 3 : 2, {.stops = is_full() ? 1U : 0U});
    expect_safe(deployments_of(3), 1, {.stops = 1});
    expect_safe({majority(3)}, is_full() ? 2 : 1, {.decisions = 3});
}

TEST(VoteModel, FourNodesNeverLeaveTwoSurvivors) {
    expect_safe(deployments_of(4), 0, {.stops = 2});
    expect_safe(deployments_of(4), is_full() ? 2 : 1, {.victims_max = 2});
    expect_safe({majority(4)}, 0, {.decisions = 3, .stops = is_full() ? 1U : 0U});
}

TEST(VoteModel, FiveNodesNeverLeaveTwoSurvivors) {
    expect_safe(deployments_of(5), 0, {.stops = is_full() ? 1U : 0U, .victims_max = 2});
    expect_safe({majority(5)}, is_full() ? 2 : 1, {.victims_max = 2});
}

TEST(VoteModel, InterleavedPhasesNeverLeaveTwoSurvivors) {
    expect_safe(is_full() ? deployments_of(3) : std::vector{majority(3)}, 1, {.interleaved = true});
    expect_safe({majority(3)}, 0, {.decisions = 3, .interleaved = true, .victims_max = is_full() ? 2U : 1U});
    expect_safe({majority(4)}, 0, {.interleaved = true, .victims_max = is_full() ? 3U : 1U});
}

// --- non-voting members

/// The same deployment with a non-voting node at the lowest address, which would win ties and lead.
Deployment with_gateway(Deployment deployment) {
    deployment.roles.insert(0, 1, 'g');
    if (deployment.oldest) ++*deployment.oldest;
    return deployment;
}

std::vector<Deployment> gateway_deployments_of(std::size_t voters) {
    std::vector<Deployment> all = deployments_of(voters);
    for (Deployment& deployment : all) deployment = with_gateway(std::move(deployment));
    return all;
}

TEST(NonVoting, NeverLeavesTwoSurvivorsOrWinsAVote) {
    expect_safe(gateway_deployments_of(2), 2, {.stops = is_full() ? 1U : 0U});
    expect_safe(gateway_deployments_of(3), is_full() ? 1 : 0, {.victims_max = 2});
    expect_safe({with_gateway(majority(3))}, 1, {.victims_max = 2});
    expect_safe({with_gateway(with_gateway(majority(2)))}, 1, {});
}

// --- without a vote

Topology cut(std::string_view one_side, std::string_view other_side, Topology topology = {}) {
    for (const char one : one_side)
        for (const char other : other_side) {
            const auto i = static_cast<std::size_t>(one - 'a'), k = static_cast<std::size_t>(other - 'a');
            topology.at(i) |= only(k);
            topology.at(k) |= only(i);
        }
    return topology;
}

Findings survivors_without_vote(std::size_t size, std::vector<Topology> topologies) {
    const Scenario scenario{
        .members = std::string(size, 'u'), .decisions = 3, .topologies = std::move(topologies)};
    return outcome_of(majority(size), scenario).two_survivors;
}

TEST(WithoutVote, ASplitAfterABrokenLinkLeavesTwoSurvivors) { // link-split
    const Topology link = cut("d", "e");
    const Findings found = survivors_without_vote(5, {link, cut("ab", "cde", link)});
    EXPECT_TRUE(
        std::ranges::any_of(found, [](const auto& finding) { return finding.first.starts_with("ab|c"); }));
}

TEST(WithoutVote, ALinkThatHealsAsTheLeaderIsCutOffLeavesTwoSurvivors) { // swap
    EXPECT_TRUE(survivors_without_vote(3, {cut("b", "c"), cut("a", "bc")}).contains("a|bc"));
}

TEST(WithoutVote, OneStableTopologyLeavesOneSurvivor) {
    EXPECT_EQ(survivors_without_vote(5, {cut("d", "e")}), Findings{});
    EXPECT_EQ(survivors_without_vote(3, {cut("b", "c")}), Findings{});
    EXPECT_EQ(survivors_without_vote(3, {cut("a", "bc")}), Findings{});
}

// --- each rule is needed

void expect_needed(Dropped rule, const Deployment& deployment, Scenario scenario) {
    expect_safe(outcome_of(deployment, scenario));
    scenario.until_two_survive = true;
    EXPECT_NE(outcome_of(deployment, scenario, rule).two_survivors, Findings{});
}

TEST(VoteRule, DownMembersCountAsAbsent) {
    expect_needed(Dropped::CountDowned, majority(4), {.members = "UUUU", .stops = 1});
}
TEST(VoteRule, AValueThatMayHaveBeenChosenIsCompleted) {
    expect_needed(Dropped::CompleteFoundValue, majority(3), {.members = "UUU"});
}
TEST(VoteRule, ANewValueRepeatsTheCompleteOne) {
    expect_needed(Dropped::RepeatFoundValue, majority(3), {.members = "UUJ", .decisions = 3});
}
TEST(VoteRule, AnAcceptorRefusesALowerBallot) {
    expect_needed(Dropped::RefuseLowerBallot, majority(3), {.members = "UUU", .interleaved = true});
}
TEST(VoteRule, AnAcceptorIgnoresADownProposer) {
    expect_needed(Dropped::IgnoreDownProposer, majority(4),
                  {.members = "UUUU", .decisions = 3, .victims_max = 2});
}

/// Only this scenario needs the next two rules. It also holds the case of a joiner that outlives its Down.
Scenario three_votes_with_a_join_and_a_leave() {
    return {.members = "UULJ", .decisions = 3, .victims_max = 1};
}

TEST(VoteRule, AnAcceptorIgnoresAnExitingProposer) {
    const Outcome outcome =
        outcome_of(majority(4), three_votes_with_a_join_and_a_leave(), Dropped::IgnoreExitingProposer);
    EXPECT_TRUE(outcome.mutual_downs.contains("a|b"));
}
TEST(VoteRule, ANewValueRepeatsTheDownMembers) {
    const Outcome outcome =
        outcome_of(majority(4), three_votes_with_a_join_and_a_leave(), Dropped::RepeatDowned);
    EXPECT_TRUE(outcome.mutual_downs.contains("a|b"));
}
TEST(VoteRule, RoundsFollowTheClock) {
    expect_needed(Dropped::RoundsFollowClock, majority(3),
                  {.members = "UUU", .decisions = 3, .interleaved = true, .victims_max = 1});
}
TEST(VoteRule, PhaseTwoIsAbandonedWhenTheMembersChange) {
    expect_needed(Dropped::AbandonOnChange, majority(3), {.members = "UJJ", .interleaved = true});
}
TEST(VoteRule, AJoiningMemberWinsNoVote) {
    expect_needed(Dropped::JoinerHasNoQuorum, majority(3), {.members = "UJJ"});
}
TEST(VoteRule, ALeavingProposerDoesNotApplyItsValue) {
    expect_needed(Dropped::LeaverOnlyProposes, majority(4), {.members = "UUJL", .victims_max = 2});
}
TEST(VoteRule, WithoutAVoteANodeDownsOnlyItself) {
    expect_needed(Dropped::EndOnlySelf, majority(4), {.members = "UUUU", .decisions = 1, .stops = 2});
}
TEST(VoteRule, AnAbsentJoinerMayBreakATie) {
    expect_needed(Dropped::AllowForOtherViews, weighted("hxx"), {.members = "JUU"});
}
TEST(VoteRule, AnAbsentLeaverMayBreakATie) {
    expect_needed(Dropped::AllowForOtherViews, majority(3), {.members = "LUL"});
}
TEST(VoteRule, AbsentJoinersMayReachAStaticQuorum) {
    expect_needed(Dropped::AllowForOtherViews, static_quorum(2, "xxxx"),
                  {.members = "UUJL", .victims_max = 2});
}
TEST(VoteRule, AJoinerDoesNotHelpToDownTheLoneOldest) {
    expect_needed(Dropped::AllowForOtherViews, keep_oldest(true, "xxxx", 0),
                  {.members = "UULJ", .victims_max = 2});
}
TEST(VoteRule, ANonVotingMemberIsNotCounted) {
    expect_needed(Dropped::IgnoreNonVoting, with_gateway(majority(3)), {.members = "ULUU", .victims_max = 2});
}
TEST(VoteRule, ANonVotingMemberRelaysNoDecisionOfARemovedOne) {
    expect_needed(Dropped::RefuseRelayedDecision, with_gateway(majority(3)),
                  {.members = "UUUU", .stops = 1, .victims_max = 2});
    expect_needed(Dropped::RefuseRelayedDecision, with_gateway(majority(3)),
                  {.members = "UUJU", .decisions = 3, .victims_max = 1});
}

TEST(VoteRule, EarlyVerdictsLeaveAMajorityOfTheFirstSize) {
    for (const std::size_t size : {4U, 5U}) {
        const Scenario scenario{.members = std::string(size, 'U'), .only_early = true};
        const Outcome outcome = outcome_of(majority(size), scenario);
        expect_safe(outcome);
        EXPECT_EQ(outcome.fewest_left, 3);
        EXPECT_EQ(outcome_of(majority(size), scenario, Dropped::CountUnreplaced).fewest_left, 2);
    }
}

// --- what the vote does not cover

TEST(VoteLimit, ARestartCanLeaveAJoinerAndAMemberThatWasVotedDown) {
    EXPECT_EQ(outcome_of(majority(3), {.members = "UUJ"}).orphaned_joiners, Findings{});
    EXPECT_TRUE(outcome_of(majority(3), {.members = "UUJ", .stops = 1}).orphaned_joiners.contains("b|c"));
}

TEST(VoteLimit, AJoinerCanOutliveADownThatTheNextProposerCannotApply) {
    const Outcome outcome = outcome_of(majority(4), three_votes_with_a_join_and_a_leave());
    EXPECT_EQ(outcome.mutual_downs, Findings{});
    EXPECT_FALSE(outcome.two_survivors.empty());
    for (const auto& [groups, steps] : outcome.two_survivors) EXPECT_TRUE(groups.ends_with("|d")) << steps;
}

// --- which sides are quorums

/// `members` as seen by a node that knows of every join and leave.
View view_of(const std::string& members) {
    View view = 0;
    for (std::size_t i = 0; i < members.size(); ++i)
        view = with(view, only(i),
                    members[i] == 'U'   ? Status::Up
                    : members[i] == 'J' ? Status::Joining
                                        : Status::Leaving);
    return view;
}

/// Compares the strategy's verdict with the quorum on each side of each partition of `view`.
void expect_quorums_follow_strategy(Rules& rules, View view) {
    const Mask joining = having(view, Status::Joining), changing = joining | having(view, Status::Leaving);
    const bool is_keep_oldest = rules.deployment().oldest.has_value();
    for_each_subset(downable(view), [&](Mask side) {
        for (std::size_t self = 0; self < nodes_max; ++self) {
            if (!has(side & ~joining, self)) continue;
            const bool is_kept = rules.keeps(view, self, side),
                       is_quorum = rules.at(view, self).is_quorum(side);
            const bool may_differ = (changing & ~side) != 0 || (is_keep_oldest && joining != 0);
            EXPECT_TRUE(is_quorum == is_kept || (is_kept && may_differ))
                << rules.deployment().strategy->describe() << ", view " << view << ", side " << int{side};
        }
    });
}

TEST(Quorum, IsTheSideThatTheStrategyKeepsUnlessMembersJoinOrLeave) {
    for (std::size_t size = 2; size <= nodes_max; ++size)
        for (const Deployment& deployment : deployments_of(size)) {
            Rules rules(deployment);
            for (const std::string& members : memberships_of(deployment, 2))
                expect_quorums_follow_strategy(rules, view_of(members));
        }
}

/// No member of `side` stops if one of them could win a vote there, and none goes on if the rest could.
void expect_roll_call_follows_vote(Rules& rules, View view, Mask side) {
    const auto wins_a_vote = [&](Mask voters) {
        bool wins = false;
        for (std::size_t proposer = 0; proposer < nodes_max; ++proposer)
            wins = wins || (has(voters, proposer) && rules.at(view, proposer).is_quorum(voters));
        return wins;
    };
    const bool wins = wins_a_vote(side);
    const bool loses = wins_a_vote(static_cast<Mask>(downable(view) & ~side));
    for (std::size_t self = 0; self < nodes_max; ++self) {
        if (!has(side, self)) continue;
        const bool goes_on = rules.at(view, self).is_answering_quorum(side);
        EXPECT_TRUE(goes_on ? !loses : !wins)
            << rules.deployment().strategy->describe() << ", view " << view << ", side " << int{side};
    }
}

TEST(Quorum, AnswersTheRollCallOfAllItsMembersAndOfNobodyWhomItCanDown) {
    for (std::size_t size = 2; size <= nodes_max; ++size)
        for (const Deployment& deployment : deployments_of(size)) {
            Rules rules(deployment);
            for (const std::string& members : memberships_of(deployment, 2)) {
                const View view = view_of(members);
                for_each_subset(downable(view),
                                [&](Mask side) { expect_roll_call_follows_vote(rules, view, side); });
            }
        }
}

TEST(Quorum, IsTheSameWithAndWithoutANonVotingMember) {
    for (const Deployment& deployment : deployments_of(nodes_max - 1)) {
        Deployment extended = deployment;
        extended.roles += 'g';
        Rules plain(deployment);
        Rules with_one(extended);
        const std::size_t gateway = nodes_max - 1;
        for (const std::string& members : memberships_of(deployment, 2))
            for (const Status status : {Status::Joining, Status::Up, Status::Leaving, Status::Down}) {
                const View view = with(view_of(members), only(gateway), status);
                for_each_subset(downable(view), [&](Mask side) {
                    EXPECT_FALSE(with_one.at(view, gateway).is_quorum(side));
                    const auto voters = static_cast<Mask>(side & ~only(gateway));
                    for (std::size_t self = 0; self < gateway; ++self)
                        EXPECT_EQ(with_one.at(view, self).is_quorum(side),
                                  plain.at(view_of(members), self).is_quorum(voters));
                });
            }
    }
}

TEST(ValueToPropose, RepeatsOnlyCountedMembersOfALongValue) {
    SbrModel model(address_of(0), "default");
    model.count_downed();
    for (std::size_t i = 0; i < 4; ++i)
        model.add(Member(address_of(i), i < 2 ? MemberStatus::Up : MemberStatus::Down));
    model.remove(Member(address_of(3), MemberStatus::Down));
    const std::vector wanted{address_of(1)};
    std::vector found{address_of(2), address_of(3)};
    for (std::int64_t uid = 1; found.size() < repeated_members_max; ++uid)
        found.emplace_back(address_of(4).address(), Uid{uid});
    EXPECT_EQ(value_to_propose(model, found, wanted).size(), found.size() + 1);
    found.emplace_back(address_of(4).address(), Uid{1000});
    EXPECT_EQ(value_to_propose(model, found, wanted),
              (std::vector{address_of(1), address_of(2), address_of(3)}));
}

TEST(Quorum, ALeaderOutvotesAnAbsentJoinerWithALowerAddress) {
    Rules rules(majority(2));
    EXPECT_TRUE(rules.at(view_of("JU"), 1).is_quorum(only(1)));
}

} // namespace
} // namespace muster::vote_model
