// SPDX-License-Identifier: Apache-2.0
// How a node gets in, apart from the core (protocol.md §5.1 to §5.5); the seeds alone: join_process_test.cpp.
#include "cluster/core/joining.hpp"

#include "subject_support.hpp"
#include <gtest/gtest.h>

namespace muster::testing {
namespace {

struct JoiningTest : ::testing::Test {
    void TearDown() override { joining.check(); }

    CoreState core{a, ClusterSettings{}, random_source()};
    ConfigCompat config;
    Joining joining{core, config};
    Effects out;
};

TEST_F(JoiningTest, ToItselfFoundsACluster) {
    EXPECT_TRUE(joining.join(a.address(), at(), out));
    EXPECT_TRUE(core.is_initialized());
}

TEST_F(JoiningTest, WhoSentAJoinTakesAnotherIncarnationBeforeItFounds) {
    EXPECT_FALSE(joining.join(b.address(), at(), out));
    EXPECT_EQ(targets<Join>(out), std::vector{b.address()});
    EXPECT_FALSE(joining.join(a.address(), at(), out));
    EXPECT_EQ(core.phase(), CorePhase::AwaitingIncarnation);
    EXPECT_EQ(of_type<effect::NewIncarnation>(out).size(), 1U);
    core.begin_incarnation(node("a", 2));
    EXPECT_TRUE(joining.on_new_incarnation(at(), out));
}

TEST_F(JoiningTest, TheFirstSeedThatAnswersIsAsked) {
    EXPECT_FALSE(joining.join_seed_nodes({b.address(), c.address()}, at(), out));
    EXPECT_EQ(targets<InitJoin>(out), std::vector{b.address()});
    joining.tick(at(milliseconds{250}), out);
    EXPECT_EQ(targets<InitJoin>(out), (std::vector{b.address(), c.address()}));
    EXPECT_FALSE(joining.on_ack({c.address(), ConfigCheck::Unchecked, {}}, at(), out));
    EXPECT_EQ(targets<Join>(out), std::vector{c.address()});
    EXPECT_EQ(core.phase(), CorePhase::TryingToJoin);
}

TEST_F(JoiningTest, TheFirstOfSeveralSeedsFoundsWhenTheOthersSayNo) {
    EXPECT_FALSE(joining.join_seed_nodes({a.address(), b.address()}, at(), out));
    EXPECT_TRUE(joining.on_nack({b.address()}, at(), out));
}

TEST_F(JoiningTest, TheFirstOfSeveralSeedsFoundsNoClusterBesideOneThatItCouldNotDial) {
    joining.join_seed_nodes({a.address(), b.address()}, at(), out);
    joining.on_dial_lacked_resources(b.address(), Errc::no_descriptors, at());
    EXPECT_FALSE(joining.tick(at(seconds{5}), out));
    const auto logs = of_type<effect::Log>(out);
    ASSERT_EQ(logs.size(), 1U);
    EXPECT_EQ(logs[0].code, "cluster.join.founding_held");
    EXPECT_NE(logs[0].fields.front().value.find("raise this node's limits"), std::string::npos);
}

TEST_F(JoiningTest, TheFirstOfSeveralSeedsSaysBesideWhomItFoundsNoCluster) {
    joining.join_seed_nodes({a.address(), b.address()}, at(), out);
    joining.on_handshake_refused(b.address(), {Errc::mismatch, "TLS", "its certificate has expired", {}},
                                 at());
    EXPECT_FALSE(joining.tick(at(seconds{5}), out));
    const auto logs = of_type<effect::Log>(out);
    ASSERT_EQ(logs.size(), 1U);
    EXPECT_EQ(logs[0].code, "cluster.join.founding_held");
    EXPECT_EQ(logs[0].level, LogLevel::Error);
    EXPECT_EQ(logs[0].peer, b.address().to_string());
    EXPECT_NE(logs[0].fields.front().value.find("its certificate has expired"), std::string::npos);
}

TEST_F(JoiningTest, AWelcomeIsExpectedOnlyFromWhomTheJoinWasSentTo) {
    const auto gossip = std::make_shared<const Gossip>(all_up({a, b, c}));
    EXPECT_FALSE(joining.is_expected({b, a, gossip}));
    joining.join(b.address(), at(), out);
    EXPECT_TRUE(joining.is_expected({b, a, gossip}));
    EXPECT_FALSE(joining.is_expected({c, a, gossip}));
    EXPECT_FALSE(joining.is_expected({b, node("a", 2), gossip}));
    EXPECT_FALSE(joining.is_expected({b, a, std::make_shared<const Gossip>(all_up({b, c}))}));
    joining.welcomed();
    EXPECT_FALSE(joining.is_expected({b, a, gossip}));
}

TEST_F(JoiningTest, WaitsForTheApplicationsVersion) {
    joining.expect_app_version();
    EXPECT_FALSE(joining.join(b.address(), at(), out));
    EXPECT_TRUE(targets<Join>(out).empty());
    EXPECT_FALSE(joining.app_version(AppVersion{}, at(), out));
    EXPECT_EQ(targets<Join>(out), std::vector{b.address()});
}

TEST_F(JoiningTest, IsAskedAgainWhereNobodyWelcomes) {
    joining.join(b.address(), at(), out);
    out.clear();
    joining.tick(at(hours{1}), out);
    EXPECT_EQ(targets<Join>(out), std::vector{b.address()});
    EXPECT_EQ(counted(out, "cluster.join.retried"), 1U);
}

/// Node a has sent its Join to the seed b, which had replied as a member.
struct PendingJoinTest : JoiningTest {
    PendingJoinTest() {
        joining.join_seed_nodes({b.address(), c.address()}, at(), out);
        joining.on_ack({b.address(), ConfigCheck::Unchecked, {}}, at(), out);
        out.clear();
    }
    void answer_probe(bool is_member, Duration elapsed) {
        out.clear();
        joining.tick(at(elapsed), out);
        const std::vector<ClusterProbe> probes = sent<ClusterProbe>(out);
        ASSERT_EQ(probes.size(), 1U);
        joining.on_info({b, a, probes[0].nonce, {.is_member = is_member}}, at(elapsed), out);
    }
};

TEST_F(PendingJoinTest, GoesBackToTheSeedsAsSoonAsTheTargetRefusesConnections) {
    joining.on_connect_refused(b.address(), at(), out);
    joining.tick(at(milliseconds{100}), out);
    EXPECT_FALSE(targets<InitJoin>(out).empty());
}

TEST_F(PendingJoinTest, GoesBackToTheSeedsAsSoonAsTheTargetIsNoMember) {
    joining.on_disconnected(b.address(), at());
    answer_probe(false, milliseconds{100});
    joining.tick(at(milliseconds{200}), out);
    EXPECT_FALSE(targets<InitJoin>(out).empty());
}

TEST_F(PendingJoinTest, IsNotRepeatedToAMemberThatIsOnlySlow) {
    answer_probe(true, seconds{1});
    joining.tick(at(milliseconds{1100}), out);
    EXPECT_TRUE(targets<Join>(out).empty());
    EXPECT_TRUE(targets<InitJoin>(out).empty());
}

TEST_F(PendingJoinTest, IsRepeatedIfTheOneAfterADeferralHasNoReply) {
    joining.on_deferred({b, a, "wait"}, at(), out);
    joining.tick(at(milliseconds{250}), out);
    EXPECT_EQ(targets<Join>(out).size(), 1U);
    answer_probe(true, milliseconds{1250});
    EXPECT_EQ(targets<Join>(out).size(), 1U);
}

TEST_F(PendingJoinTest, AJoinCommandStaysWithItsTargetAndIsRepeatedOnceThatIsAMember) {
    joining.join(b.address(), at(), out);
    answer_probe(false, seconds{1});
    answer_probe(true, seconds{2});
    EXPECT_EQ(targets<Join>(out), std::vector{b.address()});
}

TEST_F(PendingJoinTest, HoldsUpOtherNodesOnlyWhileAWelcomeMayCome) {
    const ClusterProbe probe{c, 1, {}, std::make_shared<const ClusterProbeQuery>()};
    joining.join(b.address(), at(), out);
    EXPECT_EQ(joining.detail_for(probe)->standing, JoinStanding::SentJoin);
    answer_probe(false, seconds{1});
    EXPECT_EQ(joining.detail_for(probe)->standing, JoinStanding::Waiting);
}

TEST_F(JoiningTest, AForcedBootstrapFirstListensForMembers) {
    joining.listen_before_bootstrap(milliseconds{400});
    joining.join_seed_nodes({b.address()}, at(), out);
    ASSERT_TRUE(joining.force_bootstrap({}, at()));
    const auto detail =
        std::make_shared<const ClusterInfoDetail>(ClusterInfoDetail{{}, JoinStanding::NonVoting});
    EXPECT_FALSE(joining.tick(at(), out));
    for (int round = 0; round < 2; ++round)
        EXPECT_FALSE(joining.on_info({b, a, sent<ClusterProbe>(out).back().nonce, {}, detail}, at(), out));
    EXPECT_TRUE(joining.tick(at(milliseconds{400}), out));
}

TEST(JoiningThatExpectsAll, DoesNotCommitToAnAttemptThatOnlyCountsEvenWhenItIsFree) {
    ClusterSettings settings;
    settings.bootstrap_expect_all = true;
    CoreState core{c, settings, random_source()};
    const ConfigCompat config;
    Joining joining{core, config};
    Effects out;
    joining.set_discovery_coverage(DiscoveryCoverage::CompleteAndCurrent);
    joining.join_by_discovery("pods", at(), out);
    joining.on_discovered({a.address(), b.address(), c.address()}, {}, at(), out);
    const auto terms = std::make_shared<const BootstrapTerms>(BootstrapTerms{BootstrapRule::AllListed});
    joining.on_request({b, 1, terms}, at(), out);
    joining.on_release({b, b, 1}, out);
    joining.on_request({a, 1}, at(), out);
    EXPECT_EQ(targets<BootstrapCommit>(out), std::vector{b.address()});
}

/// Node a lists three names. Its own leads it nowhere, and b and c reply under the other two.
struct OwnNameTest : ::testing::Test {
    bool proposes_beside(const Hash128& their_seeds) {
        joining.join_seed_nodes(names, at(), out);
        joining.on_other_address(names[1], b.address(), at(), out);
        joining.on_other_address(names[2], c.address(), at(), out);
        for (const UniqueAddress& peer : {b, c}) {
            joining.on_info({peer, a, 0, {.deployment = joining.seeds().deployment}}, at(), out);
            joining.on_nack({peer.address()}, at(), out);
            joining.on_init_join({peer.address(), {}}, at(), out);
            joining.on_info({peer, a, 0, {.deployment = their_seeds}}, at(), out);
        }
        joining.tick(at(), out);
        joining.tick(at(seconds{1}), out);
        joining.on_init_join({b.address(), {}}, at(seconds{1}), out);
        return !sent<BootstrapRequest>(out).empty();
    }
    static ClusterSettings expecting_three() {
        ClusterSettings settings;
        settings.bootstrap_expect = 3;
        return settings;
    }

    const std::vector<Address> names{node("n0").address(), node("n1").address(), node("n2").address()};
    CoreState core{a, expecting_three(), random_source()};
    ConfigCompat config;
    Joining joining{core, config};
    Effects out;
};

TEST_F(OwnNameTest, NeedNotReplyIfNodesWithTheSameSeedsFindThisOne) {
    ASSERT_TRUE(proposes_beside(SeedList::configured(names).deployment));
    const std::uint64_t attempt = sent<BootstrapRequest>(out).front().attempt;
    EXPECT_FALSE(joining.on_commit({b, a, attempt}, at(seconds{1}), out));
    EXPECT_TRUE(joining.on_commit({c, a, attempt}, at(seconds{1}), out));
}

TEST_F(OwnNameTest, MayBeAFourthNodeIfTheOthersHaveOtherSeeds) { EXPECT_FALSE(proposes_beside({1, 2})); }

TEST_F(JoiningTest, AForcedBootstrapDoesNotPassOverAProcessThatRefusesTheHandshake) {
    joining.join_seed_nodes({b.address()}, at(), out);
    ASSERT_TRUE(joining.force_bootstrap({.confirmed_off = {b.address()}}, at()));
    joining.on_handshake_refused(b.address(), {Errc::mismatch, "TLS", "another secret", {}}, at());
    EXPECT_FALSE(joining.tick(at(seconds{5}), out));
    EXPECT_FALSE(joining.tick(at(seconds{10}), out));
    EXPECT_EQ(joining.take_forced_outcome().value().error(), Errc::timed_out);
}

TEST_F(JoiningTest, ADialThatLackedResourcesDoesNotContradictTheOperator) {
    joining.join_seed_nodes({b.address()}, at(), out);
    ASSERT_TRUE(joining.force_bootstrap({.confirmed_off = {b.address()}}, at()));
    joining.on_dial_lacked_resources(b.address(), Errc::no_descriptors, at());
    bool has_founded = false;
    for (seconds time{0}; time <= seconds{10} && !has_founded; ++time)
        has_founded = joining.tick(at(time), out);
    EXPECT_TRUE(has_founded);
}

TEST_F(JoiningTest, ARefusalFromTheTargetEndsIt) {
    joining.join(b.address(), at(), out);
    joining.on_refused({c, a, "not mine to say"}, out);
    EXPECT_FALSE(shutdown_of(out).has_value());
    joining.on_refused({b, a, "too many roles"}, out);
    EXPECT_EQ(shutdown_of(out), ShutdownReason::JoinUnsuccessful);
    out.clear();
    joining.tick(at(hours{1}), out);
    EXPECT_TRUE(out.empty());
}

TEST_F(JoiningTest, ANodeThatWasRemovedBeforeItsWelcomeAsksItsTargetAgainWithANewUid) {
    joining.join(b.address(), at(), out);
    joining.on_removed_by(c.address(), out);
    joining.on_removed_by(b.address(), out);
    joining.check();
    ASSERT_EQ(of_type<effect::NewIncarnation>(out).size(), 1U);

    out.clear();
    core.begin_incarnation(node("a", 2));
    EXPECT_FALSE(joining.on_new_incarnation(at(), out));
    ASSERT_EQ(targets<Join>(out), std::vector{b.address()});
    EXPECT_EQ(sent<Join>(out).front().node, node("a", 2));
}

TEST_F(JoiningTest, AFirstSeedFormsNoClusterBesideTheMemberThatHasRemovedIt) {
    joining.join_seed_nodes({a.address(), b.address()}, at(), out);
    joining.on_ack({b.address(), ConfigCheck::Unchecked, {}}, at(), out);
    joining.on_removed_by(b.address(), out);

    out.clear();
    core.begin_incarnation(node("a", 2));
    EXPECT_FALSE(joining.on_new_incarnation(at(), out));
    EXPECT_EQ(targets<InitJoin>(out), std::vector{b.address()});
    EXPECT_FALSE(joining.tick(at(seconds{30}), out));
}

TEST_F(JoiningTest, AUidThatHasSentNoJoinIsKept) {
    joining.join_seed_nodes({b.address()}, at(), out);
    joining.on_removed_by(b.address(), out);
    EXPECT_TRUE(of_type<effect::NewIncarnation>(out).empty());
}

TEST_F(JoiningTest, SettingsThatDifferEndTheSearchForASeed) {
    joining.join_seed_nodes({b.address(), c.address()}, at(), out);
    EXPECT_FALSE(joining.on_ack({b.address(), ConfigCheck::Incompatible, {}}, at(), out));
    EXPECT_EQ(shutdown_of(out), ShutdownReason::IncompatibleConfiguration);
    joining.check(); // it asks nobody any more
    EXPECT_TRUE(targets<Join>(out).empty());
}

TEST_F(JoiningTest, OfTwoWishesThatWaitForTheVersionTheLastOneCounts) {
    joining.expect_app_version();
    joining.join(b.address(), at(), out);
    joining.join_seed_nodes({c.address()}, at(), out);
    joining.app_version(AppVersion{}, at(), out);
    EXPECT_TRUE(targets<Join>(out).empty());
    EXPECT_EQ(targets<InitJoin>(out), std::vector{c.address()});
}

TEST_F(JoiningTest, ChecksThatAPhaseWasReachedOnItsWay) {
    core.enter(CorePhase::TryingToJoin);
    EXPECT_DEATH(joining.check(), "founds no cluster with this uid");
    core.enter(CorePhase::AwaitingIncarnation);
    EXPECT_DEATH(joining.check(), "needs another incarnation");
    core.enter(CorePhase::Uninitialized);
    joining.join_seed_nodes({b.address()}, at(), out);
    core.enter(CorePhase::Initialized);
    EXPECT_DEATH(joining.check(), "asks no seeds");
    joining.welcomed();
}

} // namespace
} // namespace muster::testing
