// SPDX-License-Identifier: Apache-2.0
/// A healthy majority never stops, and a removed minority does (protocol.md §15.5). The settings are the
/// defaults.
#include "../simulation/promises.hpp"
#include "../simulation/survival_scenario.hpp"
#include <algorithm>
#include <gtest/gtest.h>
#include <muster/sim/world/checker.hpp>
#include <set>

namespace muster::sim::test::survival {
namespace {

using namespace std::chrono_literals;
using Kind = Fault::Kind;

Scenario with_defaults(std::size_t nodes, std::vector<Fault> faults) {
    Scenario s;
    s.nodes = nodes;
    s.stable_after = 20s;
    s.unstable_guard = true;
    s.tells_per_second = 0;
    s.fault_time = 50s;
    s.quiet = dead_removed_within + 1s;
    s.faults = std::move(faults);
    return s;
}

Fault fault(Duration at, Kind kind, std::size_t node, Duration length = {}) {
    return {at, kind, {node}, {}, length, 0};
}

void expect_survival(const Scenario& s) {
    ASSERT_TRUE(is_survivable_unrest(s)) << s.to_json();
    const Outcome outcome = run(s);
    EXPECT_TRUE(outcome.ok()) << outcome.broken.value_or("") << ": " << outcome.detail << "\n" << s.to_json();
}

TEST(Survival, TwoOfThreeOutliveADeathAndABriefOutage) {
    for (const Kind kind : {Kind::Pause, Kind::Partition})
        for (const std::size_t node : {0U, 1U})
            expect_survival(with_defaults(3, {fault(20s, Kind::PowerOff, 2), fault(37s, kind, node, 2s)}));
}

TEST(Survival, ThreeOfFiveAndTheReplacementsOutliveTwoDeaths) {
    expect_survival(with_defaults(7, {fault(20s, Kind::PowerOff, 4), fault(25s, Kind::Start, 5),
                                      fault(37s, Kind::PowerOff, 3), fault(42s, Kind::Start, 6)}));
}

TEST(Survival, HoldsForTheFirstSeeds) {
    for (std::uint64_t seed = 1; seed <= 6; ++seed)
        expect_survival(Scenario::named("survival", 5, seed).value());
}

TEST(Survival, IsPromisedOnlyToAQuorumWithDeadJoinersCountedAgainstIt) {
    Scenario s = with_defaults(4, {fault(20s, Kind::Start, 3), fault(21s, Kind::Crash, 0)});
    EXPECT_EQ(s.protected_nodes(), (std::vector<std::size_t>{1, 2, 3}));
    s.faults.push_back(fault(22s, Kind::Crash, 3));
    EXPECT_FALSE(is_survivable_unrest(s));
    s.faults[1].nodes = {2};
    EXPECT_TRUE(is_survivable_unrest(s)) << "the lowest address wins the tie";
}

TEST(Survival, FailsIfADeadMemberStays) {
    World world({.nodes = 3});
    world.start_all();
    ASSERT_TRUE(world.run_until_agreed(30s));
    check_dead_are_removed(world);
    EXPECT_NO_THROW(world.run_for(1s));
    world.power_off(2);
    check_dead_are_removed(world);
    EXPECT_THROW(world.run_for(1s), Violation);
}

TEST(SurvivalScenario, DrawsEverySizeAndKindOfFaultAndAlwaysPromisesSurvival) {
    std::set<std::size_t> sizes;
    std::set<std::pair<Kind, bool>> kinds;
    for (std::uint64_t seed = 1; seed <= 500; ++seed) {
        const Scenario s = Scenario::named("survival", 30, seed).value();
        ASSERT_TRUE(s.validate().has_value() && is_survivable_unrest(s)) << s.to_json();
        sizes.insert(s.nodes -
                     static_cast<std::size_t>(std::ranges::count(s.faults, Kind::Start, &Fault::kind)));
        for (const Fault& one : s.faults) kinds.emplace(one.kind, one.length > 0s);
    }
    EXPECT_EQ(sizes.size(), 28U);
    EXPECT_EQ(kinds.size(), 9U) << "starts, pauses, cuts, and three ends with and without a restart";
}

TEST(FlappingMinority, StopsWithinTheRemovalMarginAndTakesNobodyAlong) {
    for (std::uint64_t seed = 1; seed <= 4; ++seed) {
        const Scenario s = Scenario::named("flapping-minority", 7, seed).value();
        EXPECT_GT(2 * s.protected_nodes().size(), s.nodes);
        const Outcome outcome = run(s);
        EXPECT_TRUE(outcome.ok()) << outcome.broken.value_or("") << ": " << outcome.detail << "\n"
                                  << s.to_json();
    }
}

TEST(DrawnGuard, IsMostlyOnWhereItSparesAQuorum) {
    int on = 0;
    int off = 0;
    for (std::uint64_t seed = 1; seed <= 500; ++seed)
        if (const Scenario s = Scenario::draw(seed); votes(s)) ++(s.unstable_guard ? on : off);
    EXPECT_GT(on, 8 * off);
    EXPECT_GT(off, 0);
}

} // namespace
} // namespace muster::sim::test::survival
