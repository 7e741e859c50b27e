// SPDX-License-Identifier: Apache-2.0
// Probes of unreachable members, and which accusations they confirm (protocol.md §12.10).
#include "cluster/core/prober.hpp"

#include "subject_support.hpp"
#include <gtest/gtest.h>
#include <set>

namespace muster::testing {
namespace {

/// A whole core on node a, which accuses `accused` from time 0 on. It gets only the
/// prober's timer.
struct Accuser {
    explicit Accuser(const std::vector<UniqueAddress>& accused, CoreOptions options = {})
        : core(restored(accused, std::move(options))) {
        core.tick_leader_actions(at(), out);
        take_effects();
    }
    static ClusterCore restored(const std::vector<UniqueAddress>& accused, CoreOptions options) {
        ClusterCore::Restored state;
        Reachability records;
        std::vector<UniqueAddress> nodes{a};
        for (const UniqueAddress& n : accused) {
            nodes.push_back(n);
            records = records.unreachable(a, n);
            state.last_heartbeats[n] = at().monotonic - seconds{60};
        }
        state.gossip = std::make_shared<const Gossip>(all_up(nodes).with_reachability(records));
        return ClusterCore::with_state(a, {}, random_source(), std::move(state), at(), std::move(options));
    }
    void take_effects() {
        for (const auto& probe : of_type<effect::Probe>(out)) probes.emplace_back(now, probe.node);
        for (const auto& set : of_type<effect::SetTimer>(out))
            if (set.key == timer) due = now + set.delay;
        out.clear();
    }
    void run_for(Duration length) {
        const Duration end = now + length;
        while (due && *due <= end) {
            now = std::max(now, *std::exchange(due, std::nullopt));
            core.on_timer(timer, at(now), out);
            take_effects();
        }
        now = end;
    }
    void link(LinkEvent event) {
        core.on_link(b, event, at(now), out);
        take_effects();
    }
    bool confirms_b() const { return core.confirmed_unreachable(at(now).monotonic) == std::vector{b}; }

    static constexpr TimerKey timer{CoreTimer::Probe, 0};
    ClusterCore core;
    Effects out;
    Duration now{};
    std::optional<Duration> due;
    std::vector<std::pair<Duration, UniqueAddress>> probes;
};

TEST(Probes, OfAnAccusedMemberGoOutEverySecondWithoutBackOff) {
    Accuser node({b});
    node.run_for(seconds{60});
    ASSERT_EQ(node.probes.size(), 61U);
    for (std::size_t i = 0; i < node.probes.size(); ++i) EXPECT_EQ(node.probes[i].first, seconds{i});
}

TEST(Probes, AreBoundedInTotalAndReachEverybodyInTurn) {
    std::vector<UniqueAddress> many;
    for (unsigned i = 0; i < 3 * Prober::probes_max; ++i) many.push_back(node("n" + std::to_string(i)));
    Accuser accuser(many);
    accuser.run_for(milliseconds{2999});
    EXPECT_EQ(accuser.probes.size(), many.size());
    std::set<UniqueAddress> probed;
    for (const auto& [when, who] : accuser.probes) probed.insert(who);
    EXPECT_EQ(probed.size(), many.size());
}

TEST(Probes, AreRepeatedWithoutBudgetOnceTheLatestHasTimedOut) {
    Accuser node({b});
    node.link(LinkEvent::Answered);
    for (int step = 0; step < 500; ++step) {
        while (node.core.may_dial_extra(DialPriority::High, at(node.now + milliseconds{10}), node.out)) {
        }
        node.run_for(milliseconds{10});
    }
    EXPECT_GE(node.probes.size(), 5U) << "the resolver must not act on an old probe";
    EXPECT_TRUE(node.confirms_b());
}

TEST(Probes, OfALateNodeAreFewAndStillTakeTurns) {
    Accuser node({b, c, d});
    const auto run_late = [&node](int length_s) {
        for (int step = 0; step < length_s; ++step) {
            node.core.note_tick(at(node.now - seconds{1}).monotonic, at(node.now), node.out);
            node.run_for(seconds{1});
        }
    };
    run_late(20);
    node.probes.clear();
    run_late(6);
    std::set<UniqueAddress> probed;
    for (const auto& [when, who] : node.probes) probed.insert(who);
    EXPECT_LE(node.probes.size(), 9U) << "a punctual node sends 18";
    EXPECT_EQ(probed.size(), 3U);
}

TEST(Probes, ConfirmAnAccusationAfterTheirTimeout) {
    Accuser node({b});
    node.run_for(milliseconds{999});
    EXPECT_FALSE(node.confirms_b());
    node.run_for(milliseconds{1});
    EXPECT_TRUE(node.confirms_b());
}

TEST(Probes, TimeOutSoonerWithAShortRemovalMargin) {
    Accuser node({b}, {.removal_margin = milliseconds{400}});
    node.run_for(milliseconds{100});
    EXPECT_TRUE(node.confirms_b());
}

TEST(Probes, FromBeforeAStallConfirmNothing) {
    Accuser node({b});
    node.run_for(seconds{5});
    node.now += seconds{45};
    EXPECT_FALSE(node.confirms_b()) << "no timer has fired yet";
    node.core.note_tick(at(seconds{6}).monotonic, at(node.now), node.out);
    EXPECT_FALSE(node.confirms_b());
    node.run_for(milliseconds{999});
    EXPECT_FALSE(node.confirms_b());
    node.run_for(milliseconds{1});
    EXPECT_TRUE(node.confirms_b());
    EXPECT_EQ(node.core.local_health().stalled(), seconds{44});
}

TEST(Probes, OfANodeThatIsAlwaysLateConfirmInTheEnd) {
    Accuser node({b});
    unsigned stalls = 0;
    for (; stalls < 100 && !node.confirms_b(); ++stalls) {
        node.run_for({});
        node.now += seconds{5};
    }
    EXPECT_EQ(stalls, Prober::stalls_max + 1);
}

TEST(Probes, ThatGetAReplyVoidTheFailedOnesALimitedNumberOfTimes) {
    Accuser node({b});
    node.run_for(milliseconds{5010});
    for (unsigned i = 0; i < Prober::replies_max; ++i) {
        node.link(LinkEvent::Answered);
        EXPECT_FALSE(node.confirms_b()) << i;
        node.run_for(seconds{1});
        EXPECT_FALSE(node.confirms_b()) << i;
    }
    node.link(LinkEvent::Answered);
    node.run_for(seconds{1});
    EXPECT_TRUE(node.confirms_b()) << "it accepts connections, but sends no heartbeat";
}

TEST(Probes, AreNotNeededOfAProcessThatHasExited) {
    Accuser node({b});
    node.link(LinkEvent::ProcessEnded);
    EXPECT_TRUE(node.confirms_b());
}

TEST(ExitEvidence, IsAFinAndARefusalInEitherOrder) {
    for (const auto& [first, second] : {std::pair{LinkEvent::SilentClosed, LinkEvent::ReconnectRefused},
                                        std::pair{LinkEvent::ReconnectRefused, LinkEvent::SilentClosed}}) {
        Accuser node({b});
        node.link(first);
        EXPECT_FALSE(node.core.has_exited(b));
        node.link(second);
        EXPECT_TRUE(node.core.has_exited(b));
        EXPECT_TRUE(node.confirms_b());
    }
}

TEST(ExitEvidence, IsNoRefusalLongAfterTheFin) {
    Accuser node({b});
    node.link(LinkEvent::SilentClosed);
    node.run_for(milliseconds{1001});
    node.link(LinkEvent::ReconnectRefused);
    EXPECT_FALSE(node.core.has_exited(b));
}

TEST(ExitEvidence, IsNoRefusalLongBeforeTheFin) {
    Accuser node({b});
    node.link(LinkEvent::ReconnectRefused);
    node.run_for(milliseconds{1001});
    node.link(LinkEvent::SilentClosed);
    EXPECT_FALSE(node.core.has_exited(b));
    node.link(LinkEvent::ReconnectRefused);
    EXPECT_TRUE(node.core.has_exited(b));
}

TEST(ExitEvidence, IsVoidOnceTheMemberHasConnectedOrAnswered) {
    for (const LinkEvent life : {LinkEvent::Accepted, LinkEvent::Answered}) {
        Accuser node({b});
        for (const LinkEvent event :
             {LinkEvent::SilentClosed, life, LinkEvent::EndedWithoutGoodbye, LinkEvent::ReconnectRefused})
            node.link(event);
        EXPECT_FALSE(node.core.has_exited(b));
    }
}

TEST(Probes, AreNotNeededOfAQuarantinedMember) {
    Accuser node({b});
    node.core.quarantined(b, at(), node.out);
    EXPECT_TRUE(node.confirms_b());
}

TEST(Probes, ThatAreRefusedTwiceHaveFailedAtOnce) {
    Accuser node({b});
    node.link(LinkEvent::ReconnectRefused);
    EXPECT_FALSE(node.confirms_b());
    node.run_for(milliseconds{30});
    node.link(LinkEvent::ReconnectRefused);
    EXPECT_TRUE(node.confirms_b());
}

} // namespace
} // namespace muster::testing
