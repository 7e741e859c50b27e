// SPDX-License-Identifier: Apache-2.0
// How a member lets others in, apart from the core (protocol.md §5.4, §5.6); proofs alone:
// join_proof_test.cpp.
#include "cluster/core/admission.hpp"

#include "subject_support.hpp"
#include <gtest/gtest.h>

namespace muster::testing {
namespace {
using Verdict = Admission::Verdict;

struct AdmissionTest : ::testing::Test {
    Verdict judge(const UniqueAddress& joiner) {
        return admission.judge({joiner, {"dc-default"}, {}}, true, at(), out);
    }
    void TearDown() override { admission.check(); }

    CoreState core = core_of(a, all_up({a, b}));
    PeerBooks books;
    KnownVersions versions;
    GossipSender sender{core, books, versions};
    PeerLinks links{core};
    ConfigCompat config;
    Admission admission{core, links, sender, config};
    Effects out;
};

TEST_F(AdmissionTest, WhoAskedBeforeThisNodeFoundedTheClusterIsAnsweredThen) {
    CoreState fresh{a, ClusterSettings{}, random_source()};
    Admission early{fresh, links, sender, config};
    early.on_init_join({c.address(), {}}, at().monotonic, out);
    early.on_init_join({c.address(), {}}, at().monotonic, out);
    early.on_init_join({b.address(), {}}, at().monotonic, out);
    EXPECT_EQ(targets<InitJoinNack>(out), (std::vector{c.address(), c.address(), b.address()}));
    fresh.enter(CorePhase::Initialized);
    fresh.held().install(all_up({a}));
    early.answer_early_askers(at().monotonic, out);
    early.answer_early_askers(at().monotonic, out);
    EXPECT_EQ(targets<InitJoinAck>(out), (std::vector{c.address(), b.address()}));
}

TEST_F(AdmissionTest, TheQuestionsOfNoMoreThanSoManyAreRemembered) {
    CoreState fresh{a, ClusterSettings{}, random_source()};
    Admission early{fresh, links, sender, config};
    early.on_init_join({c.address(), {{std::string(20'000, 'k'), {}}}}, at().monotonic, out);
    for (int i = 0; i < 2000; ++i)
        early.on_init_join({node("n" + std::to_string(i), 1).address(), {}}, at().monotonic, out);
    fresh.enter(CorePhase::Initialized);
    fresh.held().install(all_up({a}));
    early.answer_early_askers(at().monotonic, out);
    EXPECT_EQ(targets<InitJoinAck>(out).size(), 1024U);
}

TEST_F(AdmissionTest, AStrangerMayComeInAMemberIsWelcomedAgain) {
    EXPECT_EQ(judge(c), Verdict::Admit);
    EXPECT_EQ(judge(b), Verdict::Answered);
    EXPECT_EQ(targets<Welcome>(out), std::vector{b.address()});
}

TEST_F(AdmissionTest, ARemovedIncarnationIsRefused) {
    core.held().install(core.gossip().remove(std::vector{b}, WallTime{1}));
    EXPECT_EQ(judge(b), Verdict::Answered);
    EXPECT_EQ(targets<JoinRefused>(out), std::vector{b.address()});
}

TEST_F(AdmissionTest, AnotherIncarnationReplacesTheOldOneByTerminatingAndDowningIt) {
    EXPECT_EQ(judge(node("b", 2)), Verdict::Replaces);
    const auto change = admission.replacement(node("b", 2), out);
    ASSERT_TRUE(change.has_value());
    EXPECT_EQ(change->find(b)->status(), MemberStatus::Down);
    EXPECT_EQ(change->reachability().status(b), ReachabilityStatus::Terminated);
    core.local_change(*change);
    EXPECT_FALSE(admission.replacement(node("b", 2), out).has_value());
}

TEST_F(AdmissionTest, AClaimChangesNothingUntilTheAddressHasAnswered) {
    admission.expect_proofs();
    EXPECT_EQ(judge(node("b", 2)), Verdict::Answered); // held
    EXPECT_EQ(of_type<effect::Prove>(out).size(), 1U);
    links.on_event(node("b", 2), LinkEvent::Answered);
    const auto proven = admission.on_answered(node("b", 2), out);
    ASSERT_TRUE(proven.has_value());
    EXPECT_EQ(judge(proven->node), Verdict::Replaces);
}

TEST_F(AdmissionTest, AnotherAnswerVoidsAClaim) {
    admission.expect_proofs();
    judge(node("c", 2));
    EXPECT_FALSE(admission.on_answered(c, out).has_value());
    EXPECT_EQ(counted(out, "cluster.join.ignored.address_taken"), 1U);
    EXPECT_FALSE(admission.on_answered(node("c", 2), out).has_value());
}

TEST_F(AdmissionTest, WhileTheOwnVersionIsUnknownOrTheClusterEndsNobodyIsAdmitted) {
    EXPECT_EQ(admission.judge({c, {"dc-default"}, {}}, false, at(), out), Verdict::Answered);
    core.set_preparing_for_shutdown();
    EXPECT_EQ(judge(c), Verdict::Answered);
    EXPECT_EQ(counted(out, "cluster.join.ignored.preparing"), 1U);
}

TEST_F(AdmissionTest, TheFirstJoinIsDueAtOnceThoseThatFollowTogether) {
    EXPECT_TRUE(admission.is_due({c, {}, {}}, at(), out));
    EXPECT_FALSE(admission.is_due({d, {}, {}}, at(milliseconds{1}), out));
    EXPECT_FALSE(admission.is_due({d, {}, {}}, at(milliseconds{2}), out));
    EXPECT_EQ(of_type<effect::SetTimer>(out).size(), 1U);
    admission.check();
    EXPECT_EQ(admission.take_batch(at(seconds{1})).size(), 1U);
    EXPECT_TRUE(admission.take_batch(at(seconds{1})).empty());
}

/// A seed whose local health has had three events, so that its level is 2.
struct StrainedAdmission : AdmissionTest {
    StrainedAdmission() { admission.follow(health); }
    void be_late(seconds from = {}) {
        for (seconds due = from; due < from + seconds{3}; ++due)
            health.on_timer(at(due).monotonic, at(due + milliseconds{200}).monotonic, out);
    }
    void hear_late_heartbeats(seconds from = {}) {
        for (seconds when = from; when < from + seconds{3}; ++when)
            health.on_refuted(at(when).monotonic, out);
    }
    void grow_to(std::size_t size) {
        std::vector members{a, b};
        while (members.size() < size) members.push_back(node("n" + std::to_string(members.size())));
        core.held().install(all_up(members));
    }
    Duration batch_interval() {
        EXPECT_EQ(health.level(), 2U);
        EXPECT_TRUE(admission.is_due({c, {}, {}}, at(seconds{100}), out));
        EXPECT_FALSE(admission.is_due({d, {}, {}}, at(seconds{100}), out));
        return of_type<effect::SetTimer>(out).at(0).delay;
    }

    LocalHealth health{core.settings().failure_detector};
};

TEST_F(StrainedAdmission, ALateSeedOfASmallClusterSpacesItsBatchesALittle) {
    be_late();
    grow_to(10);
    EXPECT_EQ(batch_interval(), milliseconds{10 + 2 * 50});
}

TEST_F(StrainedAdmission, ALateSeedOfALargeClusterSpacesThemByHalfASecondPerLevel) {
    be_late();
    grow_to(200);
    EXPECT_EQ(batch_interval(), milliseconds{10 + 2 * 500});
}

TEST_F(StrainedAdmission, ALargeClusterSpacesItsBatchesWhileAMemberIsJoining) {
    hear_late_heartbeats();
    grow_to(299);
    const std::vector<Member> joiners{{node("z"), MemberStatus::Joining, {}}};
    core.local_change(core.gossip().update(joiners));
    core.held().publish();
    EXPECT_EQ(batch_interval(), milliseconds{10 + 200 * 5});
}

TEST_F(StrainedAdmission, NodesThatAreAboutToJoinCountForTheSize) {
    be_late();
    core.expect_links(LinkCost::Plain, {});
    EXPECT_TRUE(admission.is_due({c, {}, {}}, at(seconds{3}), out));
    for (int i = 0; i < 48; ++i)
        admission.on_init_join({node("n" + std::to_string(i)).address(), {}}, at(seconds{3}).monotonic, out);
    EXPECT_FALSE(admission.is_due({d, {}, {}}, at(seconds{3}), out));
    EXPECT_EQ(of_type<effect::SetTimer>(out).at(0).delay, milliseconds{10 + 2 * 250});
}

TEST_F(StrainedAdmission, LateHeartbeatsOfOthersDelayNoJoin) {
    hear_late_heartbeats();
    grow_to(200);
    EXPECT_EQ(batch_interval(), milliseconds{10});
}

TEST_F(StrainedAdmission, LatenessFromWhichTheSeedHasRecoveredDelaysNoJoin) {
    be_late();
    health.on_timer(at(seconds{60}).monotonic, at(seconds{60}).monotonic, out);
    admission.tick();
    hear_late_heartbeats(seconds{61});
    EXPECT_EQ(batch_interval(), milliseconds{10});
}

TEST_F(AdmissionTest, WhereLinksHaveToBeMadeAJoinerWaitsForThoseWhoHaveAsked) {
    core.expect_links(LinkCost::Plain, {});
    admission.on_init_join({c.address(), {}}, at().monotonic, out);
    EXPECT_TRUE(admission.is_due({c, {}, {}}, at(), out)) << "nobody else has asked";
    admission.on_init_join({c.address(), {}}, at(seconds{1}).monotonic, out);
    admission.on_init_join({d.address(), {}}, at(seconds{1}).monotonic, out);
    EXPECT_FALSE(admission.is_due({c, {}, {}}, at(seconds{1}), out));
    EXPECT_TRUE(admission.awaits_more(at(milliseconds{1400}), out));
    EXPECT_FALSE(admission.is_due({d, {}, {}}, at(milliseconds{1410}), out));
    EXPECT_FALSE(admission.awaits_more(at(milliseconds{1411}), out)) << "all who have asked are there";
    EXPECT_EQ(admission.take_batch(at(milliseconds{1411})).size(), 2U);
}

TEST_F(AdmissionTest, WithoutAJoinBatchNobodyWaitsForOthers) {
    ClusterSettings one_by_one;
    one_by_one.eager.join_batch = milliseconds{0};
    CoreState hasty = core_of(a, all_up({a, b}), one_by_one);
    hasty.expect_links(LinkCost::Encrypted, {});
    Admission admission_of_hasty(hasty, links, sender, config);
    admission_of_hasty.on_init_join({c.address(), {}}, at().monotonic, out);
    admission_of_hasty.on_init_join({d.address(), {}}, at().monotonic, out);
    EXPECT_TRUE(admission_of_hasty.is_due({c, {}, {}}, at(), out));
    EXPECT_TRUE(admission_of_hasty.is_due({d, {}, {}}, at(), out));
    EXPECT_TRUE(of_type<effect::SetTimer>(out).empty()) << "a timer without a delay would come for ever";
}

TEST_F(AdmissionTest, WhoWasLetInElsewhereIsNotWaitedFor) {
    core.expect_links(LinkCost::Plain, {});
    admission.on_init_join({b.address(), {}}, at().monotonic, out); // which is a member
    EXPECT_TRUE(admission.is_due({c, {}, {}}, at(), out));
}

TEST_F(AdmissionTest, OverEncryptedLinksAThirdJoinerMayFollow) {
    core.expect_links(LinkCost::Encrypted, {});
    admission.on_init_join({c.address(), {}}, at().monotonic, out);
    admission.on_init_join({d.address(), {}}, at().monotonic, out);
    EXPECT_FALSE(admission.is_due({c, {}, {}}, at(milliseconds{50}), out));
    EXPECT_TRUE(admission.awaits_more(at(milliseconds{400}), out));
    EXPECT_FALSE(admission.is_due({d, {}, {}}, at(milliseconds{410}), out));
    EXPECT_TRUE(admission.awaits_more(at(milliseconds{420}), out)) << "a third one may follow";
    EXPECT_FALSE(admission.awaits_more(at(milliseconds{430}), out));
    EXPECT_EQ(admission.take_batch(at(milliseconds{430})).size(), 2U);
    admission.on_init_join({c.address(), {}}, at(seconds{2}).monotonic, out);
    EXPECT_TRUE(admission.is_due({c, {}, {}}, at(seconds{2}), out)) << "nobody else has asked";
}

TEST_F(AdmissionTest, OverEncryptedLinksNobodyWaitsForOthersForMoreThanASecond) {
    core.expect_links(LinkCost::Encrypted, {});
    for (int i = 0; i <= 100; ++i) { // who asks and does not come
        const Now now = at(i * milliseconds{10});
        admission.on_init_join({node("n" + std::to_string(i), 1).address(), {}}, now.monotonic, out);
        if (i == 0) {
            EXPECT_FALSE(admission.is_due({c, {}, {}}, now, out));
        } else {
            EXPECT_EQ(admission.awaits_more(now, out), i < 100);
        }
    }
}

TEST_F(AdmissionTest, WhoDoesNotFitIsToldToAskAgain) {
    ClusterSettings small;
    small.gossip_bytes_max = 1;
    CoreState full = core_of(a, all_up({a, b}), small);
    Admission admission_of_full(full, links, sender, config);
    EXPECT_TRUE(admission_of_full.those_with_room({{c, {}, {}}}, out).empty());
    EXPECT_EQ(targets<JoinDeferred>(out), std::vector{c.address()});
}

TEST_F(AdmissionTest, AStrangersGossipIsAnsweredOnceASecond) {
    admission.answer_not_member(c, at(), out);
    admission.answer_not_member(c, at(milliseconds{999}), out);
    EXPECT_EQ(targets<NotMember>(out).size(), 1U);
    admission.answer_not_member(c, at(seconds{1}), out);
    EXPECT_EQ(targets<NotMember>(out).size(), 2U);
}

} // namespace
} // namespace muster::testing
