// SPDX-License-Identifier: Apache-2.0
/// The fault `starve`: what `combined` draws, and what it excuses.
#include "../simulation/service/excuses.hpp"
#include <algorithm>
#include <gtest/gtest.h>
#include <set>

namespace muster::sim::shortage_scenario_test {
namespace {

using namespace std::chrono_literals;
using Kind = Fault::Kind;

Fault shortage(std::vector<std::size_t> nodes, Duration longest_stall) {
    return {15s, Kind::Starve, std::move(nodes), {}, 90s, longest_stall.count()};
}

Scenario five_members() {
    Scenario s;
    s.nodes = s.bootstrap_expect = 5;
    s.stable_after = 20s;
    s.supervisor = 2s;
    s.orchestrated = s.unstable_guard = s.rejoin = s.singleton = true;
    s.tells_per_second = 0;
    s.quiet = 1s;
    return s;
}

TEST(ShortageScenario, IsDrawnOnAllNodesAndOnSomeAloneAndBesideADeathOrACut) {
    std::set<std::pair<bool, Kind>> mixes;
    for (std::uint64_t seed = 1; seed <= 4000; ++seed) {
        const Scenario s = Scenario::named("combined", 30, seed).value();
        const Fault& first = s.faults.front();
        if (first.kind != Kind::Starve) continue;
        EXPECT_GT(seed, 1000U);
        EXPECT_GE(first.length, 1min);
        EXPECT_GT(s.fault_time, first.at + first.length + recovery_time(s));
        EXPECT_TRUE(s.singleton && (s.bootstrap_expect_all || s.bootstrap_expect == s.nodes)) << seed;
        EXPECT_EQ(Scenario::from_json(s.to_json()).value(), s);
        const auto hits_all = [&](const Fault& fault) { return fault.nodes.size() == s.nodes; };
        mixes.emplace(std::ranges::any_of(s.faults, hits_all), s.faults.back().kind);
    }
    EXPECT_EQ(mixes.size(), 2U * 4U);
}

TEST(ShortageScenario, ExcusesNoHealthyMajorityAndNoDowningForShortStalls) {
    const Scenario s = five_members();
    World world({.nodes = s.nodes});
    world.start_all();
    const Replicas replicas(s.nodes);

    Excuses of_minority(world, s, replicas);
    of_minority.meet(shortage({3, 4}, 30s));
    EXPECT_TRUE(of_minority.may_be_downed(4));
    EXPECT_FALSE(of_minority.is_at_risk(0) || of_minority.has_excused_center());

    Excuses of_all(world, s, replicas);
    of_all.meet(shortage({0, 1, 2, 3, 4}, 8s));
    EXPECT_TRUE(of_all.may_lack_quorum(0));
    EXPECT_FALSE(of_all.may_be_downed(0));
}

TEST(ShortageScenario, StarvedMonitorsWaitForAMemberThatHealthyOnesRemove) {
    Scenario s = five_members();
    s.faults = {{45s, Kind::Pause, {4}, {}, 45s, 0}};
    EXPECT_EQ(run(s).restarts, 1U);

    s.faults.insert(s.faults.begin(), shortage({0, 1, 2, 3, 4}, 8s));
    const Outcome outcome = run(s);
    EXPECT_EQ(outcome.broken, std::nullopt) << outcome.detail;
    EXPECT_EQ(outcome.restarts, 0U);
}

} // namespace
} // namespace muster::sim::shortage_scenario_test
