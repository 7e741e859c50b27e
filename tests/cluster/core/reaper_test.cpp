// SPDX-License-Identifier: Apache-2.0
// What the detectors say becomes this node's rows (protocol.md §12.4); with the core: core_test.cpp.
#include "cluster/core/reaper.hpp"

#include "subject_support.hpp"
#include <gtest/gtest.h>

namespace muster::testing {
namespace {
using std::chrono::minutes;

struct ReaperTest : ::testing::Test {
    void last_heard(const UniqueAddress& peer, Duration ago) {
        heartbeats.restore(peer, false, at().monotonic - ago, at().monotonic);
    }
    void hold(const std::vector<Member>& members, Reachability rows = {}) {
        core.held().install(gossip_of(members, {a}, std::move(rows)));
    }
    std::optional<Reachability> reap() { return muster::reap(core, heartbeats, at(), out); }

    CoreState core = core_of(a, all_up({a, b, c, d}));
    HeartbeatMonitor heartbeats{a, core.settings()};
    Effects out;
};

TEST_F(ReaperTest, EverybodyWhomTheDetectorsLostIsAccusedInOneTable) {
    last_heard(b, minutes{1});
    last_heard(c, seconds{0});
    last_heard(d, minutes{1});
    const auto table = reap();
    ASSERT_TRUE(table.has_value());
    EXPECT_EQ(table->all_unreachable_from(a), (std::vector{b, d}));
    EXPECT_EQ(table->version_of(a), 2) << "one step a row";
    EXPECT_EQ(counted(out, "cluster.reaper.unreachable"), 2U);
}

TEST_F(ReaperTest, SkipsTheRoundAfterAStallButNotEveryRound) {
    LocalHealth health{core.settings().failure_detector};
    ReaperGrace grace;
    EXPECT_FALSE(grace.skips(health, out));
    std::vector<bool> skipped;
    for (int round = 0; round < 5; ++round) {
        health.on_timer(at(minutes{round}).monotonic, at(minutes{round} + seconds{5}).monotonic, out);
        skipped.push_back(grace.skips(health, out));
    }
    EXPECT_EQ(skipped, (std::vector{true, true, true, false, true}));
    EXPECT_FALSE(grace.skips(health, out));
    EXPECT_EQ(counted(out, "node.reaper.skipped_late"), 4U);
}

TEST_F(ReaperTest, WhatTwoOthersSayNeedsNoThirdRow) {
    const UniqueAddress e = node("e");
    const Gossip gossip = all_up({a, b, c, d, e});
    const auto accused = [&](const Reachability& rows) {
        const CoreState holder = core_of(a, gossip.with_reachability(rows));
        HeartbeatMonitor monitor{a, holder.settings()};
        monitor.on_published(*holder.membership(), diff_events(nullptr, holder.membership().get()), at());
        monitor.mark_dead(d);
        const auto table = muster::reap(holder, monitor, at(), out);
        return table && !table->is_reachable(a, d);
    };
    const Reachability one = Reachability{}.unreachable(b, d);
    EXPECT_TRUE(accused(one));
    EXPECT_FALSE(accused(one.unreachable(c, d)));
}

TEST_F(ReaperTest, WhereNothingChangedThereIsNoTable) {
    last_heard(b, minutes{1});
    core.held().install(core.gossip().with_reachability(Reachability{}.unreachable(a, b)));
    EXPECT_FALSE(reap().has_value());
    EXPECT_TRUE(out.empty());
}

TEST_F(ReaperTest, TakesBackOnlyWhatThisNodeSaidOfWhoIsHeardAgain) {
    for (const UniqueAddress& peer : {b, c, d}) last_heard(peer, seconds{0});
    const Reachability rows = Reachability{}.unreachable(a, b).terminated(a, c).unreachable(b, d);
    core.held().install(core.gossip().with_reachability(rows));
    const auto table = reap();
    ASSERT_TRUE(table.has_value());
    EXPECT_TRUE(table->is_reachable(a, b));
    EXPECT_EQ(table->status(a, c), ReachabilityStatus::Terminated);
    EXPECT_FALSE(table->is_reachable(b, d));
    EXPECT_EQ(counted(out, "cluster.reaper.reachable"), 1U);
}

TEST_F(ReaperTest, AMemberThatIsExitingFallsSilentWithoutAWarning) {
    hold({up(a, 1), member(b, MemberStatus::Exiting, 2), up(c, 3)});
    last_heard(b, minutes{1});
    last_heard(c, minutes{1});
    EXPECT_TRUE(reap().has_value());
    const auto logs = of_type<effect::Log>(out);
    ASSERT_EQ(logs.size(), 2U);
    EXPECT_EQ(logs[0].level, LogLevel::Info);
    EXPECT_EQ(logs[1].level, LogLevel::Warning);
}

TEST_F(ReaperTest, ADetectorOfWhoIsNoMemberAccusesNobody) {
    last_heard(node("x"), minutes{1});
    EXPECT_FALSE(reap().has_value());
}

} // namespace
} // namespace muster::testing
