// SPDX-License-Identifier: Apache-2.0
// Eager gossip apart from the core (protocol.md §6.6); with it: eager_test.cpp.
#include "cluster/core/eager_gossip.hpp"

#include "cluster/state/changes.hpp"
#include "subject_support.hpp"
#include <gtest/gtest.h>

namespace muster::testing {
namespace {

/// The subject on node `self` of a cluster of a to d, whose leader is `a`.
struct EagerOf {
    explicit EagerOf(const UniqueAddress& self, Gossip gossip = all_up({a, b, c, d}))
        : core(core_of(self, std::move(gossip))) {
        core.held().ask_what_is_seen(&eager);
        finish();
        out.clear();
    }
    void finish(Duration when = {}) {
        if (eager.begin_look()) eager.look({}, at(when).monotonic, out);
        eager.send_acks(out);
        eager.forward_when_allowed(at(when), out);
        eager.check();
    }
    void change(const Gossip& g) {
        core.local_change(g);
        core.held().publish();
    }
    /// Two stalls, which end at 4 s.
    void starve() {
        health.expect_majority_to_survive();
        health.set_hears_majority(true);
        for (const int due : {0, 2})
            health.on_timer(at(seconds{due}).monotonic, at(seconds{due + 2}).monotonic, out);
    }
    SeenAck ack(const UniqueAddress& from, const Hash128& version) const {
        return {from, core.self(), version};
    }

    CoreState core;
    PeerBooks books;
    KnownVersions versions;
    GossipSender sender{core, books, versions};
    Settling settling{core, sender};
    LocalHealth health{core.settings().failure_detector};
    DialBudget dials{health};
    EagerGossip eager{core, books, sender, settling, health};
    Effects out;
};

TEST(EagerGossipSubject, TheLeaderForwardsItsChangeToAllAndWaitsForTheirAcks) {
    EagerOf node(a);
    node.change(node.core.gossip().mark_down(d));
    node.finish(seconds{1});
    EXPECT_EQ(targets<GossipEnvelope>(node.out), (std::vector{b.address(), c.address(), d.address()}));
    const Hash128 version = node.core.gossip().version_id();
    ASSERT_NE(node.versions.leaders(), nullptr) << "deltas can begin from what all were sent";
    EXPECT_EQ(node.versions.leaders()->version_id(), version);
    EXPECT_FALSE(node.eager.on_ack(node.ack(b, version), at().monotonic,
                                   node.out)); // not the last ack: a timer installs it
    EXPECT_TRUE(
        node.eager.on_ack(node.ack(c, version), at().monotonic, node.out)); // the last one needed: d is Down
    const auto acknowledged = node.eager.acknowledged();
    ASSERT_TRUE(acknowledged.has_value());
    EXPECT_TRUE(acknowledged->seen_by(b));
    EXPECT_TRUE(acknowledged->seen_by(c));
}

TEST(EagerGossipSubject, AFollowerAcknowledgesToTheLeaderOnce) {
    EagerOf node(b);
    node.core.held().install(node.core.gossip().mark_down(d).increment(a).seen(b), Origin::Elsewhere);
    node.core.held().publish();
    node.finish(seconds{1});
    EXPECT_EQ(targets<SeenAck>(node.out), std::vector{a.address()});
    EXPECT_TRUE(targets<GossipEnvelope>(node.out).empty()); // b did not make this change
    node.out.clear();
    node.finish(seconds{2});
    EXPECT_TRUE(node.out.empty());
}

TEST(EagerGossipSubject, AnAckThatOvertookItsStateCountsWhenTheStateComes) {
    EagerOf node(a);
    const Gossip next = changed_by(a, node.core.gossip().mark_down(d));
    EXPECT_FALSE(node.eager.on_ack(node.ack(b, next.version_id()), at().monotonic, node.out));
    node.core.held().install(next, Origin::Here);
    EXPECT_TRUE(node.core.gossip().seen_by(b));
    node.core.held().publish();
    node.finish(seconds{1});
}

TEST(EagerGossipSubject, AnAckOfWhatNeverCameIsHandedOutAndStrangersForgotten) {
    EagerOf node(a);
    const UniqueAddress stranger = muster::testing::node("x");
    node.eager.on_ack(node.ack(stranger, Hash128{1, 1}), at().monotonic, node.out);
    node.eager.on_ack(node.ack(b, Hash128{1, 1}), at().monotonic, node.out);
    ASSERT_EQ(of_type<effect::SetTimer>(node.out).size(), 1U); // for both
    EXPECT_EQ(of_type<effect::SetTimer>(node.out)[0].key.timer, CoreTimer::UnknownAcks);
    EXPECT_EQ(node.eager.take_unknown_acks().size(), 2U);
    EXPECT_FALSE(node.books.has_acked(stranger));
    EXPECT_TRUE(node.books.has_acked(b));
    node.finish();
}

TEST(EagerGossipSubject, WhatComesTooSoonIsSentTogetherWhenTheTimerFires) {
    EagerOf node(a);
    node.change(node.core.gossip().mark_down(d));
    node.finish(seconds{1});
    node.out.clear();
    node.eager.reply(b, GossipOutcome::Older, node.core.gossip(), node.out);
    node.eager.reply(c, GossipOutcome::Merge, node.core.gossip(), node.out);
    node.finish(seconds{1});
    EXPECT_TRUE(targets<GossipEnvelope>(node.out).empty());
    ASSERT_EQ(of_type<effect::SetTimer>(node.out).size(), 1U);
    node.eager.on_forward_timer(at(seconds{2}).monotonic, node.out);
    node.finish(seconds{2});
    EXPECT_EQ(targets<GossipEnvelope>(node.out), (std::vector{b.address(), c.address()}));
}

/// The milliseconds for which each of six changes waits. Node d makes one as soon as it has sent the last.
std::vector<std::int64_t> waits_of_changes(EagerOf& node, Duration now, ChangeKind kind,
                                           Origin origin = Origin::Here) {
    std::vector<std::int64_t> waits;
    while (waits.size() < 6) {
        node.out.clear();
        node.core.held().install(node.core.gossip().increment(d).only_seen(d), origin);
        node.core.held().publish();
        if (kind == ChangeKind::Members) node.eager.note_member_change();
        node.finish(now);
        const bool is_sent = !targets<GossipEnvelope>(node.out).empty();
        const Duration wait = is_sent ? Duration{} : of_type<effect::SetTimer>(node.out).back().delay;
        waits.push_back(wait / milliseconds{1});
        now += wait;
        node.eager.on_forward_timer(at(now).monotonic, node.out);
        node.finish(now);
    }
    return waits;
}

TEST(EagerGossipSubject, ChangesOfMembersRunThreeForwardsAheadOfTheIntervalAfterEachCalm) {
    EagerOf node(d);
    for (const int second : {1, 2})
        EXPECT_EQ(waits_of_changes(node, seconds{second}, ChangeKind::Members),
                  (std::vector<std::int64_t>{0, 0, 0, 0, 5, 5}));
}

TEST(EagerGossipSubject, ABurstOfChangesKeepsTheLongerIntervalOfALaggingNode) {
    EagerOf node(d);
    for (const int due : {850, 950})
        node.health.on_timer(at(milliseconds{due}).monotonic, at(milliseconds{due + 50}).monotonic, node.out);
    // The punctual timer of the fifth change ends the lag.
    EXPECT_EQ(waits_of_changes(node, seconds{1}, ChangeKind::Members),
              (std::vector<std::int64_t>{0, 0, 0, 0, 105, 5}));
}

TEST(EagerGossipSubject, RecordsMergedVersionsAndALateNodeKeepTheInterval) {
    const std::vector<std::int64_t> paced{0, 5, 5, 5, 5, 5};
    EagerOf accusing(d);
    EXPECT_EQ(waits_of_changes(accusing, seconds{1}, ChangeKind::Records), paced);

    EagerOf merging(d);
    EXPECT_EQ(waits_of_changes(merging, seconds{1}, ChangeKind::Members, Origin::Merged), paced);

    EagerOf late(d);
    late.health.on_timer(at(milliseconds{800}).monotonic, at(seconds{1}).monotonic, late.out);
    EXPECT_EQ(waits_of_changes(late, seconds{1}, ChangeKind::Members), paced);
}

TEST(EagerGossipSubject, TheLeaderRepairsWhenAcksNoLongerComeAndNotWhileTheyDo) {
    EagerOf node(a);
    node.change(node.core.gossip().increment(a));
    node.finish(seconds{1});
    node.out.clear();
    const auto ms = [](int n) { return at(seconds{1} + milliseconds{n}).monotonic; };
    node.eager.on_ack(node.ack(b, node.core.gossip().version_id()), ms(7), node.out);
    node.eager.repair(ms(10), node.out);
    EXPECT_TRUE(targets<GossipEnvelope>(node.out).empty());
    EXPECT_EQ(of_type<effect::SetTimer>(node.out).back().delay, milliseconds{7}); // 10 ms after the ack
    node.eager.repair(ms(17), node.out);
    EXPECT_FALSE(targets<GossipEnvelope>(node.out).empty());
}

TEST(EagerGossipSubject, WhoMergesTellsTheLeaderAlone) {
    const auto told_by_d = [](Origin origin) {
        EagerOf node(d);
        node.core.held().install(node.core.gossip().increment(d).clear_seen().seen(d), origin);
        node.core.held().publish();
        node.finish(seconds{1});
        return targets<GossipEnvelope>(node.out);
    };
    EXPECT_EQ(told_by_d(Origin::Merged), std::vector{a.address()});
    EXPECT_EQ(told_by_d(Origin::Here), (std::vector{a.address(), b.address(), c.address()}));
}

/// A leader that always owes somebody a reply, and whose timers all fire `late`.
struct Busy : EagerOf {
    explicit Busy(Duration late_by) : EagerOf(a), late(late_by) { forward(); }
    /// How long the next reply takes since the one before.
    Duration forward() {
        const Duration before = now;
        eager.reply(b, GossipOutcome::Older, core.gossip(), out);
        for (;;) {
            out.clear();
            finish(now);
            if (!targets<GossipEnvelope>(out).empty()) return now - before;
            now += of_type<effect::SetTimer>(out).at(0).delay + late;
            eager.on_forward_timer(at(now).monotonic, out);
        }
    }
    const Duration late;
    Duration now = seconds{1};
};

TEST(EagerGossipSubject, ForwardsLessOftenWhileItsTimersAreLateAgainAndAgain) {
    Busy in_time({}), late(milliseconds{50}), very_late(seconds{5});
    EXPECT_EQ(in_time.forward(), milliseconds{5});
    EXPECT_EQ(in_time.forward(), milliseconds{5});
    EXPECT_EQ(late.forward(), milliseconds{5 + 50}) << "it may have stood still";
    EXPECT_EQ(late.forward(), milliseconds{5 + 2 * 50 + 50});
    very_late.forward();
    very_late.forward();
    EXPECT_EQ(very_late.forward(), milliseconds{5 + 2 * 100 + 5000}) << "which has a limit";
}

TEST(EagerGossipSubject, RepairsLaterWhileItsTimersAreLateAgainAndAgain) {
    const auto patience = [](Duration late) {
        Busy node(late);
        node.forward();
        node.forward();
        node.out.clear();
        node.change(node.core.gossip().increment(a));
        node.finish(node.now);
        for (const auto& set : of_type<effect::SetTimer>(node.out))
            if (set.key.timer == CoreTimer::EagerRepair) return set.delay;
        return Duration{};
    };
    EXPECT_EQ(patience({}), milliseconds{10});
    EXPECT_EQ(patience(milliseconds{50}), milliseconds{10 + 4 * 50});
}

// --- rows that only confirm what others said

/// The subject in a cluster in which `observer` calls d unreachable, and one more does.
struct Confirming : EagerOf {
    explicit Confirming(const UniqueAddress& self)
        : EagerOf(self, with_row(all_up({a, b, c, d}), b).clear_seen().seen(a).seen(b).seen(c)) {}
    static Gossip with_row(const Gossip& g, const UniqueAddress& observer) {
        return g.with_reachability(g.reachability().unreachable(observer, d));
    }
    void confirm(Duration when) {
        change(with_row(core.gossip(), core.self()));
        finish(when);
    }
};

TEST(EagerGossipSubject, TheLeaderGathersRowsThatOnlyConfirmAndHurriesWithNews) {
    Confirming node(a);
    node.change(node.core.gossip().increment(a));
    node.eager.note_news();
    node.finish(seconds{1});
    EXPECT_EQ(targets<GossipEnvelope>(node.out), (std::vector{b.address(), c.address()}));
    node.out.clear();

    node.confirm(seconds{1} + milliseconds{50});
    EXPECT_TRUE(targets<GossipEnvelope>(node.out).empty());
    EXPECT_EQ(of_type<effect::SetTimer>(node.out).back().delay, milliseconds{150});
    node.change(node.core.gossip().increment(a));
    node.eager.note_news();
    node.finish(seconds{1} + milliseconds{60});
    EXPECT_EQ(targets<GossipEnvelope>(node.out), (std::vector{b.address(), c.address()}));
}

TEST(EagerGossipSubject, AStarvedNodeDefersItsRepair) {
    EagerOf node(a);
    node.starve();
    node.change(node.core.gossip().increment(a));
    node.finish(seconds{4});
    node.out.clear();
    node.eager.repair(at(seconds{5}).monotonic, node.out);
    EXPECT_TRUE(targets<GossipEnvelope>(node.out).empty());
    EXPECT_TRUE(std::holds_alternative<effect::SetTimer>(node.out.back()));
    node.health.on_timer(at(seconds{10}).monotonic, at(seconds{10}).monotonic, node.out);
    node.eager.repair(at(seconds{10}).monotonic, node.out);
    EXPECT_EQ(targets<GossipEnvelope>(node.out).size(), 3U);
}

TEST(EagerGossipSubject, AStarvedNodeRepliesOnlyToTheLeaderAndToAccusedMembers) {
    const Gossip older = all_up({a, b, c, d});
    EagerOf node(b, older.with_reachability(Reachability{}.unreachable(c, d)));
    node.starve();
    for (const UniqueAddress& peer : {a, c, d}) node.eager.reply(peer, GossipOutcome::Older, older, node.out);
    node.finish(seconds{4});
    EXPECT_EQ(targets<GossipEnvelope>(node.out), (std::vector{a.address(), d.address()}));
}

/// a to d and others, 200 in all.
std::vector<UniqueAddress> two_hundred() {
    std::vector members{a, b, c, d};
    while (members.size() < 200)
        members.push_back(muster::testing::node("n" + std::to_string(members.size())));
    return members;
}

TEST(EagerGossipSubject, ALateLeaderRelaysInSlicesAndRepairsOneSliceAtATime) {
    EagerOf node(a, all_up(two_hundred()));
    node.health.on_timer(at().monotonic, at(milliseconds{200}).monotonic, node.out);
    node.change(node.core.gossip().increment(a));
    std::vector<std::size_t> slices;
    for (int ms = 1000; ms < 2000; ms += 200) {
        node.out.clear();
        node.eager.on_forward_timer(at(milliseconds{ms}).monotonic, node.out);
        node.finish(milliseconds{ms});
        slices.push_back(targets<GossipEnvelope>(node.out).size());
    }
    EXPECT_EQ(slices, (std::vector<std::size_t>{64, 64, 64, 7, 0}));
    node.eager.repair(at(seconds{2}).monotonic, node.out);
    EXPECT_EQ(targets<GossipEnvelope>(node.out).size(), 64U);
}

TEST(EagerGossipSubject, InALargeClusterRowsThatOnlyConfirmWaitForTheHoldLimit) {
    const std::vector members = two_hundred();
    EagerOf node(a, all_up(members));
    node.change(Confirming::with_row(node.core.gossip(), b));
    node.eager.note_news();
    node.finish(seconds{1});
    for (const UniqueAddress& from : members)
        node.eager.on_ack(node.ack(from, node.core.gossip().version_id()), at(seconds{1}).monotonic,
                          node.out);
    node.change(Confirming::with_row(node.core.gossip(), c));
    node.finish(seconds{1});
    EXPECT_EQ(of_type<effect::SetTimer>(node.out).back().delay, milliseconds{800});
}

TEST(EagerGossipSubject, RowsAreUrgentWhileAMemberThatIsCalledUnreachableHasSomeItself) {
    Confirming node(a);
    const Reachability& rows = node.core.gossip().reachability();
    node.change(node.core.gossip().with_reachability(rows.unreachable(d, b)));
    node.eager.note_news();
    node.finish(seconds{1});
    node.out.clear();
    node.confirm(seconds{1} + milliseconds{50});
    EXPECT_FALSE(targets<GossipEnvelope>(node.out).empty());
}

TEST(EagerGossipSubject, WhoOnlyConfirmsTellsTheLeaderAlone) {
    Confirming node(c);
    node.confirm(seconds{1});
    EXPECT_EQ(targets<GossipEnvelope>(node.out), std::vector{a.address()});
}

TEST(EagerGossipSubject, RepairsLaterWhileALinkIsMissingThatTakesLongToMake) {
    const auto patience = [](bool are_slow, std::initializer_list<UniqueAddress> linked) {
        EagerOf node(a);
        PeerLinks links{node.core};
        for (const UniqueAddress& peer : linked) links.on_event(peer, LinkEvent::Established);
        if (are_slow) node.eager.expect_links(links, node.dials);
        node.change(node.core.gossip().increment(a));
        node.finish(seconds{1});
        return of_type<effect::SetTimer>(node.out).at(0).delay;
    };
    EXPECT_EQ(patience(false, {}), milliseconds{10});
    EXPECT_EQ(patience(true, {b, c}), milliseconds{10 + 50});
    EXPECT_EQ(patience(true, {b, c, d}), milliseconds{10});
}

/// Whom node d tells of a change of its own, if it has links with `linked` only.
std::vector<Address> told_by_d(std::initializer_list<UniqueAddress> linked, bool has_budget) {
    std::vector members{a, b, c, d};
    for (int i = 0; i < 20; ++i) members.push_back(muster::testing::node("n" + std::to_string(i)));
    EagerOf node(d, all_up(members));
    PeerLinks links{node.core};
    for (const UniqueAddress& peer : linked) links.on_event(peer, LinkEvent::Established);
    node.eager.expect_links(links, node.dials);
    while (!has_budget && node.dials.take(DialPriority::Low, at(seconds{1}).monotonic, node.out)) {
    }
    node.change(node.core.gossip().increment(d));
    node.finish(seconds{1});
    return targets<GossipEnvelope>(node.out);
}

TEST(EagerGossipSubject, ReplacesRandomTargetsWithoutALinkByLinkedOnes) {
    const UniqueAddress last = muster::testing::node("n9");
    EXPECT_EQ(told_by_d({c, last}, true), (std::vector{a.address(), c.address(), last.address()}));
}

TEST(EagerGossipSubject, DialsRandomTargetsOnlyWithinTheBudgetButTheLeaderAlways) {
    EXPECT_EQ(told_by_d({c}, true).size(), 3U);
    EXPECT_EQ(told_by_d({c}, false), (std::vector{a.address(), c.address()}));
}

TEST(EagerGossipSubject, DoesNotUseTheLeadersSuccessorAsASubstitute) {
    EXPECT_EQ(told_by_d({a, b}, false), std::vector{a.address()});
}

TEST(EagerGossipSubject, RepeatsItsAckOnceForAllPeersButForEachRepairOfTheLeader) {
    const UniqueAddress self = muster::testing::node("n");
    EagerOf node(self, all_up({a, b, c, d, self}));
    const Gossip unseen = node.core.gossip().clear_seen();
    const auto acks_after = [&](std::initializer_list<UniqueAddress> senders) {
        node.out.clear();
        for (const UniqueAddress& from : senders) {
            node.eager.reply(from, GossipOutcome::Same, unseen, node.out);
            node.finish();
        }
        return targets<SeenAck>(node.out).size();
    };
    EXPECT_EQ(acks_after({b, c, d}), 1U);
    EXPECT_EQ(acks_after({a, a}), 2U);
}

// --- who repairs for a leader that does not answer

/// Whom the node sends gossip to at each of its repairs.
std::vector<std::vector<Address>> repairs_of(EagerOf& node) {
    std::vector<std::vector<Address>> all;
    for (int second = 2; second < 10; ++second) {
        node.out.clear();
        node.eager.repair(at(seconds{second}).monotonic, node.out);
        if (auto told = targets<GossipEnvelope>(node.out); !told.empty()) all.push_back(std::move(told));
    }
    return all;
}

/// Installs a change of c that the leader has not seen.
void hold_change_of_c(EagerOf& node, Origin origin) {
    node.core.held().install(node.core.gossip().increment(c).only_seen(node.core.self()), origin);
    node.core.held().publish();
    node.finish(seconds{1});
}

TEST(EagerGossipSubject, AFollowerDoesNotRepairTheChangesOfOthers) {
    for (const Origin origin : {Origin::Elsewhere, Origin::Merged}) {
        EagerOf node(d);
        hold_change_of_c(node, origin);
        EXPECT_TRUE(repairs_of(node).empty());
    }
}

TEST(EagerGossipSubject, AnAuthorRepairsToTheLeaderAndItsSuccessorAlsoAfterAMerge) {
    EagerOf node(d);
    const PeerLinks no_links{node.core};
    node.eager.expect_links(no_links, node.dials);
    node.change(node.core.gossip().increment(d));
    node.finish(seconds{1});
    hold_change_of_c(node, Origin::Merged);
    const auto repairs = repairs_of(node);
    EXPECT_EQ(repairs, std::vector(3, std::vector{a.address(), b.address(), c.address()}));
}

TEST(EagerGossipSubject, AnAuthorAlsoRepairsToMembersEverFurtherDownTheLineOfLeaders) {
    std::vector<UniqueAddress> line;
    line.reserve(60);
    for (int i = 100; i < 160; ++i) line.push_back(testing::node("n" + std::to_string(i)));
    EagerOf author(line.back(), all_up(line));
    author.change(author.core.gossip().increment(line.back()));
    author.finish(seconds{1});
    const auto repairs = repairs_of(author);
    ASSERT_EQ(repairs.size(), 3U);
    for (std::size_t i = 0; i < repairs.size(); ++i) {
        EXPECT_EQ(repairs[i].size(), 4U);
        EXPECT_EQ(std::ranges::count(repairs[i], line[(4U << i) - 1].address()), 1) << "repair " << i;
    }
}

TEST(EagerGossipSubject, AnAuthorStopsRepairingOnceTheLeaderHasItsChange) {
    EagerOf node(d);
    node.change(node.core.gossip().increment(d));
    node.finish(seconds{1});
    node.core.held().install(node.core.gossip().increment(a).seen(a), Origin::Elsewhere);
    node.core.held().publish();
    node.finish(seconds{1});
    hold_change_of_c(node, Origin::Elsewhere);
    EXPECT_TRUE(repairs_of(node).empty());
}

TEST(EagerGossipSubject, TheSuccessorTriesTheLeaderTwiceAndThenRelaysOnceOverItsOpenLinks) {
    EagerOf node(b);
    PeerLinks links{node.core};
    links.on_event(d, LinkEvent::Established);
    node.eager.expect_links(links, node.dials);
    hold_change_of_c(node, Origin::Elsewhere);
    EXPECT_EQ(repairs_of(node),
              (std::vector<std::vector<Address>>{{a.address()}, {a.address()}, {a.address(), d.address()}}));
}

// --- restraint above 100 members

/// Node d among `size` members. At 1 s it has heard the leader, and made a change that accuses the last
/// `accused`.
struct AuthorAmong : EagerOf {
    explicit AuthorAmong(std::size_t size, std::size_t accused = 0) : EagerOf(d, cluster_of(size)) {
        Reachability table;
        for (const Member& member : core.gossip().members().last(accused))
            table = table.unreachable(d, member.unique_address());
        eager.on_news_from_leader(at(seconds{1}).monotonic);
        change(core.gossip().with_reachability(table).increment(d));
        finish(seconds{1});
    }
    static Gossip cluster_of(std::size_t size) {
        std::vector members = two_hundred();
        members.resize(size);
        return all_up(members);
    }
    std::vector<Address> repair_at(Duration when) {
        out.clear();
        eager.repair(at(when).monotonic, out);
        return targets<GossipEnvelope>(out);
    }
};

TEST(EagerGossipSubject, InALargeClusterAnAuthorTellsTheLeaderAlone) {
    EXPECT_EQ(targets<GossipEnvelope>(AuthorAmong(100).out).size(), 3U);
    EXPECT_EQ(targets<GossipEnvelope>(AuthorAmong(101).out), std::vector{a.address()});
}

TEST(EagerGossipSubject, InALargeClusterRepairsWaitWhileTheLeaderCountsAsBusy) {
    EXPECT_FALSE(AuthorAmong(100).repair_at(milliseconds{1500}).empty());

    AuthorAmong author(200);
    EXPECT_TRUE(author.repair_at(milliseconds{2500}).empty());
    EXPECT_EQ(of_type<effect::SetTimer>(author.out).at(0).delay, milliseconds{500});
    const std::vector<Address> told = author.repair_at(seconds{3});
    for (const UniqueAddress& first : {a, b}) EXPECT_EQ(std::ranges::count(told, first.address()), 1);
}

TEST(EagerGossipSubject, TheSuccessorOfABusyLeaderDoesNotCountAsBusy) {
    AuthorAmong author(200);
    author.change(author.core.gossip().with_reachability(Reachability{}.unreachable(d, a)));
    author.finish(seconds{2});
    EXPECT_EQ(std::ranges::count(author.repair_at(milliseconds{2500}), b.address()), 1);
}

TEST(EagerGossipSubject, InALargeClusterAnAuthorLeavesAMassFailureToItsRounds) {
    EXPECT_FALSE(AuthorAmong(100, 16).repair_at(seconds{9}).empty());
    EXPECT_FALSE(AuthorAmong(200, 15).repair_at(seconds{9}).empty());

    AuthorAmong author(200, 16);
    EXPECT_TRUE(repairs_of(author).empty());
    EXPECT_TRUE(author.eager.awaits_leader());
}

/// The first of `size` members, which has announced its first version. Its hold limit is 4 ms per member.
struct LeaderAmong : EagerOf {
    explicit LeaderAmong(std::size_t size) : EagerOf(a, AuthorAmong::cluster_of(size)) {}

    /// Whether Converged is sent when all have seen `next`.
    bool announces(const Gossip& next, Duration when, const std::vector<UniqueAddress>& excused = {}) {
        Gossip seen = next.increment(a).clear_seen();
        for (const Member& member : next.members())
            if (std::ranges::count(excused, member.unique_address()) == 0)
                seen = seen.seen(member.unique_address());
        core.held().install(std::move(seen), origin);
        core.held().publish();
        return looks_and_announces(when, excused);
    }
    bool looks_and_announces(Duration when, const std::vector<UniqueAddress>& excused = {}) {
        out.clear();
        if (eager.begin_look()) eager.look(excused, at(when).monotonic, out);
        return !targets<Converged>(out).empty();
    }
    Gossip with(const Member& changed) const { return core.gossip().update(std::vector{changed}); }
    Gossip with_joiner(const std::string& host) const {
        return with(member(muster::testing::node(host), MemberStatus::Joining));
    }
    Gossip without(const UniqueAddress& removed) {
        eager.on_removed(removed);
        return core.gossip().remove(std::vector{removed}, at().wall);
    }

    Origin origin = Origin::Here; ///< of the versions in announces()
};

TEST(EagerGossipSubject, InALargeClusterConvergedWaitsForTheNextStepOfAJoinOrALeave) {
    for (const MemberStatus status : {MemberStatus::Leaving, MemberStatus::Exiting}) {
        LeaderAmong leader(101);
        EXPECT_FALSE(leader.announces(leader.with(member(d, status, 4)), seconds{1}));
    }
    LeaderAmong leader(100);
    EXPECT_FALSE(leader.announces(leader.with_joiner("x"), seconds{1}));
    EXPECT_TRUE(leader.announces(leader.with(up(node("x"), 101)), seconds{1}));
}

TEST(EagerGossipSubject, AmongAHundredMembersConvergedNeverWaits) {
    LeaderAmong leader(99);
    EXPECT_TRUE(leader.announces(leader.with_joiner("x"), seconds{1}));
}

TEST(EagerGossipSubject, ConvergedWaitsOneHoldLimitInAllHoweverManyVersionsFollow) {
    LeaderAmong leader(149);
    EXPECT_FALSE(leader.announces(leader.with_joiner("x"), seconds{1}));
    EXPECT_FALSE(leader.announces(leader.with_joiner("y"), milliseconds{1500}));
    const effect::SetTimer timer = of_type<effect::SetTimer>(leader.out).back();
    EXPECT_EQ(timer.delay, milliseconds{100});

    EXPECT_EQ(timer.key.timer, CoreTimer::Announce);
    leader.eager.look_again();
    EXPECT_TRUE(leader.looks_and_announces(milliseconds{1600}));
    EXPECT_FALSE(leader.announces(leader.with_joiner("z"), milliseconds{1700})) << "a new wait begins";
}

TEST(EagerGossipSubject, ConvergedDoesNotWaitUntilARemovalHasBeenAnnounced) {
    LeaderAmong leader(150);
    EXPECT_FALSE(leader.announces(leader.with_joiner("x"), seconds{1}));
    leader.change(leader.without(d));
    EXPECT_FALSE(leader.looks_and_announces(seconds{1})) << "it has not converged";
    EXPECT_TRUE(leader.announces(leader.with_joiner("y"), seconds{1}));
    EXPECT_FALSE(leader.announces(leader.with_joiner("z"), seconds{1}));
}

TEST(EagerGossipSubject, ARemovalStaysUrgentAfterAConvergedThatExcusesAMember) {
    LeaderAmong leader(150);
    EXPECT_FALSE(leader.announces(leader.with(member(c, MemberStatus::Leaving, 3)), seconds{1}));
    EXPECT_TRUE(leader.announces(leader.without(d), seconds{1}, {c}));
    EXPECT_TRUE(leader.announces(leader.with_joiner("x"), seconds{1}));
}

TEST(EagerGossipSubject, ARemovalIsUrgentAgainIfAFollowerMayHaveMovedOnBeforeItsConverged) {
    for (const auto& [when, is_urgent] : {std::pair{milliseconds{1100}, true}, {milliseconds{2000}, false}}) {
        LeaderAmong leader(150);
        EXPECT_TRUE(leader.announces(leader.without(d), seconds{1}));
        leader.origin = Origin::Elsewhere;
        EXPECT_EQ(leader.announces(leader.with_joiner("x"), when), is_urgent);
    }
}

TEST(EagerGossipSubject, ARemovalStaysUrgentIfItsFullConvergenceWasNotSent) {
    LeaderAmong leader(150);
    EXPECT_FALSE(leader.announces(leader.with(member(c, MemberStatus::Leaving, 3)), seconds{1}));
    EXPECT_FALSE(leader.announces(leader.with_joiner("x"), seconds{1}));
    EXPECT_TRUE(leader.announces(leader.without(d), seconds{1}, {c, node("x")}));
    leader.core.held().install(leader.core.gossip().seen(c), Origin::Here);
    leader.core.held().publish();
    EXPECT_FALSE(leader.looks_and_announces(seconds{1})) << "the joiner has not seen it";
    EXPECT_TRUE(leader.announces(leader.with_joiner("y"), seconds{1}));
}

TEST(EagerGossipSubject, ConvergedWaitsAtMostTwoGossipIntervals) {
    LeaderAmong leader(200);
    std::vector<Member> more;
    for (std::int32_t i = 201; i < 1000; ++i) more.push_back(up(node("more" + std::to_string(i)), i));
    EXPECT_TRUE(leader.announces(leader.core.gossip().update(more), seconds{5}));
    EXPECT_FALSE(leader.announces(leader.with_joiner("x"), seconds{10}));
    EXPECT_EQ(of_type<effect::SetTimer>(leader.out).back().delay, seconds{2});
}

TEST(EagerGossipSubject, ANewLeaderDoesNotWithholdItsFirstConverged) {
    LeaderAmong leader(150);
    const UniqueAddress first = node("0");
    EXPECT_FALSE(leader.announces(leader.with(up(first, 151)), seconds{1})) << "it follows";
    EXPECT_TRUE(leader.announces(leader.with(member(first, MemberStatus::Exiting, 151)), seconds{2}));
}

} // namespace
} // namespace muster::testing
