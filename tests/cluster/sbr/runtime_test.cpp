// SPDX-License-Identifier: Apache-2.0
#include <muster/cluster/sbr/runtime.hpp>

#include "../sbr_support.hpp"
#include <gtest/gtest.h>

namespace {

using namespace muster;
using test::at;
using test::hosts;
using test::member;
using test::node;
using test::nodes;
using test::Resolver;
using test::rows;
using test::settings_of;
using test::setup_of;
using test::sparing_nobody;
using S = MemberStatus;
using std::chrono::milliseconds;

Resolver three_nodes(SbrSettings settings, const std::string& self = "a") {
    Resolver resolver(self, std::move(settings));
    resolver.up(0, "abc");
    resolver.leader(0, "a");
    resolver.effects.clear();
    return resolver;
}

// --- what it knows of the cluster

std::string told(const SbrModel& model) {
    std::string text;
    for (const Member& m : model.all_members()) {
        text += *m.address().host + ":" + std::string(to_string(m.status()));
        text += model.is_unreachable(m.unique_address()) ? "! " : " ";
    }
    return text;
}

TEST(SbrRuntime, MembersThatArePublishedTogetherAreKnownAsWhenTheyComeOneByOne) {
    const Member foreign(node("x"), S::Up, {"dc-other"}, 1);
    const std::vector<ClusterEvent> events{MemberUp{member("d")},
                                           MemberJoined{member("b", S::Joining)},
                                           MemberUp{foreign},
                                           MemberUp{member("a")},
                                           MemberWeaklyUp{member("b", S::WeaklyUp)},
                                           UnreachableMember{member("d")},
                                           MemberJoined{member("c", S::Joining)},
                                           MemberUp{member("b")},
                                           MemberUp{member("e")},
                                           MemberDowned{member("e", S::Down)}};
    Effects effects;
    SbrRuntime together(node("a"), "default", SbrSettings{});
    together.on_events(events, at(0), effects);
    SbrRuntime one_by_one(node("a"), "default", SbrSettings{});
    for (const ClusterEvent& event : events) one_by_one.on_event(event, at(0), effects);
    EXPECT_EQ(told(together.model()), "a:Up b:Up c:Joining d:Up! e:Down! ");
    EXPECT_EQ(told(together.model()), told(one_by_one.model()));
}

TEST(SbrRuntime, ACopyDecidesByItself) {
    Effects effects;
    SbrRuntime original(node("a"), "default", settings_of("keep-majority", 1000));
    for (const char* const host : {"a", "b", "c"}) original.on_event(MemberUp{member(host)}, at(0), effects);
    original.on_event(LeaderChanged{{}, node("a")}, at(0), effects);

    SbrRuntime copy = original;
    copy.on_event(UnreachableMember{member("c")}, at(0), effects);
    EXPECT_TRUE(std::holds_alternative<sbr_action::None>(original.tick(at(7000), effects)));
    original = copy;
    EXPECT_TRUE(std::holds_alternative<sbr_action::DownUnreachable>(copy.tick(at(7000), effects)));
    EXPECT_TRUE(std::holds_alternative<sbr_action::DownUnreachable>(original.tick(at(7000), effects)));
}

TEST(SbrRuntime, CarriesADecisionOutOnceItHasTheLease) {
    SbrSettings settings = settings_of("lease-majority", 1000);
    settings.lease_implementation = "memory";
    Effects effects;
    SbrRuntime runtime(node("a"), "default", settings);
    for (const char* const host : {"a", "b", "c"}) runtime.on_event(MemberUp{member(host)}, at(0), effects);
    runtime.on_event(LeaderChanged{{}, node("a")}, at(0), effects);
    runtime.on_event(UnreachableMember{member("c")}, at(0), effects);
    runtime.tick(at(7000), effects);
    ASSERT_TRUE(runtime.is_waiting_for_lease());

    const std::uint64_t generation = std::get<effect::LeaseCheck>(effects.back()).generation;
    const SbrAction action = runtime.on_lease(generation, LeaseOutcome::Held, at(7001), effects);
    EXPECT_EQ(hosts(std::get<sbr_action::DownUnreachable>(action).nodes), "c");
    EXPECT_FALSE(runtime.is_waiting_for_lease());
}

// --- newcomers under lease-majority

/// The members abc, of which a leads. The members defg become Up at 60 s.
class NewcomersUnderALease : public ::testing::Test {
protected:
    NewcomersUnderALease() { resolver_.up(60'000, "defg"); }

    /// All members still get the gossip.
    void cut(std::int64_t ms, const std::string& one, const std::string& others) {
        Reachability table;
        for (const UniqueAddress& other : nodes(others))
            table = table.unreachable(node(one), other).unreachable(other, node(one));
        resolver_.unreachable(ms, one + others);
        resolver_.tell(ms, ReachabilityChanged{table});
        resolver_.tell(ms, SeenChanged{false, nodes("abcdefg")});
    }
    std::string downs_at(std::int64_t ms, LeaseOutcome lease = LeaseOutcome::Held) {
        resolver_.tick(ms);
        resolver_.lease(ms, resolver_.all<effect::LeaseCheck>().at(0).generation, lease);
        for (const auto& acquire : resolver_.all<effect::LeaseAcquire>())
            resolver_.lease(ms, acquire.generation, lease);
        return resolver_.take_downs();
    }

    Resolver resolver_ = three_nodes({.strategy = "lease-majority", .lease_implementation = "memory"});
};

TEST_F(NewcomersUnderALease, AreDownedForTheirBrokenLinksAlthoughTheyAreTheMajority) {
    cut(70'000, "c", "defg");
    EXPECT_EQ(downs_at(91'000), "defg");
}

TEST_F(NewcomersUnderALease, AreEstablishedAfterHalfOfStableAfter) {
    cut(70'001, "c", "defg");
    EXPECT_EQ(downs_at(91'000), "c");
}

TEST_F(NewcomersUnderALease, AreSparedIfTheMemberIsBlamedForItsOtherLinks) {
    cut(61'000, "c", "bdefg");
    EXPECT_EQ(downs_at(82'000), "c");
}

TEST_F(NewcomersUnderALease, AreSparedAlsoIfTheDegradedMemberIsTheOlderEndOfItsOtherLink) {
    cut(61'000, "b", "cdefg");
    EXPECT_EQ(downs_at(82'000), "b");
}

TEST_F(NewcomersUnderALease, AreSparedIfOnlyTheDegradedMemberWouldRemain) {
    resolver_.removed(60'500, "b");
    resolver_.removed(60'500, "c");
    cut(61'000, "a", "defg");
    EXPECT_EQ(downs_at(82'000), "a");
}

TEST_F(NewcomersUnderALease, AreNoNewerThanTheMemberThatHasJustFormedTheCluster) {
    resolver_ = Resolver("b", {.strategy = "lease-majority", .lease_implementation = "memory"});
    resolver_.up(0, "a");
    resolver_.up(100, "bcdefg");
    resolver_.leader(100, "b");
    cut(1000, "a", "def");
    EXPECT_EQ(downs_at(22'000), "a");
}

TEST_F(NewcomersUnderALease, AreDownedForALinkToAnExitingMember) {
    resolver_.tell(60'500, MemberExited{member("c", S::Exiting)});
    resolver_.unreachable(61'000, "d");
    resolver_.tell(61'000, ReachabilityChanged{rows({{"c", "d"}})});
    resolver_.tell(61'000, SeenChanged{false, nodes("abcdefg")});
    EXPECT_EQ(downs_at(82'000), "d");
}

TEST_F(NewcomersUnderALease, AreBlamedByTheInstabilityGuardToo) {
    cut(61'000, "c", "def");
    cut(80'000, "c", "defg");
    EXPECT_EQ(downs_at(97'000), "defg");
}

TEST_F(NewcomersUnderALease, SaveNoSideThatIsDeniedTheLease) {
    cut(61'000, "c", "defg");
    EXPECT_EQ(downs_at(82'000, LeaseOutcome::NotHeld), "bcdefga");
}

/// Asks for the lease only for broken links, and decides a clean partition by its majority.
class LeaseForBrokenLinksOnly : public DowningStrategy {
public:
    std::string_view name() const noexcept override { return "own"; }
    DowningVerdict decide(const SbrModel& model) const override {
        return model.has_indirectly_connected() ? LeaseMajorityStrategy{}.decide(model)
                                                : KeepMajorityStrategy{}.decide(model);
    }
};

TEST_F(NewcomersUnderALease, AreBlamedOnlyWithTheLeaseAlsoIfTheLostMembersNeedNone) {
    DeciderSetup setup = setup_of("a", {});
    setup.strategy = std::make_shared<LeaseForBrokenLinksOnly>();
    resolver_ = Resolver{LoneDecider{setup}};
    resolver_.up(0, "abch");
    resolver_.leader(0, "a");
    resolver_.up(60'000, "defg");
    resolver_.unreachable(61'000, "defgh");
    resolver_.tell(61'000,
                   ReachabilityChanged{rows({{"c", "d"}, {"c", "e"}, {"c", "f"}, {"c", "g"}, {"a", "h"}})});
    resolver_.tell(61'000, SeenChanged{false, nodes("abcdefg")});
    EXPECT_EQ(downs_at(82'000), "defgh");
}

// --- when

TEST(SbrRuntime, TheLeaderDownsTheUnreachableOnceStable) {
    Resolver r = three_nodes(settings_of("keep-majority", 2000));
    r.unreachable(0, "c");
    r.tick(2000);
    EXPECT_EQ(r.take_downs(), "");
    const SbrAction action = r.tick(2001);
    ASSERT_TRUE(std::holds_alternative<sbr_action::DownUnreachable>(action));
    EXPECT_EQ(hosts(std::get<sbr_action::DownUnreachable>(action).nodes), "c");
    EXPECT_EQ(r.take_downs(), "c");
}

TEST(SbrRuntime, SaysWhenItWillDecide) {
    Resolver r = three_nodes(settings_of("keep-majority", 20'000));
    EXPECT_EQ(r.runtime.decision_wait(at(0)), "");
    r.unreachable(1000, "c");
    EXPECT_EQ(r.runtime.decision_wait(at(6500)),
              "the resolver decides in 15 s, unless a change restarts stable-after");
    r.up(7000, "d");
    EXPECT_TRUE(r.runtime.decision_wait(at(7000)).starts_with("the resolver decides in 20 s"));
    EXPECT_TRUE(r.runtime.decision_wait(at(27'000)).starts_with("the resolver is due to decide"));
    Resolver follower = three_nodes(settings_of("keep-majority", 20'000), "b");
    follower.unreachable(0, "c");
    EXPECT_TRUE(follower.runtime.decision_wait(at(0)).starts_with("the leader's resolver decides in 20 s"));
}

TEST(SbrRuntime, NobodyButTheLeaderDecides) {
    Resolver r = three_nodes(settings_of("keep-majority"), "b");
    r.unreachable(0, "c");
    EXPECT_TRUE(std::holds_alternative<sbr_action::None>(r.tick(10)));
    EXPECT_EQ(r.take_downs(), "");
}

TEST(SbrRuntime, ALeaderThatWasNeverUpIsNotResponsible) {
    Resolver r("a", settings_of("keep-majority"));
    r.tell(0, MemberJoined{member("a", S::Joining)});
    r.up(0, "bc");
    r.leader(0, "a");
    r.unreachable(0, "c");
    r.tick(10);
    EXPECT_EQ(r.take_downs(), "");
    r.tell(11, MemberWeaklyUp{member("a", S::WeaklyUp)});
    r.tick(12);
    EXPECT_NE(r.take_downs(), "");
}

TEST(SbrRuntime, ChangesOfReachabilityAndUpAndExitedMembersRestartTheStableTime) {
    for (const ClusterEvent& event :
         {ClusterEvent(MemberUp{member("d")}), ClusterEvent(MemberExited{member("b", S::Exiting)}),
          ClusterEvent(UnreachableMember{member("b")}), ClusterEvent(ReachableMember{member("b")}),
          ClusterEvent(MemberDowned{member("b", S::Down)})}) {
        Resolver r = three_nodes(settings_of("keep-majority", 2000));
        r.unreachable(0, "c");
        r.tell(1500, event);
        r.tick(3000);
        EXPECT_EQ(r.take_downs(), "") << name_of(event);
        r.tick(3501);
        EXPECT_NE(r.take_downs(), "") << name_of(event);
    }
}

TEST(SbrRuntime, JoiningLeavingRemovedSeenAndLeaderChangesDoNotRestartIt) {
    for (const ClusterEvent& event :
         {ClusterEvent(MemberJoined{member("d", S::Joining)}),
          ClusterEvent(MemberWeaklyUp{member("d", S::WeaklyUp)}),
          ClusterEvent(MemberLeft{member("b", S::Leaving)}),
          ClusterEvent(MemberRemoved{member("d"), S::Down}), ClusterEvent(SeenChanged{false, nodes("ab")}),
          ClusterEvent(LeaderChanged{{}, node("a")}),
          ClusterEvent(MemberPreparingForShutdown{member("b", S::PreparingForShutdown)})}) {
        Resolver r = three_nodes(settings_of("keep-majority", 2000));
        r.unreachable(0, "c");
        r.tell(1500, event);
        r.tick(2001);
        EXPECT_NE(r.take_downs(), "") << name_of(event);
    }
}

/// Of five nodes c is unreachable, which only a and b have heard.
Resolver nothing_heard_of_d_and_e() {
    DeciderSetup setup = setup_of("a", settings_of("keep-majority", 1000));
    setup.detection_max = milliseconds{6000};
    Resolver r{LoneDecider{setup}};
    r.up(0, "abcde");
    r.leader(0, "a");
    r.unreachable(0, "c");
    r.tell(0, SeenChanged{false, nodes("ab")});
    return r;
}

TEST(SbrRuntime, WhoHasNotSeenTheGossipMayBeOnTheOtherSideAndIsWaitedFor) {
    Resolver r = nothing_heard_of_d_and_e();
    r.tick(2000);
    EXPECT_EQ(r.take_downs(), "");
    r.unreachable(2100, "de");
    r.tick(3200);
    EXPECT_EQ(r.take_downs(), "ba") << "three are gone, not one";
}

TEST(SbrRuntime, WhoHasNotSeenTheGossipIsNotWaitedForForEver) {
    Resolver r = nothing_heard_of_d_and_e();
    r.tick(7000);
    EXPECT_EQ(r.take_downs(), "");
    r.tick(7001);
    EXPECT_EQ(r.take_downs(), "c");
    r.tell(8000, SeenChanged{false, nodes("abde")});
    r.unreachable(8000, "e");
    r.tick(9001);
    EXPECT_NE(r.take_downs(), "") << "all who are reachable have seen it";
}

TEST(SbrRuntime, AJoiningMemberIsWaitedForAsWell) {
    Resolver r("a", settings_of("keep-majority", 1000));
    r.up(0, "abc");
    r.leader(0, "a");
    r.tell(0, MemberJoined{member("d", S::Joining)});
    r.unreachable(0, "c");
    r.tell(0, SeenChanged{false, nodes("ab")});
    r.tick(2000);
    EXPECT_EQ(r.take_downs(), "") << "c may have made d Up, which may be on its side";
    r.tell(2000, SeenChanged{false, nodes("abd")});
    r.tick(2001);
    EXPECT_EQ(r.take_downs(), "c");
}

TEST(SbrRuntime, SelfIsNeverUnreachableInItsOwnEyes) {
    Resolver r = three_nodes(settings_of("keep-majority"));
    r.unreachable(0, "a");
    r.tell(0, MemberDowned{member("a", S::Down)});
    EXPECT_TRUE(r.runtime.view().model().unreachable().empty());
}

TEST(SbrRuntime, OtherDataCentersDoNotMatter) {
    Resolver r = three_nodes(settings_of("keep-majority"));
    const Member foreign(node("x"), S::Up, {"dc-other"}, 1);
    r.tell(0, MemberUp{foreign});
    r.tell(0, UnreachableMember{foreign});
    r.tell(0, UnreachableDataCenter{"other"});
    r.tick(10);
    EXPECT_EQ(r.take_downs(), "");
}

TEST(SbrRuntime, SelfIsDownedLast) {
    Resolver r = three_nodes(settings_of("down-all"));
    r.unreachable(0, "c");
    const SbrAction action = r.tick(10);
    EXPECT_EQ(r.take_downs(), "bca");
    EXPECT_EQ(hosts(std::get<sbr_action::DownAll>(action).nodes), "bca");
}

TEST(SbrRuntime, TheLosingSideGoesAsAWhole) {
    Resolver r("a", settings_of("keep-majority"));
    r.up(0, "abcde");
    r.leader(0, "a");
    r.unreachable(0, "cde");
    const SbrAction action = r.tick(10);
    EXPECT_EQ(hosts(std::get<sbr_action::DownSelf>(action).nodes), "ba");
}

TEST(SbrRuntime, OneDecisionIsOneDownOfAllItsNodesSelfLast) {
    Resolver r("a", settings_of("keep-majority"));
    r.up(0, "abcde");
    r.leader(0, "a");
    r.unreachable(0, "cde");
    r.effects.clear();
    r.tick(10);
    const auto downs = r.all<effect::Down>();
    ASSERT_EQ(downs.size(), 1U);
    EXPECT_EQ(hosts(downs[0].nodes), "ba");
}

TEST(SbrRuntime, ADecisionIsRecordedBeforeItIsCarriedOut) {
    Resolver r = three_nodes(settings_of("keep-majority"));
    r.unreachable(0, "c");
    r.effects.clear();
    r.tick(10);
    const auto index_of = [&](auto is) {
        return std::find_if(r.effects.begin(), r.effects.end(), is) - r.effects.begin();
    };
    EXPECT_LT(index_of([](const Effect& e) { return std::holds_alternative<effect::Record>(e); }),
              index_of([](const Effect& e) { return std::holds_alternative<effect::Down>(e); }));
    EXPECT_TRUE(r.logged(sbr_code::decision));
}

TEST(SbrRuntime, WithoutRemovalTheDecisionIsRepeatedAfterAnotherStableTime) {
    Resolver r = three_nodes(settings_of("keep-majority", 1000));
    r.unreachable(0, "c");
    r.tick(1001);
    EXPECT_EQ(r.take_downs(), "c");
    r.tick(1500);
    EXPECT_EQ(r.take_downs(), "");
    r.tick(2002);
    EXPECT_EQ(r.take_downs(), "c");
}

TEST(SbrRuntime, ADownMemberIsNeitherDownedAgainNorRecorded) {
    Resolver r = three_nodes(settings_of("keep-majority"));
    r.tell(0, MemberDowned{member("c", S::Down)});
    r.effects.clear();
    r.tick(10);
    EXPECT_TRUE(r.all<effect::Record>().empty());
    EXPECT_EQ(r.take_downs(), "");
}

TEST(SbrRuntime, AStaticQuorumWithTooManyMembersIsWarnedOfWhenTheyComeUp) {
    SbrSettings settings = settings_of("static-quorum");
    settings.quorum_size = 2;
    Resolver r("a", settings);
    r.up(0, "abc");
    EXPECT_FALSE(r.logged(sbr_code::strategy_warning));
    r.up(0, "d");
    EXPECT_TRUE(r.logged(sbr_code::strategy_warning));
}

TEST(SbrRuntime, DryRunRecordsAndDownsNobody) {
    SbrSettings settings = settings_of("keep-majority");
    settings.dry_run = true;
    Resolver r = three_nodes(settings);
    r.unreachable(0, "c");
    EXPECT_TRUE(std::holds_alternative<sbr_action::None>(r.tick(10)));
    const auto records = r.all<effect::Record>();
    ASSERT_EQ(records.size(), 1U);
    EXPECT_TRUE(records[0].decision->dry_run);
    EXPECT_EQ(hosts(records[0].decision->down), "c");
    EXPECT_EQ(r.take_downs(), "");
}

TEST(SbrRuntime, ADryRunDoesNotTakeAnUnexecutedDecisionForInstability) {
    SbrSettings settings = settings_of("keep-majority", 2000);
    settings.down_all_when_unstable = SbrSettings::Unstable::on();
    settings.dry_run = true;
    Resolver r = three_nodes(settings);
    r.leader(0, "b"); // b decides; c stays unreachable because this is a dry run
    r.unreachable(0, "c");
    for (std::int64_t t = 500; t <= 20'000; t += 500) r.tick(t);
    EXPECT_TRUE(r.all<effect::Record>().empty());
    // Real instability is recorded all the same.
    for (std::int64_t t = 20'500; t <= 30'000; t += 500) {
        t % 1000 == 0 ? r.reachable(t, "c") : r.unreachable(t, "c");
        if (t % 1000 == 0) r.unreachable(t, "b");
        r.tick(t + 10);
    }
    ASSERT_FALSE(r.all<effect::Record>().empty());
    EXPECT_EQ(r.all<effect::Record>().front().decision->trigger, SbrTrigger::Unstable);
    EXPECT_EQ(r.take_downs(), "");
}

TEST(SbrRuntime, DryRunAsksForNoLease) {
    SbrSettings settings = settings_of("lease-majority");
    settings.lease_implementation = "memory";
    settings.dry_run = true;
    Resolver r = three_nodes(settings);
    r.unreachable(0, "c");
    r.tick(10);
    EXPECT_TRUE(r.all<effect::LeaseCheck>().empty());
    EXPECT_EQ(r.all<effect::Record>().size(), 1U);
}

TEST(SbrRuntime, ExplainsWhatItWouldDoNow) {
    Resolver r = three_nodes(settings_of("keep-majority", 20'000));
    EXPECT_EQ(r.runtime.explain(at(0)).verdict.decision, DowningDecision::Stay);
    r.unreachable(1000, "c");
    const SbrDecisionRecord record = r.runtime.explain(at(3000));
    EXPECT_EQ(record.verdict.decision, DowningDecision::DownUnreachable);
    EXPECT_EQ(record.trigger, SbrTrigger::Asked);
    EXPECT_EQ(record.since_last_change, Duration(milliseconds{2000}));
    EXPECT_EQ(r.take_downs(), "");
}

TEST(SbrRuntime, StopsWhenSelfIsRemoved) {
    Resolver r = three_nodes(settings_of("keep-majority"));
    r.unreachable(0, "c");
    r.removed(5, "a");
    EXPECT_TRUE(r.runtime.view().is_stopped());
    r.tick(10);
    EXPECT_EQ(r.take_downs(), "");
}

// --- instability (protocol.md §15.5)

SbrSettings unstable_settings(std::int64_t stable_after_ms, std::int64_t limit_ms) {
    SbrSettings settings = settings_of("keep-majority", stable_after_ms);
    settings.down_all_when_unstable = SbrSettings::Unstable::after(milliseconds{limit_ms});
    return settings;
}

TEST(DownAllWhenUnstable, CountsFromTheFirstChangeAndActsOnEveryNode) {
    Resolver r = three_nodes(unstable_settings(2000, 1000), "b");
    r.unreachable(0, "ac");
    for (std::int64_t ms = 500; ms <= 2500; ms += 500) {
        r.reachable(ms, "c");
        r.unreachable(ms, "c");
    }
    r.tick(3000);
    EXPECT_EQ(r.take_downs(), "");
    EXPECT_TRUE(std::holds_alternative<sbr_action::DownAll>(r.tick(3001)));
    EXPECT_TRUE(r.logged(sbr_code::unstable));
    EXPECT_EQ(r.take_downs(), "acb");
}

TEST(DownAllWhenUnstable, DoesNotCountTheTimeInWhichAJoinerGivesNoVerdict) {
    SbrSettings settings = unstable_settings(2000, 1000);
    Resolver r = three_nodes(settings, "b");
    r.unreachable(0, "ac");
    r.runtime.tick_without_verdict(at(10'000));
    r.reachable(10'500, "a");
    EXPECT_EQ(r.runtime.explain(at(11'000)).since_first_change, milliseconds{500});
}

TEST(DownAllWhenUnstable, StartsAnewWhenEverythingHealed) {
    Resolver r = three_nodes(unstable_settings(2000, 1000), "b");
    r.unreachable(0, "c");
    r.reachable(2000, "c");
    r.unreachable(2500, "c");
    r.tick(3500);
    EXPECT_EQ(r.take_downs(), "");
    r.tick(5501);
    EXPECT_EQ(r.take_downs(), "acb");
}

TEST(DownAllWhenUnstable, StartsAnewWhenAllUnreachableAreDownedOrRemoved) {
    for (const bool removed : {true, false}) {
        Resolver r = three_nodes(unstable_settings(2000, 1000), "b");
        r.unreachable(0, "c");
        if (removed)
            r.removed(1000, "c");
        else
            r.tell(1000, MemberDowned{member("c", S::Down)});
        r.tick(4000);
        EXPECT_EQ(r.take_downs(), "") << removed;
    }
}

TEST(DownAllWhenUnstable, StartsAnewAfterADecision) {
    Resolver r = three_nodes(unstable_settings(2000, 1000));
    r.unreachable(0, "c");
    r.tick(2001);
    EXPECT_EQ(r.take_downs(), "c");
    r.tick(3500);
    EXPECT_EQ(r.take_downs(), "");
}

TEST(DownAllWhenUnstable, OffNeverActs) {
    Resolver r = three_nodes(settings_of("keep-majority", 2000), "b");
    r.unreachable(0, "c");
    r.tick(1'000'000);
    EXPECT_EQ(r.take_downs(), "");
}

// --- quarantined by a remote node (protocol.md §15.6)

// --- a node that has not listened

TEST(OversleptResolver, ListensBeforeItDecides) {
    Resolver r("a", settings_of("keep-majority", 20'000));
    r.up(0, "abc");
    r.leader(0, "a");
    r.unreachable(1000, "c");
    r.runtime.overslept(at(25'000));
    r.tick(25'000);
    r.tick(27'900);
    EXPECT_EQ(r.take_downs(), "") << "c may have come back meanwhile";
    r.tick(28'000);
    EXPECT_EQ(r.take_downs(), "c");
}

TEST(OversleptResolver, DecidesAllTheSameWhenItIsAlwaysLate) {
    Resolver r("a", settings_of("keep-majority", 20'000));
    r.up(0, "abcde");
    r.leader(0, "a");
    r.unreachable(1000, "c");
    std::int64_t ms = 22'000;
    for (unsigned i = 0; i < StableView::oversleeps_excused; ++i, ms += 2000) {
        r.runtime.overslept(at(ms));
        r.tick(ms);
    }
    EXPECT_EQ(r.take_downs(), "");
    r.runtime.overslept(at(ms));
    r.tick(ms);
    EXPECT_EQ(r.take_downs(), "") << "the last excuse is younger than that";
    r.runtime.overslept(at(ms + 1000));
    r.tick(ms + 1000);
    EXPECT_EQ(r.take_downs(), "c");
    r.removed(ms + 1100, "c");
    r.tick(ms + 2000);
    r.unreachable(ms + 3000, "d");
    r.runtime.overslept(at(ms + 30'000));
    r.tick(ms + 30'000);
    EXPECT_EQ(r.take_downs(), "") << "everybody was reachable, so it has excuses again";
}

/// All flicker: whoever is unreachable comes back after half a second, and then it is somebody else.
void flicker_in_turn(Resolver& r, std::int64_t until_ms) {
    const std::string all = "bcde";
    r.unreachable(0, "b");
    for (std::int64_t ms = 500; ms <= until_ms; ms += 500) {
        const auto i = static_cast<std::size_t>(ms / 500);
        r.unreachable(ms, all.substr(i % 4, 1));
        r.reachable(ms, all.substr((i - 1) % 4, 1));
        r.tick(ms);
    }
}

TEST(OversleptResolver, TakesItsOwnLatenessForNoInstability) {
    Resolver on_time("a", unstable_settings(2000, 1000));
    on_time.up(0, "abcde");
    flicker_in_turn(on_time, 3500);
    EXPECT_EQ(on_time.take_downs(), "bcdea");

    Resolver late("a", unstable_settings(2000, 1000));
    late.up(0, "abcde");
    late.runtime.overslept(at(2500));
    flicker_in_turn(late, 3500);
    EXPECT_EQ(late.take_downs(), "");
}

TEST(OversleptResolver, EndsWithTheOthersWhenSomebodyStaysAway) {
    Resolver r("a", unstable_settings(2000, 1000));
    r.up(0, "abcdef");
    r.unreachable(0, "f"); // its side may have downed this one
    r.runtime.overslept(at(2500));
    flicker_in_turn(r, 3500);
    EXPECT_EQ(r.take_downs(), "bcdefa");
}

TEST(QuarantinedByRemote, ThisNodeGoesAtOnceIfTheRemoteIsAMember) {
    Resolver r = three_nodes(settings_of("keep-majority", 20'000), "b");
    const SbrAction action = r.runtime.quarantined_by_remote(node("c"), at(1), r.effects);
    EXPECT_TRUE(std::holds_alternative<sbr_action::DownSelf>(action));
    const auto records = r.all<effect::Record>();
    ASSERT_EQ(records.size(), 1U);
    EXPECT_EQ(records[0].decision->quarantined_by, node("c"));
    EXPECT_EQ(r.take_downs(), "b");
}

TEST(QuarantinedByRemote, ANodeThatIsDownDecidesAndLogsNoMore) {
    Resolver r = three_nodes(settings_of("keep-majority"), "b");
    r.runtime.quarantined_by_remote(node("c"), at(1), r.effects);
    ASSERT_EQ(r.take_downs(), "b");
    r.tell(1, MemberDowned{member("b", S::Down)});
    Effects later;
    r.runtime.quarantined_by_remote(node("a"), at(2), later);
    EXPECT_TRUE(later.empty());
}

TEST(QuarantinedByRemote, AnotherIncarnationOrAStrangerIsIgnored) {
    Resolver r = three_nodes(settings_of("keep-majority"), "b");
    r.runtime.quarantined_by_remote(node("c", 2), at(1), r.effects);
    r.runtime.quarantined_by_remote(node("x"), at(1), r.effects);
    EXPECT_EQ(r.take_downs(), "");
}

TEST(QuarantinedByRemote, AMemberOfAnotherDataCenterCounts) {
    Resolver r = three_nodes(settings_of("keep-majority"), "b");
    const Member foreign(node("x"), S::Up, {"dc-other"}, 1);
    r.tell(0, MemberUp{foreign});
    r.runtime.quarantined_by_remote(node("x"), at(1), r.effects);
    EXPECT_EQ(r.take_downs(), "b");
    r.tell(0, MemberRemoved{foreign, S::Down});
    r.runtime.quarantined_by_remote(node("x"), at(2), r.effects);
    EXPECT_EQ(r.take_downs(), "");
}

TEST(QuarantinedByRemote, AnExitingNodeDoesNotDownItself) {
    Resolver r = three_nodes(settings_of("keep-majority"), "b");
    r.tell(0, MemberExited{member("b", S::Exiting)});
    r.runtime.quarantined_by_remote(node("c"), at(1), r.effects);
    EXPECT_EQ(r.take_downs(), "");
}

// --- the lease

SbrSettings lease_settings() {
    SbrSettings settings = settings_of("lease-majority");
    settings.lease_implementation = "memory";
    settings.acquire_lease_delay_for_minority = milliseconds{2000};
    settings.release_after = milliseconds{10'000};
    settings.lease_operation_timeout = milliseconds{5000};
    return settings;
}

template <class E>
std::uint64_t only_generation(const Resolver& r) {
    const auto found = r.all<E>();
    EXPECT_EQ(found.size(), 1U);
    return found.empty() ? 0 : found.back().generation;
}

/// Brings node a, one of three, to the point where it asks for the lease because c is unreachable.
std::uint64_t ask_for_lease(Resolver& r) {
    r.unreachable(0, "c");
    r.effects.clear();
    r.tick(10);
    const auto check = only_generation<effect::LeaseCheck>(r);
    r.effects.clear();
    r.lease(11, check, LeaseOutcome::NotHeld);
    const auto acquire = only_generation<effect::LeaseAcquire>(r);
    r.effects.clear();
    return acquire;
}

TEST(LeaseRuntime, ActsWhenTheLeaseIsAcquired) {
    Resolver r = three_nodes(lease_settings());
    const auto acquire = ask_for_lease(r);
    EXPECT_TRUE(r.runtime.lease().is_waiting());
    EXPECT_TRUE(
        std::holds_alternative<sbr_action::DownUnreachable>(r.lease(12, acquire, LeaseOutcome::Held)));
    EXPECT_EQ(r.all<effect::Record>().at(0).decision->trigger, SbrTrigger::LeaseAcquired);
    EXPECT_EQ(r.take_downs(), "c");
    EXPECT_FALSE(r.runtime.lease().is_waiting());
}

TEST(LeaseRuntime, ActsAtOnceWhenTheLeaseIsHeldAlready) {
    Resolver r = three_nodes(lease_settings());
    r.unreachable(0, "c");
    r.tick(10);
    r.lease(11, only_generation<effect::LeaseCheck>(r), LeaseOutcome::Held);
    EXPECT_TRUE(r.all<effect::LeaseAcquire>().empty());
    EXPECT_EQ(r.take_downs(), "c");
}

TEST(LeaseRuntime, ADeniedOrFailedLeaseReversesTheDecision) {
    for (const LeaseOutcome outcome : {LeaseOutcome::NotHeld, LeaseOutcome::Failed}) {
        Resolver r = three_nodes(lease_settings());
        const auto acquire = ask_for_lease(r);
        const SbrAction action = r.lease(12, acquire, outcome);
        EXPECT_TRUE(std::holds_alternative<sbr_action::DownSelf>(action));
        EXPECT_EQ(r.take_downs(), "ba");
    }
}

TEST(LeaseRuntime, StaleGenerationsAreIgnored) {
    Resolver r = three_nodes(lease_settings());
    const auto acquire = ask_for_lease(r);
    r.lease(12, acquire - 1, LeaseOutcome::Held);
    r.lease(12, acquire + 1, LeaseOutcome::Held);
    r.lease(12, 0, LeaseOutcome::Held);
    EXPECT_EQ(r.take_downs(), "");
    r.lease(13, acquire, LeaseOutcome::Held);
    EXPECT_EQ(r.take_downs(), "c");
    r.lease(14, acquire, LeaseOutcome::NotHeld);
    EXPECT_EQ(r.take_downs(), "");
}

TEST(LeaseRuntime, TheMinorityWaitsBeforeItAsks) {
    Resolver r = three_nodes(lease_settings());
    r.unreachable(0, "bc");
    r.effects.clear();
    r.tick(10);
    r.lease(10, only_generation<effect::LeaseCheck>(r), LeaseOutcome::NotHeld);
    EXPECT_TRUE(r.all<effect::LeaseAcquire>().empty());
    const auto timers = r.all<effect::SetTimer>();
    ASSERT_EQ(timers.size(), 1U);
    EXPECT_EQ(timers[0].key.timer, CoreTimer::LeaseDelay);
    EXPECT_EQ(timers[0].delay, Duration(milliseconds{2000}));
    r.tick(1010);
    EXPECT_TRUE(r.all<effect::LeaseAcquire>().empty());
    r.runtime.on_timer({CoreTimer::LeaseDelay, timers[0].key.number + 1}, at(2010), r.effects);
    EXPECT_TRUE(r.all<effect::LeaseAcquire>().empty());
    r.runtime.on_timer(timers[0].key, at(2010), r.effects);
    const auto acquire = only_generation<effect::LeaseAcquire>(r);
    r.lease(2011, acquire, LeaseOutcome::Held);
    EXPECT_EQ(r.take_downs(), "bc");
}

TEST(LeaseRuntime, EventsAreKeptWhileWaitingAndTicksDecideNothing) {
    Resolver r = three_nodes(lease_settings());
    const auto acquire = ask_for_lease(r);
    r.unreachable(12, "b");
    r.tick(13);
    EXPECT_EQ(r.take_downs(), "");
    EXPECT_EQ(hosts(r.runtime.view().model().unreachable()), "c");
    r.lease(14, acquire, LeaseOutcome::Held);
    // The decision was about c alone, since b became unreachable only afterwards.
    EXPECT_EQ(r.take_downs(), "c");
    EXPECT_EQ(hosts(r.runtime.view().model().unreachable()), "bc");
}

TEST(LeaseRuntime, AQuarantineWhileWaitingIsObeyedAfterwards) {
    Resolver r = three_nodes(lease_settings());
    const auto acquire = ask_for_lease(r);
    r.runtime.quarantined_by_remote(node("b"), at(12), r.effects);
    EXPECT_EQ(r.take_downs(), "");
    EXPECT_TRUE(std::holds_alternative<sbr_action::DownSelf>(r.lease(13, acquire, LeaseOutcome::Held)));
    EXPECT_EQ(r.take_downs(), "ca");
}

TEST(LeaseRuntime, ABackendThatNeverAnswersCountsAsDenied) {
    Resolver r = three_nodes(lease_settings());
    const auto acquire = ask_for_lease(r);
    r.tick(5011);
    EXPECT_EQ(r.take_downs(), "");
    EXPECT_TRUE(std::holds_alternative<sbr_action::DownSelf>(r.tick(5012)));
    EXPECT_EQ(r.take_downs(), "ba");
    r.lease(5013, acquire, LeaseOutcome::Held);
    EXPECT_EQ(r.take_downs(), "");
}

TEST(LeaseRuntime, ANodeThatStoodStillHearsTheAnswerThatCameMeanwhile) {
    Resolver r = three_nodes(lease_settings());
    const auto acquire = ask_for_lease(r);
    r.runtime.overslept(at(9000));
    r.tick(9000);
    r.lease(9001, acquire, LeaseOutcome::Held);
    EXPECT_EQ(r.take_downs(), "c");
}

TEST(LeaseRuntime, IsLeftToAnotherMemberOfThisSideThatHasIt) {
    Resolver r = three_nodes(lease_settings());
    LeaseAnswer answer(LeaseOutcome::NotHeld);
    answer.watch = LeaseAnswer::Watch{lease_owner(node("b").address().host_port()), milliseconds{10},
                                      milliseconds{30'000}, milliseconds{1}};
    EXPECT_TRUE(std::holds_alternative<sbr_action::None>(r.lease(12, ask_for_lease(r), answer)));
    EXPECT_FALSE(r.runtime.lease().is_waiting());
    EXPECT_EQ(r.take_downs(), "");
    r.unreachable(20, "b");
    r.tick(30);
    r.lease(31, only_generation<effect::LeaseCheck>(r), LeaseOutcome::NotHeld);
    const auto timers = r.all<effect::SetTimer>();
    ASSERT_EQ(timers.size(), 1U) << "the minority waits";
    r.effects.clear();
    r.runtime.on_timer(timers[0].key, at(2031), r.effects);
    r.lease(2032, only_generation<effect::LeaseAcquire>(r), answer);
    EXPECT_EQ(r.take_downs(), "a") << "b is on another side now, and has it there";
}

TEST(LeaseRuntime, WhoHasItDecidesThoughAnotherLeads) {
    Resolver r("b", lease_settings());
    r.up(0, "bcde");
    r.leader(0, "b");
    r.lease(12, ask_for_lease(r), LeaseOutcome::Held);
    r.removed(20, "c");
    r.up(30, "a");
    r.leader(30, "a");
    r.effects.clear();
    r.unreachable(100, "e");
    r.tick(110);
    r.lease(111, only_generation<effect::LeaseCheck>(r), LeaseOutcome::Held);
    EXPECT_EQ(r.take_downs(), "e");
}

LeaseAnswer watching(std::int64_t unchanged_ms, std::int64_t time_to_live_ms = 30'000,
                     std::int64_t retry_ms = 2000) {
    LeaseAnswer answer(LeaseOutcome::Watching);
    answer.watch = LeaseAnswer::Watch{"x:1", milliseconds{unchanged_ms}, milliseconds{time_to_live_ms},
                                      milliseconds{retry_ms}};
    return answer;
}

/// Lets the time pass that the runtime waits before it asks for the lease again.
std::uint64_t ask_again(Resolver& r, std::int64_t ms) {
    const auto timers = r.all<effect::SetTimer>();
    EXPECT_EQ(timers.size(), 1U);
    r.effects.clear();
    r.runtime.on_timer(timers.at(0).key, at(ms), r.effects);
    const auto acquire = only_generation<effect::LeaseAcquire>(r);
    r.effects.clear();
    return acquire;
}

TEST(LeaseRuntime, AGrantThatNobodyKnowsToBeAliveIsAskedAboutUntilItEnds) {
    Resolver r = three_nodes(lease_settings());
    auto acquire = ask_for_lease(r);
    for (std::int64_t ms = 100; ms < 20'000; ms += 2000) {
        r.lease(ms, acquire, watching(10'000 + ms - 100));
        EXPECT_TRUE(r.runtime.lease().is_waiting());
        EXPECT_EQ(r.all<effect::SetTimer>().at(0).delay, Duration(milliseconds{2000}));
        EXPECT_TRUE(std::holds_alternative<sbr_action::None>(r.tick(ms + 1000)))
            << "longer than one operation may take";
        acquire = ask_again(r, ms + 2000);
    }
    r.lease(20'200, acquire, LeaseOutcome::Held);
    EXPECT_EQ(r.all<effect::Record>().at(0).decision->trigger, SbrTrigger::LeaseAcquired);
    EXPECT_EQ(r.take_downs(), "c");
}

TEST(LeaseRuntime, ASideThatSeesTheOwnerAliveGoesAtOnceAndNamesIt) {
    Resolver r = three_nodes(lease_settings());
    r.lease(100, ask_for_lease(r), watching(0));
    const auto acquire = ask_again(r, 2100);
    LeaseAnswer denied(LeaseOutcome::NotHeld);
    denied.watch = LeaseAnswer::Watch{"x:1", milliseconds{10}, milliseconds{30'000}, milliseconds{1}};
    EXPECT_TRUE(std::holds_alternative<sbr_action::DownSelf>(r.lease(2200, acquire, denied)));
    EXPECT_NE(r.all<effect::Record>().at(0).decision->lease.find("x:1 holds"), std::string::npos);
    EXPECT_EQ(r.take_downs(), "ba");
}

TEST(LeaseRuntime, WatchingEndsOneOperationAfterTheGrantWouldHave) {
    Resolver r = three_nodes(lease_settings());
    r.lease(100, ask_for_lease(r), watching(10'000));
    // The grant lasts 20 s more, and one operation may take 5 s.
    const auto acquire = ask_again(r, 25'099);
    r.lease(25'099, acquire, watching(10'000));
    EXPECT_EQ(r.all<effect::SetTimer>().at(0).delay, Duration(milliseconds{1})) << "no later than the end";
    EXPECT_TRUE(std::holds_alternative<sbr_action::None>(r.tick(25'100)));
    EXPECT_TRUE(std::holds_alternative<sbr_action::DownSelf>(r.tick(25'101)));
    EXPECT_EQ(r.take_downs(), "ba");
}

TEST(LeaseRuntime, ABackendThatWatchesForEverIsDenied) {
    Resolver r = three_nodes(lease_settings());
    r.lease(100, ask_for_lease(r), watching(10'000));
    const auto acquire = ask_again(r, 25'100);
    EXPECT_TRUE(std::holds_alternative<sbr_action::DownSelf>(r.lease(25'100, acquire, watching(10'000))));
}

TEST(LeaseRuntime, WhileItWatchesOneOperationStillHasItsOwnTimeOut) {
    Resolver r = three_nodes(lease_settings());
    r.lease(100, ask_for_lease(r), watching(0));
    ask_again(r, 2100); // and no answer
    EXPECT_TRUE(std::holds_alternative<sbr_action::None>(r.tick(7100)));
    EXPECT_TRUE(std::holds_alternative<sbr_action::DownSelf>(r.tick(7101)));
    EXPECT_NE(r.all<effect::Record>().at(0).decision->lease.find("did not answer"), std::string::npos);
}

TEST(LeaseRuntime, SaysWhoseGrantItWatchesAndForHowLong) {
    Resolver r = three_nodes(lease_settings());
    EXPECT_EQ(r.runtime.lease().describe_wait(at(0).monotonic), "");
    r.lease(100, ask_for_lease(r), watching(10'000));
    EXPECT_EQ(r.runtime.lease().describe_wait(at(5100).monotonic),
              "the resolver waits for its lease: x:1 holds it, and no "
              "renewal was seen for 15 s of the 30 s after which it expires");
}

TEST(LeaseRuntime, ARemovedNodeAsksNoMoreAboutAGrantThatItWatched) {
    Resolver r = three_nodes(lease_settings());
    r.lease(100, ask_for_lease(r), watching(0));
    const auto timer = r.all<effect::SetTimer>().at(0).key;
    r.effects.clear();
    r.removed(200, "a");
    ASSERT_EQ(r.all<effect::CancelTimer>().size(), 1U);
    r.effects.clear();
    r.runtime.on_timer(timer, at(2100), r.effects);
    EXPECT_TRUE(r.effects.empty());
}

TEST(LeaseRuntime, TheBackendsReasonIsInLogAndRecord) {
    const LeaseAnswer failed = LeaseAnswer::failed(Error{Errc::io, "lease file /x", "mend it", {}});
    Resolver r = three_nodes(lease_settings());
    r.unreachable(0, "c");
    r.tick(10);
    const auto check = only_generation<effect::LeaseCheck>(r);
    r.effects.clear();
    r.lease(11, check, failed);
    ASSERT_FALSE(r.all<effect::Log>().empty());
    EXPECT_EQ(r.all<effect::Log>()[0].level, LogLevel::Warning);
    const auto acquire = only_generation<effect::LeaseAcquire>(r);
    r.effects.clear();
    r.lease(12, acquire, failed);
    EXPECT_EQ(r.all<effect::Record>().at(0).decision->lease, failed.error->message());
}

TEST(LeaseRuntime, NobodyCallsTheSideUnstableWhileItsLeaderWatchesAGrant) {
    SbrSettings settings = lease_settings();
    settings.stable_after = milliseconds{20'000};
    settings.down_all_when_unstable = SbrSettings::Unstable::on();
    Resolver follower = sparing_nobody("b", settings);
    follower.up(0, "abcd");
    follower.leader(0, "a");
    follower.unreachable(0, "c");
    for (std::int64_t ms = 1000; ms < 160'000; ms += 1000) follower.tick(ms);
    follower.unreachable(160'000, "d"); // a change after a long quiet time
    follower.reachable(160'500, "d");
    for (std::int64_t ms = 161'000; ms < 200'000; ms += 1000) follower.tick(ms);
    EXPECT_EQ(follower.take_downs(), "");
    // Changes that go on still count as instability.
    for (std::int64_t ms = 200'000; ms < 260'000; ms += 5000) {
        follower.unreachable(ms, "d");
        follower.reachable(ms + 1, "d");
        follower.tick(ms + 1000);
    }
    EXPECT_NE(follower.take_downs(), "");
}

TEST(LeaseRuntime, IsReleasedSomeTimeAfterTheDownedAreRemoved) {
    Resolver r = three_nodes(lease_settings());
    r.lease(12, ask_for_lease(r), LeaseOutcome::Held);
    r.effects.clear();
    r.tick(60'000);
    EXPECT_TRUE(r.all<effect::LeaseRelease>().empty()) << "c is still a member";
    r.lease(60'001, only_generation<effect::LeaseCheck>(r),
            LeaseOutcome::Held); // decided again; the lease is held already
    r.effects.clear();
    r.removed(70'000, "c");
    r.tick(80'000);
    EXPECT_TRUE(r.all<effect::LeaseRelease>().empty());
    r.tick(80'001);
    EXPECT_EQ(r.all<effect::LeaseRelease>().size(), 1U);
}

TEST(LeaseRuntime, AReleaseIsRepeatedUntilItWorked) {
    Resolver r = three_nodes(lease_settings());
    r.lease(12, ask_for_lease(r), LeaseOutcome::Held);
    r.removed(20, "c");
    r.effects.clear();
    r.tick(10'021);
    const auto first = only_generation<effect::LeaseRelease>(r);
    r.effects.clear();
    r.tick(11'021);
    EXPECT_TRUE(r.all<effect::LeaseRelease>().empty()) << "one at a time";
    r.lease(11'022, first, LeaseOutcome::Failed);
    r.tick(12'021);
    const auto second = only_generation<effect::LeaseRelease>(r);
    EXPECT_NE(first, second);
    r.lease(12'022, second, LeaseOutcome::NotHeld);
    r.effects.clear();
    r.tick(60'000);
    EXPECT_TRUE(r.all<effect::LeaseRelease>().empty());
}

TEST(LeaseRuntime, ANewAcquisitionSupersedesTheRelease) {
    Resolver r("a", lease_settings());
    r.up(0, "abcde");
    r.leader(0, "a");
    r.lease(12, ask_for_lease(r), LeaseOutcome::Held);
    r.removed(20, "c");
    r.effects.clear();
    r.unreachable(10'021, "e");
    r.tick(10'022);
    // A decision and the return of the lease were both due. The decision goes first, and keeps the lease.
    EXPECT_TRUE(r.all<effect::LeaseRelease>().empty());
    r.lease(10'023, only_generation<effect::LeaseCheck>(r), LeaseOutcome::Held);
    EXPECT_EQ(r.take_downs(), "e");
    r.tick(30'000);
    EXPECT_TRUE(r.all<effect::LeaseRelease>().empty()) << "e is still a member";
}

TEST(LeaseRuntime, ARemovedNodeNoLongerTakesALease) {
    Resolver r = three_nodes(lease_settings());
    r.unreachable(0, "bc");
    r.tick(10);
    r.lease(10, only_generation<effect::LeaseCheck>(r), LeaseOutcome::NotHeld);
    const auto timer = r.all<effect::SetTimer>().at(0).key;
    r.removed(100, "a");
    ASSERT_EQ(r.all<effect::CancelTimer>().size(), 1U);
    EXPECT_EQ(r.all<effect::CancelTimer>()[0].key, timer);
    r.effects.clear();
    r.runtime.on_timer(timer, at(2010), r.effects);
    EXPECT_TRUE(r.effects.empty());
}

TEST(LeaseRuntime, OnlyTheLatestWholeTableEventIsKeptWhileWaiting) {
    Resolver r = three_nodes(lease_settings());
    const auto acquire = ask_for_lease(r);
    const ClusterEvent seen = SeenChanged{false, nodes("ab")};
    for (std::size_t i = 0; i <= LeaseGate::stash_max; ++i) r.tell(12, seen);
    EXPECT_TRUE(r.runtime.lease().is_waiting());
    r.lease(13, acquire, LeaseOutcome::Held);
    EXPECT_EQ(r.take_downs(), "c");
}

TEST(LeaseRuntime, TooManyEventsWhileWaitingEndTheWaitOnTheSafeSide) {
    Resolver r = three_nodes(lease_settings());
    ask_for_lease(r);
    const ClusterEvent event = Convergence{true};
    for (std::size_t i = 0; i <= LeaseGate::stash_max; ++i) r.tell(12, event);
    EXPECT_FALSE(r.runtime.lease().is_waiting());
    EXPECT_TRUE(r.logged(sbr_code::stash_full));
    EXPECT_EQ(r.take_downs(), "ba");
}

// --- quorum observers

struct Observer : QuorumObserver {
    void on_quorum_lost() override { calls += 'L'; }
    void on_quorum_regained() override { calls += 'R'; }
    std::string calls;
};

TEST(QuorumObserver, IsToldTheEdgesOnly) {
    Resolver r = three_nodes(settings_of("keep-majority", 20'000));
    const auto observer = std::make_shared<Observer>();
    r.runtime.add_quorum_observer(observer);
    EXPECT_EQ(observer->calls, "");
    r.unreachable(0, "c");
    EXPECT_EQ(observer->calls, "");
    EXPECT_TRUE(r.runtime.view().has_quorum());
    r.unreachable(1, "b");
    EXPECT_EQ(observer->calls, "L");
    EXPECT_FALSE(r.runtime.view().has_quorum());
    r.reachable(2, "b");
    EXPECT_EQ(observer->calls, "LR");
    r.reachable(3, "c");
    EXPECT_EQ(observer->calls, "LR");
    r.runtime.remove_quorum_observer(observer);
    r.unreachable(4, "bc");
    EXPECT_EQ(observer->calls, "LR");
}

TEST(QuorumObserver, IsToldOfALossThatNobodyElseHasSeenWhenItLasts) {
    Resolver r = three_nodes(settings_of("keep-majority", 20'000));
    const auto observer = std::make_shared<Observer>();
    r.runtime.add_quorum_observer(observer);
    r.tell(0, SeenChanged{false, {r.runtime.view().self()}});
    r.unreachable(0, "bc"); // a node that comes back still says so
    r.reachable(5, "bc");
    EXPECT_EQ(observer->calls, "");
    r.unreachable(10, "bc");
    r.runtime.on_timer({CoreTimer::QuorumLoss, 0}, at(59), r.effects); // of the first loss
    EXPECT_EQ(observer->calls, "");
    r.runtime.on_timer({CoreTimer::QuorumLoss, 0}, at(60), r.effects);
    EXPECT_EQ(observer->calls, "L");
}

TEST(QuorumObserver, ASecondOneIsToldOfTheLossThatTheFirstKnowsOf) {
    Resolver r = three_nodes(settings_of("keep-majority"));
    const auto first = std::make_shared<Observer>();
    r.runtime.add_quorum_observer(first);
    r.unreachable(0, "bc");
    ASSERT_EQ(first->calls, "L");
    const auto second = std::make_shared<Observer>();
    r.runtime.add_quorum_observer(second);
    EXPECT_EQ(second->calls, "L");
    r.reachable(0, "bc");
    EXPECT_EQ(first->calls + ' ' + second->calls, "LR LR");
}

TEST(QuorumObserver, OneRegisteredAfterTheOthersHaveGoneIsToldOfNoPastLoss) {
    Resolver r = three_nodes(settings_of("keep-majority"));
    const auto first = std::make_shared<Observer>();
    r.runtime.add_quorum_observer(first);
    r.unreachable(0, "bc");
    r.runtime.remove_quorum_observer(first);
    r.reachable(0, "bc");
    const auto second = std::make_shared<Observer>();
    r.runtime.add_quorum_observer(second);
    EXPECT_EQ(second->calls, "");
}

TEST(QuorumObserver, ANewOneIsToldThatTheQuorumIsLostAlready) {
    Resolver r = three_nodes(settings_of("keep-majority", 20'000));
    r.unreachable(0, "bc");
    const auto observer = std::make_shared<Observer>();
    r.runtime.add_quorum_observer(observer);
    EXPECT_EQ(observer->calls, "L");
}

} // namespace
