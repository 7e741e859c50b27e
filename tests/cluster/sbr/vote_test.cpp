// SPDX-License-Identifier: Apache-2.0
// The poll, the vote and early verdicts (protocol.md §15.1, §15.10, §15.11).
#include "cluster/sbr/consultation.hpp"
#include "voters.hpp"
#include <gtest/gtest.h>

namespace muster::test::voting {
namespace {

using std::chrono::milliseconds;

bool is_acceptance(const ClusterMessage& message) {
    const auto* const reply = std::get_if<VoteReply>(&message);
    return reply != nullptr && reply->phase == VotePhase::Accept;
}

TEST(ResolverVote, LetsTheMajorityDecideAtTheFirstTickAfterStableAfter) {
    Voters v("abcde");
    v.split("abc");
    v.lose("abc", "de");
    v.lose("de", "abc");
    v.run_until(2000);
    EXPECT_EQ(v.downed_by('a') + v.downed_by('d'), "");
    v.run_until(2100);
    EXPECT_EQ(v.downed_by('a'), "de");
    EXPECT_EQ(v.last_trigger('a'), SbrTrigger::Stable);
    EXPECT_EQ(v.downed_by('d'), "d") << "the minority needs no vote, but each member downs itself";
    EXPECT_EQ(v.downed_by('e'), "e");
    EXPECT_EQ(v.count('d', sbr_code::votes_started), 0U);
}

TEST(ResolverVote, KeepsTheLowerAddressOfTwoMembersAndOfEvenHalves) {
    for (const auto& [lower, upper] : {std::pair<std::string, std::string>{"a", "b"}, {"ad", "bc"}}) {
        Voters v(lower + upper);
        v.split(lower);
        v.lose(lower, upper);
        v.run_until(2100);
        EXPECT_EQ(v.downed_by('a'), upper);
    }
}

TEST(ResolverVote, StopsOnlyTheProposerThatFindsNoQuorum) {
    Voters v("abcde");
    v.lose("abcd", "e");
    v.split("ab");
    v.run_until(7000);
    EXPECT_EQ(v.downed_by('a'), "");
    v.run_until(7300);
    EXPECT_EQ(v.downed_by('a'), "a");
    EXPECT_EQ(v.last_trigger('a'), SbrTrigger::NoQuorum);
}

/// 'a' begins a vote on 'e' at 2.1 s, whose first requests are lost. Then it reaches `side`.
void begin_slow_vote(Voters& v, const std::string& side) {
    v.split("a");
    v.lose("abcd", "e");
    v.run_until(2100);
    v.split(side);
}

/// 'a' promises a ballot of each of `rivals` in turn. Returns the last round.
std::uint64_t promise_to(Voters& v, const std::string& rivals) {
    auto round = (std::uint64_t{1} << 36U) + static_cast<std::uint64_t>(v.now());
    for (const char rival : rivals) {
        const VoteRequest request{member_at(rival).unique_address(),
                                  member_at('a').unique_address(),
                                  VotePhase::Prepare,
                                  {++round, static_cast<std::uint64_t>(rival)},
                                  {}};
        v['a'].runtime.on_message(request, v['a'].effects);
    }
    return round;
}

TEST(ResolverVote, WaitsLongerWithEachRivalThatItHasPromisedButNotForOneThatKeepsBeginning) {
    for (const auto& [rivals, ticks] :
         {std::pair{"b", 1}, {"bc", 2}, {"bcd", 4}, {"bcdbcd", 8}, {"bbbb", 2}}) {
        Voters v("abcde");
        begin_slow_vote(v, "abcd");
        promise_to(v, rivals);
        v.run_until(v.now() + ticks * v.tick_ms);
        EXPECT_EQ(v.count('a', sbr_code::votes_started), 1U) << rivals;
        v.run_until(v.now() + v.tick_ms);
        EXPECT_EQ(v.downed_by('a'), "e") << rivals;
    }
}

TEST(ResolverVote, TakesOverAnAcceptedValueWithoutWaitingForEarlierRivals) {
    Voters v("abcde");
    begin_slow_vote(v, "abcd");
    const std::uint64_t round = promise_to(v, "bcdb");
    const VoteRequest request{member_at('b').unique_address(),
                              member_at('a').unique_address(),
                              VotePhase::Accept,
                              {round, 'b'},
                              nodes("e")};
    v['a'].runtime.on_message(request, v['a'].effects);
    v.run_until(v.now() + 3 * v.tick_ms);
    EXPECT_EQ(v.downed_by('a'), "e");
}

/// Whom 'a' downs if it reaches `side`, and rivals keep it waiting for longer than its timeout.
std::string downed_beside_rivals(const std::string& side, SbrSettings::Unstable guard) {
    SbrSettings settings = settings_of("keep-majority", 2000);
    settings.down_all_when_unstable = guard;
    Voters v("abcde", settings);
    begin_slow_vote(v, side);
    while (v.now() < 10'000) {
        promise_to(v, "bcbc");
        v.run_until(v.now() + 500);
    }
    v.run_until(11'000);
    return v.downed_by('a');
}

TEST(ResolverVote, LeavesTheWaitForRivalsOutOfItsTimeoutOnlyWhereTheRollCallStopsAMinority) {
    EXPECT_EQ(downed_beside_rivals("abcd", SbrSettings::Unstable::on()), "e");
    EXPECT_EQ(downed_beside_rivals("ab", SbrSettings::Unstable::on()), "a");
    EXPECT_EQ(downed_beside_rivals("ab", SbrSettings::Unstable::off()), "a");
}

TEST(ResolverVote, GivesAProposerItsWholeTimeAgainWhenAnotherDecreeHasBeenChosen) {
    Voters v("abcde");
    const StableView& view = v['a'].runtime.view();
    const UniqueAddress self = member_at('a').unique_address();
    const UniqueAddress rival = member_at('b').unique_address();
    Consultation consultation(self);
    consultation.keep_electorate(self);
    consultation.rely_on_roll_call();
    Effects out;
    const auto stops_at = [&](std::int64_t ms) {
        consultation.propose({{}, SbrTrigger::Unstable, nodes("e")}, at(ms).monotonic);
        return consultation.tick(view.strategy(), view.model(), milliseconds{5000}, at(ms), out).has_value();
    };
    EXPECT_FALSE(stops_at(0));
    EXPECT_FALSE(stops_at(4000));

    SbrDecree decree{rival};
    for (const UniqueAddress& node : nodes("abcde"))
        decree.entries.push_back({node, ElectorStatus::Voting, 1});
    const auto chosen =
        std::make_shared<const SbrElectorateInfo>(SbrElectorateInfo{.id = {}, .decree = decree});
    consultation.on_request(
        {rival, self, VotePhase::Poll, poll_ballot(SbrPollKind::ElectorateSync, 1), {}, chosen}, view.model(),
        out);
    EXPECT_FALSE(stops_at(9000));
    EXPECT_TRUE(stops_at(9100));
}

TEST(ResolverVote, ChoosesOneOfTwoConflictingDecisions) {
    Voters v("abc");
    v.passes = [](char from, char to, const ClusterMessage&) { return from == 'c' || to == 'c'; };
    v.lose("a", "b");
    v.lose("b", "a");
    v.run_until(4000);
    EXPECT_EQ(v.downed_by('a').size(), 1U);
    EXPECT_EQ(v.downed_by('a'), v.downed_by('b'));
    EXPECT_EQ(v.downed_by('a'), v.downed_by('c'));
}

TEST(ResolverVote, CompletesAnAcceptedDecisionAfterAHealWithoutItsProposer) {
    Voters v("abcde");
    v.lose("abcd", "e");
    v.passes = [](char, char to, const ClusterMessage& m) { return to != 'e' && !is_acceptance(m); };
    v.run_until(2100);
    ASSERT_EQ(v.downed_by('a'), "");
    v.heal("bcd", "e");
    v.split("a");
    v.run_until(3000);
    EXPECT_EQ(v.downed_by('b'), "e");
    EXPECT_EQ(v.last_trigger('b'), SbrTrigger::VoteCompleted);
}

TEST(ResolverVote, DropsADecisionThatWasNotYetProposedWhenTheNetworkHeals) {
    Voters v("abc");
    v.lose("ab", "c");
    v.split("a");
    v.run_until(2500);
    ASSERT_EQ(v.count('a', sbr_code::votes_started), 1U);
    v.heal("ab", "c");
    v.split("");
    v.run_until(20'000);
    EXPECT_EQ(v.downed_by('a') + v.downed_by('b') + v.downed_by('c'), "");
}

TEST(ResolverVote, CountsADownMemberUntilItsRemovalHasConverged) {
    for (const bool has_converged : {false, true}) {
        Voters v("abcde");
        v.split("ab");
        for (const char host : {'a', 'b'}) {
            for (const char* gone : {"d", "e"}) v[host].removed(0, gone);
            v[host].tell(0, SeenChanged{has_converged, nodes(has_converged ? "abc" : "ab")});
        }
        v.lose("ab", "c");
        v.run_until(2100);
        EXPECT_EQ(v.downed_by('a'), has_converged ? "c" : "a");
    }
}

TEST(ResolverVote, LetsAMemberThatStaysCarryOutTheDecisionOfALeavingLeader) {
    Voters v("abcde");
    v.split("abcd");
    for (const char host : {'a', 'b', 'c', 'd'})
        v[host].tell(0, MemberLeft{member("a", MemberStatus::Leaving)});
    v.lose("abcd", "e");
    v.run_until(2500);
    EXPECT_EQ(v.downed_by('a'), "");
    EXPECT_EQ(v.downed_by('b'), "e");
}

TEST(ResolverVote, StartsAnewWhenTheElectorateChangesInPhaseTwo) {
    Voters v("abcde");
    v.lose("abcd", "e");
    v.passes = [](char, char to, const ClusterMessage& m) { return to != 'e' && !is_acceptance(m); };
    v.run_until(2200);
    ASSERT_EQ(v.count('a', sbr_code::votes_started), 1U);
    v['a'].tell(2200, MemberJoined{member("f", MemberStatus::Joining)});
    v.split("abcd");
    v.run_until(2300);
    EXPECT_EQ(v.downed_by('a'), "");
    v.run_until(2400);
    EXPECT_EQ(v.count('a', sbr_code::votes_started), 2U);
    EXPECT_EQ(v.downed_by('a'), "e");
}

TEST(ResolverVote, StartsAboveTheWallClockSeconds) {
    Voters v("abc");
    v.lose("ab", "c");
    Ballot ballot;
    v.passes = [&](char, char, const ClusterMessage& message) {
        if (const auto* request = std::get_if<VoteRequest>(&message)) ballot = request->ballot;
        return false;
    };
    v.run_until(2100);
    EXPECT_EQ(ballot.round, static_cast<std::uint64_t>(at(2100).wall.ms / 1000 + 1));
}

TEST(ResolverVote, NeedsTheConsentOfTheArbiter) {
    SbrSettings referee = settings_of("keep-referee", 2000);
    referee.referee = node("c").address();
    for (const bool reaches_referee : {false, true}) {
        Voters v("abcd", referee);
        v.lose("abc", "d");
        v.split(reaches_referee ? "ac" : "ab");
        v.run_until(3000);
        EXPECT_EQ(v.downed_by('a'), reaches_referee ? "d" : "");
    }
}

TEST(ResolverVote, CountsNoSilentMemberAsAccepting) {
    Voters v("abc");
    v.split("a");
    v.lose("ab", "c");
    v.run_until(3000);
    EXPECT_EQ(v.downed_by('a'), "");
}

TEST(ResolverVote, IgnoresAndCountsRepliesThatAreStaleRepeatedOrFromNonMembers) {
    Voters v("abcde");
    v.lose("abcd", "e");
    Ballot ballot;
    v.passes = [&](char, char, const ClusterMessage& message) {
        if (const auto* request = std::get_if<VoteRequest>(&message)) ballot = request->ballot;
        return false;
    };
    v.run_until(2100);
    const auto reply = [&](const UniqueAddress& from, VotePhase phase, const Ballot& in) {
        v['a'].runtime.on_message(VoteReply{from, node("a"), phase, in, in, {}, {}}, at(2100),
                                  v['a'].effects);
    };
    for (const VotePhase phase : {VotePhase::Prepare, VotePhase::Accept}) {
        const std::uint64_t before = v.count('a', sbr_code::votes_ignored);
        reply(node("b"), phase, ballot);
        reply(node("b"), phase, ballot);
        reply(node("x"), phase, ballot);
        reply(node("c", 2), phase, ballot);
        reply(node("c"), phase, {ballot.round + 1, ballot.proposer});
        reply(node("c"), phase == VotePhase::Prepare ? VotePhase::Accept : VotePhase::Prepare, ballot);
        EXPECT_EQ(v.count('a', sbr_code::votes_ignored) - before, 5U);
        EXPECT_EQ(v.downed_by('a'), "");
        reply(node("c"), phase, ballot);
    }
    EXPECT_EQ(v.count('a', sbr_code::decisions), 1U);
    EXPECT_EQ(v.downed_by('a'), "e");
}

TEST(ResolverVote, IgnoresAndCountsRequestsThatAreStaleOutOfRangeOrFromNonMembers) {
    Voters v("abcde");
    v['b'].tell(0, MemberDowned{member("d", MemberStatus::Down)});
    v['b'].tell(0, MemberExited{member("e", MemberStatus::Exiting)});
    const auto request = [&](const char* from, VotePhase phase, std::uint64_t round) {
        v['b'].runtime.on_message(VoteRequest{node(from), node("b"), phase, {round, 1}, nodes("c")},
                                  v['b'].effects);
    };
    request("a", VotePhase::Prepare, 5);
    request("a", VotePhase::Accept, 4);
    request("a", VotePhase::Accept, UINT64_MAX);
    request("x", VotePhase::Accept, 6);
    request("d", VotePhase::Accept, 6);
    request("e", VotePhase::Accept, 6);
    EXPECT_EQ(v.count('b', sbr_code::votes_ignored), 5U);
    v.run_until(5000);
    EXPECT_EQ(v.downed_by('b'), "") << "an accepted value would have been completed";
}

TEST(ResolverPoll, WaitsForAnAccusersFailedProbe) {
    Voters v("abc");
    v.split("ab");
    v.lose("ab", "c");
    for (const char host : {'a', 'b'}) v[host].runtime.set_health({}, at(0));
    v.run_until(30'000);
    EXPECT_EQ(v.downed_by('a'), "");
    v['b'].runtime.set_health({.failed_probes = nodes("c")}, at(30'000));
    v.run_until(30'200);
    EXPECT_EQ(v.downed_by('a'), "c");
}

TEST(ResolverPoll, HoldsBackTheInstabilityGuardUntilAProbeHasFailed) {
    SbrSettings settings = settings_of("down-all", 2000);
    settings.down_all_when_unstable = SbrSettings::Unstable::on();
    Pollers v("abc", settings);
    v.split("b");
    v.lose("b", "c");
    v['b'].leader(0, "a");
    v['b'].runtime.set_health({}, at(0));
    v.run_until(30'000);
    EXPECT_EQ(v.downed_by('b'), "");
    v['b'].runtime.set_health({.failed_probes = nodes("c")}, at(30'000));
    v.run_until(30'100);
    EXPECT_EQ(v.downed_by('b'), "acb");
}

TEST(ResolverPoll, DiscardsWhatItCollectedBeforeAStall) {
    Voters v("abc");
    v.split("ab");
    v.lose("ab", "c");
    v.run_until(2000);
    for (const char host : {'a', 'b'}) v[host].runtime.set_health({.stalled = milliseconds{900}}, at(2000));
    v.run_until(4000);
    EXPECT_EQ(v.downed_by('a'), "");
}

TEST(ResolverPoll, WaitsAsLongAsAStallLastedButAtMostHalfOfStableAfter) {
    for (const auto& [stall_ms, wait_ms] : {std::pair{500, 500}, {45'000, 1000}}) {
        Voters v("abc");
        v.split("ab");
        v.lose("ab", "c");
        v.run_until(2000);
        v['a'].runtime.set_health({.failed_probes = nodes("c"), .stalled = milliseconds{stall_ms}}, at(2000));
        v.run_until(2000 + wait_ms);
        EXPECT_EQ(v.downed_by('a'), "");
        v.run_until(2100 + wait_ms);
        EXPECT_EQ(v.downed_by('a'), "c");
    }
}

TEST(ResolverPoll, DiscardsAVerdictWhosePromisesAreReadAfterAStall) {
    for (const std::int64_t read_at : {2200, 60'000}) {
        Voters v("abc");
        v.lose("ab", "c");
        Ballot ballot;
        v.passes = [&](char, char, const ClusterMessage& message) {
            if (const auto* request = std::get_if<VoteRequest>(&message)) ballot = request->ballot;
            return false;
        };
        v.run_until(2100);
        for (const VotePhase phase : {VotePhase::Prepare, VotePhase::Accept})
            v['a'].runtime.on_message(VoteReply{node("b"), node("a"), phase, ballot, ballot, {}, {}},
                                      at(read_at), v['a'].effects);
        EXPECT_EQ(v.count('a', sbr_code::decisions), read_at == 2200 ? 1U : 0U);
    }
}

TEST(ResolverPatience, GrowsWithLocalHealthByAQuarterAtMost) {
    Voters v("abc");
    v.split("ab");
    v.lose("ab", "c");
    v['a'].runtime.set_health({.failed_probes = nodes("c"), .degradation = 7}, at(0));
    v.run_until(2500);
    EXPECT_EQ(v.downed_by('a'), "");
    v.run_until(2600);
    EXPECT_EQ(v.downed_by('a'), "c");
}

class EarlyVote : public ::testing::Test {
protected:
    static SbrSettings early() {
        SbrSettings settings = settings_of("keep-majority", 20'000);
        settings.failover_after = milliseconds{1500};
        return settings;
    }
    void cut_off_e() {
        v.split("abcd");
        v.lose("abcd", "e");
    }
    void expect_held_until(std::int64_t end_ms, std::string_view why) {
        v.run_until(end_ms);
        EXPECT_EQ(v.downed_by('a'), "");
        const std::string wait = v['a'].runtime.decision_wait(at(end_ms));
        EXPECT_NE(wait.find(why), std::string::npos) << wait;
    }
    void expect_early_down_by(std::int64_t end_ms) {
        v.run_until(end_ms);
        ASSERT_EQ(v.downed_by('a'), "e");
        EXPECT_EQ(v.last_trigger('a'), SbrTrigger::Early);
    }

    Voters v{"abcde", early()};
};

TEST_F(EarlyVote, DownsASilentMemberAfterFailoverAfter) {
    cut_off_e();
    expect_held_until(1400, "decides in 1 s, when an early verdict is due");
    expect_early_down_by(1500);
}

TEST_F(EarlyVote, NeedsTheSettingOnEveryMember) {
    v['a'].up(0, "d");
    cut_off_e();
    expect_held_until(20'000, "d:2551 runs without failover-after");
    v.run_until(20'200);
    EXPECT_EQ(v.last_trigger('a'), SbrTrigger::Stable);
}

TEST_F(EarlyVote, IgnoresWhomASilentMemberHasAccused) {
    v.split("abc");
    v.lose("abc", "de");
    v['a'].tell(0, ReachabilityChanged{rows({{"a", "d"}, {"a", "e"}, {"b", "e"}, {"e", "d"}})});
    v.run_until(1500);
    EXPECT_EQ(v.downed_by('a'), "de");
}

TEST_F(EarlyVote, SparesAMemberThatStillGetsGossip) {
    cut_off_e();
    v['a'].tell(0, SeenChanged{false, nodes("abcde")});
    expect_held_until(19'000, "still gets gossip");
}

TEST_F(EarlyVote, SparesAMemberThatAnswersThePoll) {
    v.lose("abcd", "e");
    expect_held_until(19'000, "e:2551 has answered");
}

TEST_F(EarlyVote, NeedsTwoConfirmations) {
    cut_off_e();
    for (const char host : {'b', 'c', 'd'}) v[host].runtime.set_health({}, at(0));
    expect_held_until(5000, "fewer than two");
    v['c'].runtime.set_health({.failed_probes = nodes("e")}, at(5000));
    expect_early_down_by(5200);
}

TEST_F(EarlyVote, IsHeldAfterALossOfQuorumUntilAllHaveStayedReachable) {
    v.lose("a", "bcde");
    v.heal("a", "bcde");
    cut_off_e();
    expect_held_until(4000, "without a quorum");
    v.heal("abcd", "e");
    v.run_until(9100);
    cut_off_e();
    expect_early_down_by(10'600);
}

TEST_F(EarlyVote, IsHeldForStableAfterFromAStall) {
    v.run_until(10'000);
    v['a'].runtime.set_health({.stalled = milliseconds{500}}, at(10'000));
    v.run_until(13'000);
    cut_off_e();
    expect_held_until(29'900, "has stalled");
    expect_early_down_by(30'200);
}

TEST_F(EarlyVote, CountsDownToTheEndOfTheLeadersHoldAndIgnoresAnotherMembers) {
    v.run_until(10'000);
    for (const char host : {'a', 'b'}) v[host].runtime.set_health({.stalled = milliseconds{500}}, at(10'000));
    v.run_until(13'000);
    cut_off_e();
    expect_held_until(13'500, "decides in 17 s, when an early verdict is due");
    const std::string of_follower = v['b'].runtime.decision_wait(at(20'000));
    EXPECT_EQ(of_follower.find("no early verdict"), std::string::npos) << of_follower;
    expect_held_until(29'900, "decides in 1 s, when an early verdict is due");
}

TEST_F(EarlyVote, IsHeldAfterAPollWithoutAMajority) {
    cut_off_e();
    v.split("ab");
    v.run_until(4000);
    v.split("abcd");
    expect_held_until(19'000, "no quorum has answered");
}

TEST_F(EarlyVote, NeverDownsItsProposer) {
    cut_off_e();
    v.passes = [](char, char to, const ClusterMessage& message) {
        return to != 'e' && !is_acceptance(message);
    };
    expect_held_until(19'000, "no quorum has answered");
}

TEST_F(EarlyVote, CountsTheDownsThatAnyMemberRemembersUntilTheyAreReplaced) {
    for (const char* const host : {"x", "y", "z"}) v['b'].removed(0, host);
    cut_off_e();
    expect_held_until(5000, "the last hour's members");
    for (const char host : {'a', 'b'}) v[host].tell(5000, MemberUp{member_at('f')});
    expect_early_down_by(6500);
}

} // namespace
} // namespace muster::test::voting
