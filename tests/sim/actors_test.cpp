// SPDX-License-Identifier: Apache-2.0
/// Scenarios with Actors. The stage `seeds` of tests/run draws more of them.
#include "../simulation/scenario.hpp"
#include <gtest/gtest.h>
#include <set>

namespace muster::sim::test {
namespace {

using namespace std::chrono_literals;

Scenario drawn_actors(std::uint64_t seed) { return Scenario::named("actors", 7, seed).value(); }

Scenario with_long_turns() {
    Scenario scenario;
    scenario.nodes = 5;
    scenario.shards = 8;
    scenario.tells_per_second = 0;
    scenario.actors = Scenario::ActorSettings{.turn_max = 3s};
    scenario.fault_time = 25s;
    scenario.quiet = 1s;
    return scenario;
}

/// A census needs a turn that outlasts the takeover, which the turns of this scenario do not. The tests of
/// moves have one.
TEST(SimActors, ALeaveReachesEveryStepOfALoan) {
    const auto run_with = [](const char* step) {
        Scenario scenario = with_long_turns();
        Fault pause{5s, Fault::Kind::Pause, {0}, {}, 100ms, 0};
        pause.after_hand_over = 0s;
        pause.step = step;
        scenario.faults = {
            pause, {6s, Fault::Kind::Leave, {1, 2}, {}, {}, 0}, {11s, Fault::Kind::Crash, {3}, {}, {}, 0}};
        const Outcome outcome = run(scenario);
        EXPECT_TRUE(outcome.ok()) << step << ": " << outcome.detail;
        return outcome.trace_hash;
    };
    // No offer is aborted, so that aim is the run without the pause.
    const auto undisturbed = run_with("abort");
    for (const char* step : {"loan", "relay", "return"}) EXPECT_NE(run_with(step), undisturbed) << step;
}

/// Without a resolver there is no quorum to grant leases. This also shows that the checker sees two owners.
TEST(SimActors, WithoutAResolverACutOffEntityRunsBesideItsSuccessor) {
    Scenario scenario = with_long_turns();
    scenario.faults = {{5s, Fault::Kind::Partition, {1}, {}, 15s, 0},
                       {6s, Fault::Kind::Down, {0, 1}, {}, {}, 0}};
    EXPECT_EQ(run(scenario).detail, "");
    scenario.strategy = "none";
    EXPECT_EQ(run(scenario).broken, "actor-two-owners");
}

TEST(SimActors, HealthyAsksSucceedBesideEachKindOfSlowParty) {
    for (std::uint64_t seed = 0; seed < 4; ++seed) {
        Scenario scenario;
        scenario.seed = seed; // chooses the kind
        scenario.nodes = 3;
        scenario.shards = 4;
        scenario.tells_per_second = 0;
        scenario.actors = Scenario::ActorSettings{.has_drills = true};
        scenario.fault_time = 1s;
        scenario.quiet = 1s;
        EXPECT_EQ(run(scenario).detail, "") << seed;
    }
}

TEST(SimActors, ANodeThatStopsDuringACensusLeavesNoCoroutine) {
    const Outcome outcome = run(drawn_actors(165));
    EXPECT_TRUE(outcome.ok()) << outcome.detail;
}

TEST(SimActors, AGroupThatOutlastsItsShutdownPhasesLeavesNoTimer) {
    const Outcome outcome = run(drawn_actors(22538));
    EXPECT_TRUE(outcome.ok()) << outcome.detail;
}

TEST(SimActors, ARunIsJudgedOnlyAfterItsLastLeave) {
    const Outcome outcome = run(drawn_actors(20793));
    EXPECT_TRUE(outcome.ok()) << outcome.detail;
}

TEST(SimActors, ASeedGivesTheSameRun) {
    const Outcome first = run(drawn_actors(2));
    EXPECT_TRUE(first.ok()) << first.detail;
    EXPECT_EQ(run(drawn_actors(2)).trace_hash, first.trace_hash);
}

TEST(SimActors, DrawnScenariosAimAtEveryStepOfALoanAndSurviveJson) {
    std::set<std::string> steps;
    for (std::uint64_t seed = 1; seed <= 300; ++seed) {
        const Scenario scenario = drawn_actors(seed);
        const auto back = Scenario::from_json(scenario.to_json());
        ASSERT_TRUE(back.has_value()) << seed << ": " << back.error().message();
        ASSERT_EQ(*back, scenario) << seed;
        for (const Fault& fault : scenario.faults) steps.insert(fault.step);
    }
    for (const char* step : {"loan", "relay", "return", "census"}) EXPECT_TRUE(steps.contains(step)) << step;
}

TEST(SimActors, NamesTheSettingThatIsOutOfRange) {
    const auto subject = [](const std::string& actors, const std::string& rest = R"("shards": 1)") {
        const auto scenario = Scenario::from_json(R"({"actors": {)" + actors + "}, " + rest + "}");
        return scenario ? "none" : scenario.error().subject;
    };
    EXPECT_EQ(subject(""), "none");
    EXPECT_EQ(subject("", R"("shards": 0)"), "actors");
    EXPECT_EQ(subject(R"("turn_max_ms": 3001)"), "actors.turn_max_ms");
    EXPECT_EQ(subject(R"("turn_timeout_ms": 0)"), "actors.turn_timeout_ms");
    EXPECT_EQ(subject(R"("idle_timeout_ms": 3)"), "actors.idle_timeout_ms");
    EXPECT_EQ(subject(R"("store_delay_max_ms": 201)"), "actors.store_delay_max_ms");
    EXPECT_EQ(subject(R"("store_failed_permille": 501)"), "actors.store_failed_permille");
    EXPECT_EQ(subject(R"("save_interval_ms": 5)"), "actors.save_interval_ms");
    EXPECT_EQ(
        subject("", R"("shards": 1, "faults": [{"kind": "crash", "nodes": [0], "after_hand_over_us": 0}])"),
        "faults[0].after_hand_over");
}

} // namespace
} // namespace muster::sim::test
