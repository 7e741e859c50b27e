// SPDX-License-Identifier: Apache-2.0
// For each rule of the bootstrap, a schedule that needs it (protocol.md §5.3, §5.11 to §5.13).
#include "settings.hpp"

#include <gtest/gtest.h>
#include <variant>

namespace muster::testing::bootstrap_model {
namespace {

using namespace std::chrono_literals;

struct BootstrapRules : ::testing::Test {
    explicit BootstrapRules(std::optional<DiscoveryCoverage> coverage = std::nullopt) : model(1, coverage) {}
    void TearDown() override { EXPECT_EQ(model.has_two_clusters, expects_two_clusters); }

    /// Adds, lists and starts so many machines.
    void launch(std::size_t count, const ClusterSettings& settings) {
        const std::size_t first = model.size();
        for (std::size_t i = 0; i < count; ++i) model[model.add(settings)].is_listed = true;
        for (std::size_t index = first; index < model.size(); ++index)
            model.after({}, [this, index] { model.start(index); });
    }
    bool becomes_whole(Duration limit = 5s) {
        model.run_for(1ms);
        return model.run_until([this] { return model.is_whole(); }, limit);
    }
    bool stays_without_bootstrap() {
        return !model.run_until([this, before = model.bootstraps] { return model.bootstraps != before; },
                                20s);
    }
    result<ForcedBootstrap> outcome_of(std::size_t index) {
        EXPECT_TRUE(model.run_until([&] { return model[index].outcome.has_value(); }, 11s));
        return model[index].outcome.value_or(Error{Errc::io, "no outcome", {}, {}});
    }
    result<ForcedBootstrap> force(std::size_t index, const std::vector<std::size_t>& confirmed_off) {
        model.force(index, confirmed_off);
        return outcome_of(index);
    }
    JoinWait wait_of(std::size_t index) { return model[index].process->joining.wait(model.now()).value(); }
    static std::vector<Address> nodes_of(const std::vector<BootstrapHold>& holds) {
        std::vector<Address> all;
        all.reserve(holds.size());
        for (const BootstrapHold& hold : holds) all.push_back(hold.node);
        return all;
    }

    Model model;
    bool expects_two_clusters = false;
};

// --- §5.11

using FormerVoters = BootstrapRules;

/// Node 0 knows only 1, which has since been downed from a cluster with 2.
TEST_F(FormerVoters, TheAskerWaitsForThoseThatTheReplyNames) {
    launch(2, expecting(0, {0, 1}));
    ASSERT_TRUE(becomes_whole());
    model.cut({0});
    model.down(0);
    launch(1, expecting(0, {1}));
    model.cut({0});
    ASSERT_TRUE(model.run_until([&] { return model.is_member(2); }, 5s));
    model.heal();
    model.cut({2});
    model.down(1);

    EXPECT_TRUE(stays_without_bootstrap());
    EXPECT_EQ(nodes_of(wait_of(0).nodes), Model::addresses_of({2}));
    model.down(2);
    model.heal();
    EXPECT_TRUE(becomes_whole());
}

TEST_F(FormerVoters, AListIsNotSentAgain) {
    launch(3, expecting(0, {0, 1}));
    ASSERT_TRUE(becomes_whole());
    model.cut({2});
    model.down(0);
    model.down(1);
    model.run_for(2s);
    model.filter = [](std::size_t, std::size_t, const ClusterMessage& message) {
        if (const auto* info = std::get_if<ClusterInfo>(&message)) {
            EXPECT_TRUE(info->detail->voters.empty());
        }
        return true;
    };
    EXPECT_TRUE(stays_without_bootstrap());
}

TEST_F(FormerVoters, OneThatHasSentAJoinConfirmsNothing) {
    launch(2, expecting(0, {0, 1}));
    ASSERT_TRUE(becomes_whole());
    model.cut({0});
    model.down(0);
    launch(1, expecting(0, {1}));
    model.cut({0});
    ASSERT_TRUE(model.run_until([&] { return model.is_member(2); }, 5s));
    model[1].settings = expecting(0, {2});
    model.welcome_delay = 8s;
    model.start(1);
    model.run_for(1s);
    model.heal();
    model.cut_link(0, 2);
    EXPECT_TRUE(stays_without_bootstrap());
}

// --- §5.12

struct ExpectAll : BootstrapRules {
    ExpectAll() : BootstrapRules(DiscoveryCoverage::CompleteAndCurrent) {}
    void form(std::size_t count) {
        launch(count, expecting_all());
        ASSERT_TRUE(becomes_whole(2s));
    }
};

TEST_F(ExpectAll, ASinglePodFormsACluster) { form(1); }

TEST_F(ExpectAll, ASilentOrRefusingPodHoldsTheBootstrapUntilItIsUnlisted) {
    form(3);
    model.crash(2);
    model.start(0);
    model.start(1);
    EXPECT_TRUE(stays_without_bootstrap());
    model.power_off(2);
    EXPECT_TRUE(stays_without_bootstrap());
    for (const std::size_t index : {0, 1}) {
        EXPECT_EQ(wait_of(index).cause, JoinWaitCause::Nodes);
        EXPECT_EQ(nodes_of(wait_of(index).nodes), Model::addresses_of({2}));
    }
    model[2].is_listed = false;
    EXPECT_TRUE(becomes_whole(2s));
}

/// Whenever node 0 has read the list, a new pod joins through the only member, which then restarts. So every
/// pod on a list that node 0 has read commits to it, although a cluster runs.
TEST_F(ExpectAll, AMemberThatMovesFromPodToPodIsNotMissed) {
    form(2);
    model.filter = [&](std::size_t from, std::size_t to, const ClusterMessage& message) {
        const bool is_hidden = (from == 0 && model.is_member(to)) || (to == 0 && model.is_member(from));
        return !is_hidden && !(std::holds_alternative<InitJoinAck>(message) && to < from);
    };
    model.on_list_read = [&](std::size_t reader) {
        const std::size_t member = model.size() - 1;
        if (reader != 0 || !model.is_member(member) || member > 6) return;
        launch(1, expecting_all());
        model.after(120ms, [&, member] {
            if (model.is_member(member + 1)) model.start(member);
        });
    };
    model.start(0);
    EXPECT_TRUE(stays_without_bootstrap());
    EXPECT_EQ(model.size(), 8U);
}

TEST_F(ExpectAll, ANodeJoinsOnlyOnceItIsListed) {
    form(1);
    model.start(model.add(expecting_all()));
    model.run_for(10s);
    EXPECT_FALSE(model.is_member(1));
    EXPECT_EQ(wait_of(1).cause, JoinWaitCause::NotListed);
    model[1].is_listed = true;
    EXPECT_TRUE(becomes_whole(1s));
}

TEST_F(ExpectAll, ANodeWhoseWelcomeIsOnItsWayDoesNotCommit) {
    form(1);
    model.welcome_delay = 900ms;
    launch(1, expecting_all());
    model.run_for(50ms);
    ASSERT_EQ(wait_of(1).cause, JoinWaitCause::Admission);
    model.start(0);
    model.run_for(5s);
    EXPECT_EQ(model.bootstraps, 1U);
}

TEST_F(ExpectAll, ARejoiningNodeDoesNotWaitForAVoterThatIsUnlisted) {
    form(3);
    model.down(1);
    model.down(2);
    model.power_off(0);
    model[0].is_listed = false;
    EXPECT_TRUE(becomes_whole(2s));
}

TEST_F(ExpectAll, ACommitmentEndsAsSoonAsItsProposerIsUnlisted) {
    launch(3, expecting_all());
    model.run_for(1ms);
    model.crash(2);
    model.run_for(5s);
    model.power_off(0);
    model[0].is_listed = false;
    model.start(2);
    EXPECT_TRUE(becomes_whole(3s));
}

TEST_F(ExpectAll, NonVotingAndTerminatingPodsOnlyHaveToConfirm) {
    launch(10, not_voting());
    launch(3, expecting_all());
    model[10].is_terminating = true;
    model.cut({0});
    model.run_for(45s); // a non-voting node with another setting gives up after a minute
    EXPECT_TRUE(stays_without_bootstrap());
    model.heal();
    EXPECT_TRUE(becomes_whole());
}

TEST_F(ExpectAll, AListedVoterWithNoBootstrapHoldsIt) {
    launch(2, expecting_all());
    launch(2, only_joining());
    EXPECT_TRUE(stays_without_bootstrap());
    EXPECT_EQ(nodes_of(wait_of(0).nodes), Model::addresses_of({2, 3}));
    EXPECT_TRUE(force(1, {}).value().is_formed);
    EXPECT_TRUE(becomes_whole());
}

TEST_F(ExpectAll, AReplyWithoutAStandingConfirmsNothing) {
    model.filter = [](std::size_t from, std::size_t, ClusterMessage& message) {
        if (auto* info = std::get_if<ClusterInfo>(&message); info != nullptr && from == 2)
            info->detail = nullptr;
        return true;
    };
    launch(2, expecting_all());
    launch(1, not_voting());
    EXPECT_TRUE(stays_without_bootstrap());
    const ForcedBootstrap forced = force(0, {}).value();
    EXPECT_FALSE(forced.is_formed);
    EXPECT_EQ(nodes_of(forced.silent), Model::addresses_of({2}));

    model.filter = nullptr;
    EXPECT_TRUE(becomes_whole());
}

TEST_F(ExpectAll, ANodeDoesNotCommitToAnAttemptThatOnlyCounts) {
    launch(1, expecting(3));
    launch(3, expecting_all());
    model.cut({3});
    EXPECT_TRUE(stays_without_bootstrap());
}

TEST_F(ExpectAll, NodesWithANumberCommitToIt) {
    launch(1, expecting(9));
    launch(1, expecting_all());
    launch(1, expecting(9));
    EXPECT_TRUE(becomes_whole());
}

TEST_F(ExpectAll, AHundredPodsFormAClusterWithFewRequests) {
    std::size_t requests = 0;
    model.filter = [&](std::size_t, std::size_t, const ClusterMessage& message) {
        requests += std::holds_alternative<BootstrapRequest>(message) ? 1 : 0;
        return true;
    };
    launch(100, expecting_all());
    EXPECT_TRUE(becomes_whole(3s));
    EXPECT_LT(requests, 100U * 30);
}

TEST_F(ExpectAll, SupportersFollowALowerAddressThatStartsLastWithoutARelease) {
    launch(5, expecting_all());
    model.after({}, [&] { model.crash(0); });
    model.run_for(5s);
    model.filter = [](std::size_t, std::size_t, const ClusterMessage& message) {
        return !std::holds_alternative<BootstrapRelease>(message);
    };
    model.start(0);
    EXPECT_TRUE(becomes_whole(2s));
}

/// Why `kubernetes:` lists a started pod whatever its status says: that status may be stale, and a
/// network policy may refuse connections to a member.
TEST_F(ExpectAll, LeavingOutAPodThatRefusesAndIsReportedAsNotRunningWouldFormASecondCluster) {
    form(3);
    model.cuts_refuse = true;
    model.cut({2});
    model.down(0);
    model.down(1);
    EXPECT_TRUE(stays_without_bootstrap());
    for (const std::size_t index : {0, 1}) model[index].stale_list = {0, 1};
    model.run_for(5s);
    expects_two_clusters = true;
}

struct ExpectAllWithAFile : BootstrapRules {
    ExpectAllWithAFile() : BootstrapRules(DiscoveryCoverage::Complete) {}
};

TEST_F(ExpectAllWithAFile, ARejoiningNodeWaitsForAVoterThatItsStaleFileLacks) {
    launch(3, expecting_all());
    ASSERT_TRUE(becomes_whole());
    for (const std::size_t index : {0, 1}) model[index].stale_list = {0, 1};
    model.cut({2});
    model.down(1);
    model.start(0);
    EXPECT_TRUE(stays_without_bootstrap());
    model.down(2);
    model.heal();
    EXPECT_TRUE(becomes_whole());
}

// --- §5.13

struct Forcing : BootstrapRules {
    void launch_waiting(std::size_t count) {
        launch(count, only_joining({0, 1, 2}));
        model.run_for(1s);
    }
};

TEST_F(Forcing, NamesTheSilentNodesAndNeedsEachConfirmed) {
    launch_waiting(3);
    model.power_off(0);
    model.crash(2);
    EXPECT_EQ(nodes_of(force(1, {}).value().silent), Model::addresses_of({0, 2}));
    EXPECT_EQ(nodes_of(force(1, {0}).value().silent), Model::addresses_of({2}));
    EXPECT_EQ(model.bootstraps, 0U);
    EXPECT_TRUE(force(1, {0, 2}).value().is_formed);
    EXPECT_EQ(force(1, {0, 2}).error(), Errc::illegal_transition);
}

TEST_F(Forcing, BehindProxiesNeedsTheOptionAndEachNodeConfirmed) {
    model.has_proxies = true;
    launch_waiting(3);
    model.power_off(0);
    model.crash(2);
    const Error refusal = force(1, {0, 2}).error();
    EXPECT_EQ(refusal, Errc::timed_out);
    EXPECT_NE(refusal.advice.find("--closed-is-off"), std::string::npos) << refusal.advice;

    model.closed_is_off = true;
    EXPECT_EQ(nodes_of(force(1, {0}).value().silent), Model::addresses_of({2}));
    EXPECT_EQ(model.bootstraps, 0U);
    EXPECT_TRUE(force(1, {0, 2}).value().is_formed);
}

TEST_F(Forcing, ThatCountsACloseAsOffStillStopsAtARefusalOrAHandshake) {
    model.has_proxies = model.closed_is_off = true;
    launch_waiting(3);
    model.cut({2});
    Joining& joining = model[0].process->joining;

    model.force(0, {2});
    joining.on_handshake_refused(Model::address_of(2), {Errc::mismatch, "TLS", {}, {}}, Now{model.now(), {}});
    EXPECT_EQ(outcome_of(0).error(), Errc::timed_out);
    model.force(0, {2});
    joining.on_connected(Model::address_of(2));
    EXPECT_EQ(outcome_of(0).error(), Errc::timed_out);
}

TEST_F(Forcing, IsRefusedIfANodeThatWasConfirmedAsOffRepliesAsAMember) {
    launch_waiting(3);
    ASSERT_TRUE(force(0, {}).value().is_formed);
    ASSERT_TRUE(becomes_whole());
    model.power_off(1);
    model.cut({0});
    model.start(2);
    model.after(2s, [&] { model.heal(); });
    EXPECT_EQ(force(2, {0, 1}).error(), Errc::illegal_transition);
}

TEST_F(Forcing, AsksTheVotersThatOnlyAnotherNodeRemembers) {
    launch_waiting(4);
    ASSERT_TRUE(force(0, {}).value().is_formed);
    ASSERT_TRUE(becomes_whole());
    model.cut({3});
    model.down(1);
    model.start(0);
    model.start(2);
    EXPECT_EQ(nodes_of(force(0, {}).value().silent), Model::addresses_of({3}));
    model.heal();
    model.cut_link(1, 3);
    EXPECT_EQ(force(0, {3}).error(), Errc::illegal_transition);
}

TEST_F(Forcing, TwoOperatorsAtOnceFormOneCluster) {
    launch_waiting(3);
    model.power_off(0);
    model.force(2, {0});
    model.force(1, {0});
    EXPECT_TRUE(outcome_of(1).value().is_formed);
    EXPECT_EQ(outcome_of(2).error(), Errc::illegal_transition);
    EXPECT_TRUE(becomes_whole());
}

TEST_F(Forcing, TwoOperatorsOnNodesThatAreNoSeedsFormOneClusterAlthoughTheCommitsAreSplit) {
    launch_waiting(5);
    model.cut_link(3, 0);
    model.cut_link(4, 1);
    model.cut_link(4, 2);
    model.force(3, {});
    model.force(4, {});
    model.run_for(500ms);
    model.heal();
    EXPECT_EQ(outcome_of(3).error(), Errc::illegal_transition);
    EXPECT_TRUE(outcome_of(4).value().is_formed);
    EXPECT_TRUE(becomes_whole());
    EXPECT_EQ(model.bootstraps, 1U);
}

TEST_F(Forcing, AnOperatorOnASeedGoesBeforeOneOnAHigherNodeThatItDidNotKnow) {
    launch_waiting(4);
    model.cut_link(0, 1);
    model.cut_link(3, 2);
    model.force(0, {});
    model.force(3, {});
    model.run_for(500ms);
    model.heal();
    EXPECT_EQ(outcome_of(3).error(), Errc::illegal_transition);
    EXPECT_TRUE(outcome_of(0).value().is_formed);
    EXPECT_TRUE(becomes_whole());
    EXPECT_EQ(model.bootstraps, 1U);
}

TEST_F(Forcing, TwoOperatorsWhoConfirmEachOthersNodeAsOffFormOneClusterIfTheyShareANode) {
    launch_waiting(3);
    model.cuts_refuse = true;
    model.cut_link(0, 2);
    model.force(0, {2});
    model.force(2, {0});
    model.run_for(20s);
    EXPECT_EQ(model.bootstraps, 1U);
}

TEST_F(Forcing, EndsACommitmentToANodeThatIsOff) {
    launch(4, expecting(4, {0, 1, 2, 3}));
    model.after({}, [&] { model.power_off(3); });
    model.run_for(5s);
    model.power_off(0);
    EXPECT_TRUE(force(2, {0, 3}).value().is_formed);
    EXPECT_TRUE(becomes_whole());
}

TEST_F(Forcing, GoesBeforeTheAttemptOfALowerAddress) {
    launch(3, expecting(3, {0, 1, 2}));
    model.after({}, [&] { model.power_off(1); });
    model.run_for(5s);
    EXPECT_TRUE(force(2, {1}).value().is_formed);
    EXPECT_TRUE(becomes_whole());
}

TEST_F(Forcing, AFirstSeedThatHasCommittedDoesNotBootstrapByItsTimeout) {
    launch(3, expecting(0, {0, 1, 2}));
    model.after({}, [&] { model.power_off(2); });
    model.run_for(3s);
    model.filter = [&](std::size_t from, std::size_t, const ClusterMessage&) {
        return !model.is_member(from);
    };
    EXPECT_TRUE(force(1, {2}).value().is_formed);
}

TEST_F(Forcing, TheCommitmentToAnAttemptWhoseNodeHasLostPowerExpires) {
    launch_waiting(3);
    model.power_off(2);
    model.force(0, {2});
    model.run_for(1s);
    model.power_off(0);
    EXPECT_EQ(force(1, {0, 2}).error(), Errc::illegal_transition);
    model.run_for(15s);
    EXPECT_TRUE(force(1, {0, 2}).value().is_formed);
}

TEST_F(Forcing, TheSeedsJoinAClusterThatWasFormedOnAnotherNode) {
    launch_waiting(4);
    EXPECT_TRUE(force(3, {}).value().is_formed);
    EXPECT_TRUE(becomes_whole(1s));
}

// --- §5.3

struct SeedOrder : BootstrapRules {
    void launch_listing_the_others(std::size_t expected) {
        launch(1, expecting(expected, {1, 2}));
        launch(1, expecting(expected, {2, 0}));
        launch(1, expecting(expected, {1, 0}));
    }
};

TEST_F(SeedOrder, DoesNotMatterIfBootstrapExpectCoversAllSeeds) {
    launch_listing_the_others(3);
    EXPECT_TRUE(becomes_whole(3s));
}

TEST_F(SeedOrder, MattersWithALowerValue) {
    launch_listing_the_others(2);
    EXPECT_TRUE(stays_without_bootstrap());
    EXPECT_EQ(wait_of(0).cause, JoinWaitCause::NoBootstrap);
}

TEST_F(SeedOrder, TheFirstSeedStillCountsAFurtherNodeInPlaceOfASilentSeed) {
    launch(5, expecting(3, {0, 1, 2}));
    model.cut({2});
    model.run_for(20s);
    EXPECT_EQ(model.bootstraps, 1U);
    model.heal();
    EXPECT_TRUE(becomes_whole());
}

TEST_F(SeedOrder, AFurtherNodeDoesNotStandInForASeedThatAsksButDoesNotCommit) {
    launch(1, expecting(3, {1, 2}));
    launch(1, expecting(3, {2, 0}));
    launch(1, only_joining({0, 1}));
    launch(2, expecting(3, {0, 1}));
    EXPECT_TRUE(stays_without_bootstrap());
}

TEST_F(SeedOrder, ANodeThatIsNoSeedDoesNotBlockTheFirstSeed) {
    launch(3, expecting(3, {2, 1}));
    EXPECT_TRUE(becomes_whole(2s));
}

} // namespace
} // namespace muster::testing::bootstrap_model
