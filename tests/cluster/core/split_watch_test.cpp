// SPDX-License-Identifier: Apache-2.0
// Cluster identities, and claims about other clusters (protocol.md §5.7).
#include "cluster/core/split_watch.hpp"

#include "cluster/protocol/bootstrap_messages.hpp"
#include "subject_support.hpp"
#include <gtest/gtest.h>

namespace muster::testing {
namespace {

/// Node a of the cluster {a, b}, whose seeds are a and c.
struct SplitWatchTest : ::testing::Test {
    SplitWatchTest() { watch.begin(); }
    ClusterClaim claim_of(std::optional<ClusterId> id) const { return {seeds.deployment, true, id, true}; }
    /// The seed c answers the probe of one round.
    void seed_answers(const ClusterClaim& claim, Duration elapsed = {}) {
        Effects round;
        watch.on_timer(at(elapsed).monotonic, round);
        const std::uint64_t nonce = sent<ClusterProbe>(round).front().nonce;
        watch.on_info({c, a, nonce, claim}, at(elapsed).monotonic, out);
    }
    /// Runs the timer for `time` more, and returns whom it has probed.
    std::vector<Address> probed_in(Duration time) {
        Effects rounds;
        for (const Duration end = clock + time; clock < end; clock += SplitWatch::contact_interval)
            watch.on_timer(at(clock).monotonic, rounds);
        return targets<ClusterProbe>(rounds);
    }
    void member_agrees() { watch.on_info({b, a, 0, claim_of(identity.id())}, at().monotonic, out); }

    CoreState core = core_of(a, all_up({a, b}));
    SeedList seeds = SeedList::configured({a.address(), c.address()});
    PeerLinks links{core};
    ClusterIdentity identity{core, seeds};
    SplitWatch watch{core, seeds, links, identity};
    Effects out;
    Duration clock{};
    const ClusterId older{5, 9};
};

TEST_F(SplitWatchTest, YieldsToAnOlderClusterOnlyWhenEveryMemberHasAgreed) {
    identity.on_bootstrapped(at());
    seed_answers(claim_of(older));
    EXPECT_TRUE(watch.is_alarmed());
    EXPECT_FALSE(watch.winner()) << "b may run an older release";
    member_agrees();
    ASSERT_TRUE(watch.winner());
    EXPECT_EQ(watch.winner()->id, older);
}

TEST_F(SplitWatchTest, AllowsARepeatedJoinOnceForAVerifiedReplyThatNamesNoOtherCluster) {
    EXPECT_FALSE(watch.asks_for_identity(b, at().monotonic, out)) << "this node knows no identity";
    identity.on_bootstrapped(at());
    for (const auto& id : {identity.id(), std::optional{ClusterId{}}, std::optional<ClusterId>{}}) {
        ASSERT_TRUE(watch.asks_for_identity(b, at().monotonic, out));
        const std::uint64_t nonce = sent<ClusterProbe>(out).back().nonce;
        EXPECT_FALSE(watch.allows_repeated_join({b, a, nonce + 1, claim_of(id)}));
        EXPECT_FALSE(watch.allows_repeated_join({b, a, nonce, claim_of(older)}));

        const ClusterInfo reply{b, a, nonce, claim_of(id)};
        EXPECT_TRUE(watch.allows_repeated_join(reply));
        watch.on_info(reply, at().monotonic, out);
        EXPECT_FALSE(watch.allows_repeated_join(reply));
    }
    EXPECT_FALSE(watch.is_alarmed());
}

TEST_F(SplitWatchTest, YieldsToTheOlderClusterOfAMemberOnlyIfThatMemberHasSentNotMember) {
    identity.on_bootstrapped(at());
    watch.on_probe({b, 1, claim_of(older)}, at().monotonic, out);
    EXPECT_TRUE(sent<ClusterProbe>(out).empty());

    ASSERT_TRUE(watch.asks_for_identity(b, at().monotonic, out));
    watch.on_info({b, a, sent<ClusterProbe>(out).front().nonce, claim_of(older)}, at().monotonic, out);
    EXPECT_TRUE(watch.is_alarmed());
    ASSERT_TRUE(watch.winner());
    EXPECT_EQ(watch.winner()->witness, b);
}

TEST_F(SplitWatchTest, AJoinerNeitherClaimsNorConcludesAnythingAfterNotMember) {
    core.held().install(gossip_of({member(a, MemberStatus::Joining), up(b, 1)}, {a}));
    core.held().publish();
    identity.learn(b, claim_of(ClusterId{6, 1}));
    ASSERT_TRUE(watch.asks_for_identity(b, at().monotonic, out));
    const ClusterProbe probe = sent<ClusterProbe>(out).front();
    EXPECT_FALSE(probe.claim.is_member);
    watch.on_info({b, a, probe.nonce, claim_of(older)}, at().monotonic, out);
    EXPECT_FALSE(watch.is_alarmed());
}

TEST_F(SplitWatchTest, AJoinerThatIsUpWhenAnOlderMemberRepliesConcludesNothing) {
    core.held().install(gossip_of({member(a, MemberStatus::Joining), up(b, 1)}, {a}));
    core.held().publish();
    identity.learn(b, claim_of(ClusterId{6, 1}));
    ASSERT_TRUE(watch.asks_for_identity(b, at().monotonic, out));

    core.held().install(gossip_of({up(a, 2), up(b, 1)}, {a}));
    core.held().publish();
    watch.on_info({b, a, sent<ClusterProbe>(out).front().nonce, claim_of(older)}, at().monotonic, out);
    EXPECT_FALSE(watch.is_alarmed());
    EXPECT_FALSE(watch.winner());
}

TEST_F(SplitWatchTest, AMemberOfAnotherDataCenterProvesASecondClusterOnlyWhileItIsJoining) {
    identity.on_bootstrapped(at());
    for (const Member& other : {Member{b, MemberStatus::Up, {dc_role("west")}, 2},
                                Member{b, MemberStatus::Joining, {dc_role("west")}}}) {
        core.held().install(gossip_of({up(a, 1), other}, {a}));
        core.held().publish();
        ASSERT_TRUE(watch.asks_for_identity(b, at().monotonic, out));
        watch.on_info({b, a, sent<ClusterProbe>(out).back().nonce, claim_of(older)}, at().monotonic, out);
        EXPECT_EQ(watch.is_alarmed(), other.status() == MemberStatus::Joining);
    }
}

TEST_F(SplitWatchTest, AClusterWhoseMembersKnowNoIdentityCountsAsOldest) {
    for (int second = 0; second <= 5; ++second) identity.ask(at(seconds{second}).monotonic, out);
    ASSERT_EQ(identity.id(), ClusterId{});
    seed_answers(claim_of(older));
    member_agrees();
    EXPECT_TRUE(watch.is_alarmed());
    EXPECT_FALSE(watch.winner());
}

TEST_F(SplitWatchTest, TheIdentityComesOnlyFromMembersAndDoesNotChange) {
    identity.learn(d, claim_of(older));
    EXPECT_FALSE(identity.id());
    identity.learn(b, claim_of(older));
    identity.learn(b, claim_of(ClusterId{1, 1}));
    EXPECT_EQ(identity.id(), older);
}

TEST_F(SplitWatchTest, AnEqualIdentityRaisesTheAlarmOnlyWhenItLasts) {
    identity.on_bootstrapped(at());
    for (int second = 0; second <= 10; ++second) {
        EXPECT_FALSE(watch.is_alarmed());
        seed_answers(claim_of(identity.id()), seconds{second});
    }
    member_agrees();
    EXPECT_TRUE(watch.is_alarmed());
    EXPECT_FALSE(watch.winner());
}

TEST_F(SplitWatchTest, AClaimThatDiallingDoesNotConfirmChangesNothingAndIsCounted) {
    identity.on_bootstrapped(at());
    watch.on_probe({d, 1, claim_of(older)}, at().monotonic, out);
    ASSERT_EQ(targets<ClusterProbe>(out), std::vector{d.address()});
    watch.on_info({d, a, sent<ClusterProbe>(out).front().nonce + 1, claim_of(older)}, at().monotonic, out);
    EXPECT_EQ(counted(out, "cluster.split.claims_unverified"), 1U) << "the wrong nonce";
    watch.on_timer(at(seconds{5}).monotonic, out);
    EXPECT_EQ(counted(out, "cluster.split.claims_unverified"), 2U) << "no reply";
    member_agrees();
    EXPECT_FALSE(watch.is_alarmed());
    EXPECT_FALSE(watch.winner());
}

TEST_F(SplitWatchTest, VerifiesABoundedNumberOfClaimsAtATime) {
    for (int i = 0; i < 100; ++i)
        watch.on_probe({node("x" + std::to_string(i)), 1, claim_of(older)}, at().monotonic, out);
    const std::size_t dialled = sent<ClusterProbe>(out).size();
    EXPECT_EQ(dialled, SplitWatch::claims_max + seeds.addresses.size());
    EXPECT_EQ(counted(out, "cluster.split.claims_unverified"), 100 - dialled);
}

TEST_F(SplitWatchTest, SetsNoTimerWhileAllSeedsAreMembersAndFollowsANewSeedList) {
    identity.on_bootstrapped(at());
    seeds = SeedList::configured({a.address(), b.address()});
    watch.look(out);
    EXPECT_TRUE(out.empty());
    seeds = SeedList::configured({a.address(), d.address()});
    watch.look(out);
    EXPECT_EQ(of_type<effect::SetTimer>(out).size(), 1U);
    watch.on_timer(at().monotonic, out);
    EXPECT_EQ(targets<ClusterProbe>(out), std::vector{d.address()});
}

TEST_F(SplitWatchTest, SilentSeedsBackOffAndThenTakeTurns) {
    identity.on_bootstrapped(at());
    for (int i = 1; i < 20; ++i) seeds.addresses.push_back(node("x" + std::to_string(i)).address());
    EXPECT_EQ(probed_in(seconds{6}).size(), 5 * 20U);
    const std::vector<Address> later = probed_in(20 * SeedBackoff::turn_interval);
    EXPECT_EQ(later.size(), 20U);
    EXPECT_EQ(sorted_unique(later).size(), 20U);
}

TEST_F(SplitWatchTest, AFirstSeedThatMayBootstrapAloneWaitsForNoTurn) {
    identity.on_bootstrapped(at());
    seeds = SeedList::configured({c.address(), d.address(), a.address()});
    probed_in(seconds{6});
    EXPECT_EQ(std::ranges::count(probed_in(10 * SeedBackoff::turn_interval), c.address()), 10);
}

TEST_F(SplitWatchTest, ASeedThatALookupOmitsKeepsItsBackoffForAMinute) {
    identity.on_bootstrapped(at());
    probed_in(seconds{6});
    const auto probes_after_omission = [this](Duration time) {
        seeds.addresses.pop_back();
        probed_in(time);
        seeds.addresses.push_back(c.address());
        return probed_in(seconds{2}).size();
    };
    EXPECT_EQ(probes_after_omission(seconds{10}), 1U);
    EXPECT_EQ(probes_after_omission(seconds{60}), 4U);
}

TEST_F(SplitWatchTest, SeedsBackOffOnlyWhileOneOfThemLeadsToAMember) {
    identity.on_bootstrapped(at());
    seeds = SeedList::configured({c.address(), d.address()});
    EXPECT_EQ(probed_in(seconds{10}).size(), 100U);
    watch.on_other_address(d.address(), b.address(), at(clock).monotonic, out);
    probed_in(seconds{6});
    EXPECT_EQ(probed_in(seconds{6}).size(), 4U) << "two turns, and two probes of the first seed";
    seeds.addresses.pop_back();
    EXPECT_EQ(probed_in(seconds{1}).size(), 5U);
}

TEST_F(SplitWatchTest, AReplyOfAnotherClusterOrAProbeOfAWaitingNodeEndsTheBackoff) {
    identity.on_bootstrapped(at());
    probed_in(seconds{6});
    seed_answers(claim_of(identity.id()), clock);
    EXPECT_EQ(probed_in(seconds{6}).size(), 5U);
    watch.on_probe({c, 0, {}}, at(clock).monotonic, out);
    EXPECT_EQ(probed_in(seconds{6}).size(), 5U);
}

/// Node a alone, whose seeds are a and c. It has removed b, which has removed it too. So the other side is
/// ahead as soon as a second node counts for it.
struct RivalCount : SplitWatchTest {
    RivalCount() {
        core.held().install(all_up({a, b}).remove(std::vector{b}, at().wall));
        core.held().publish();
        identity.on_bootstrapped(at());
        watch.on_quarantined_by(b, at().monotonic, out);
    }
    SideReport report(SideReport::Receiver receiver = SideReport::Receiver::Removed) const {
        return {.cluster = identity.id(), .is_up_voter = true, .receiver = receiver};
    }
    /// Replies to the latest probe, as a node does.
    void replies(const UniqueAddress& from, const SideReport& side) {
        const std::vector<Address> probed = targets<ClusterProbe>(out);
        ASSERT_EQ(probed.back(), from.address());
        const ClusterProbe probe = sent<ClusterProbe>(out).back();
        ClusterInfo info{from, a, probe.nonce, claim_of(identity.id())};
        if (probe.query && probe.query->wants_side)
            info.detail = std::make_shared<const ClusterInfoDetail>(
                ClusterInfoDetail{{}, JoinStanding::InCluster, side});
        watch.on_info(info, at().monotonic, out);
    }
    void loses(const UniqueAddress& lost) {
        const std::vector<ClusterEvent> events{MemberRemoved{up(lost, 3), MemberStatus::Exiting}};
        watch.on_published(events, at(clock).monotonic);
    }
    /// The other side shows for one more second that it has b and d.
    bool yields_to_two() {
        watch.on_quarantined_by(b, at(clock).monotonic, out);
        watch.on_side_report(d, report(), at(clock).monotonic);
        return yields();
    }
    bool yields() {
        clock += seconds{1};
        watch.on_timer(at(clock).monotonic, out);
        return watch.winner().has_value();
    }
};

TEST_F(RivalCount, HasANewcomerAtTheAddressOfASeed) {
    ASSERT_FALSE(yields());
    replies(c, report());
    EXPECT_TRUE(yields());
}

TEST_F(RivalCount, HasANewcomerThatProbesThisNode) {
    watch.on_probe({d, 1, claim_of(identity.id())}, at().monotonic, out);
    replies(d, report());
    EXPECT_TRUE(yields());
}

TEST_F(RivalCount, LacksANodeThatHasJustJoinedThisSide) {
    ASSERT_FALSE(yields());
    replies(c, report(SideReport::Receiver::Member));
    EXPECT_FALSE(yields());
}

TEST_F(RivalCount, HasAnUnknownNodeThatRefusesThisOneOnlyIfItIsAVoterOfThisCluster) {
    watch.on_side_report(d, {.cluster = identity.id(), .is_up_voter = false}, at().monotonic);
    watch.on_side_report(d, {.cluster = older, .is_up_voter = true}, at().monotonic);
    EXPECT_FALSE(yields());
    watch.on_side_report(d, report(), at().monotonic);
    EXPECT_TRUE(yields());
}

TEST_F(RivalCount, HasOneIncarnationOfAnAddress) {
    watch.on_side_report(node("b", 2), report(), at().monotonic);
    EXPECT_FALSE(yields());
}

TEST_F(RivalCount, GoesOnBetweenTheReportAndTheRefusalOfOneHandshake) {
    watch.on_side_report(b, report(), at().monotonic);
    EXPECT_FALSE(yields());
    EXPECT_TRUE(watch.counts_rival());
}

TEST_F(RivalCount, EndsTheBackoffOfASeedThatRefusesThisNode) {
    probed_in(seconds{6});
    watch.on_side_report(c, report(), at(clock).monotonic);
    EXPECT_EQ(std::ranges::count(probed_in(seconds{2}), c.address()), 4);
}

TEST_F(RivalCount, IsComparedWithALostMemberUntilTheOtherSideHasOutlastedItsYield) {
    loses(node("e"));
    while (clock < seconds{8}) ASSERT_FALSE(yields_to_two());
    EXPECT_TRUE(yields_to_two());
}

TEST_F(RivalCount, OfASideThatHasStoppedNeverOutlastsALostMember) {
    loses(node("e"));
    while (clock < seconds{8}) ASSERT_FALSE(yields_to_two());
    while (clock < seconds{30}) {
        ASSERT_FALSE(yields());
        watch.on_published({}, at(clock).monotonic);
    }
}

TEST_F(RivalCount, IsNotComparedWithALostMemberThatIsOnTheOtherSide) {
    loses(d);
    EXPECT_TRUE(yields_to_two());
}

TEST_F(RivalCount, OutnumbersASideThatKeepsLosingAMember) {
    watch.on_side_report(node("f"), report(), at().monotonic);
    loses(node("e", 1));
    loses(node("e", 2));
    EXPECT_TRUE(yields_to_two());
}

} // namespace
} // namespace muster::testing
