// SPDX-License-Identifier: Apache-2.0
/// Scenarios with workers. scenario_test.cpp runs the named ones.
#include "../simulation/scenario.hpp"
#include "recorded_seeds.hpp"
#include <algorithm>
#include <gtest/gtest.h>

namespace muster::sim::test {
namespace {

using namespace std::chrono_literals;

/// Node 0 saturates node 1 for four seconds, where each tell takes 2 ms.
Scenario busy_workers(std::size_t workers) {
    Scenario scenario;
    scenario.workers = workers;
    scenario.tells_per_second = 0;
    scenario.association_bytes_max = 65'536;
    scenario.fault_time = 15s;
    scenario.quiet = 5s;
    scenario.faults = {{9s, Fault::Kind::Busy, {1}, {}, 6s, Duration{2ms}.count()},
                       {10s, Fault::Kind::Saturate, {0}, {1}, 4s, 1000}};
    return scenario;
}

double tells_in(const Scenario& scenario) {
    const Outcome outcome = run(scenario);
    EXPECT_TRUE(outcome.ok()) << outcome.detail;
    return static_cast<double>(outcome.tells);
}

TEST(SimWorkers, TwoWorkersHandleNearlyTwiceTheTellsOfOne) {
    EXPECT_GT(tells_in(busy_workers(2)), 1.4 * tells_in(busy_workers(1)));
}

TEST(SimWorkers, AStalledWorkerHoldsItsSendersBackAndMakesNobodyUnreachable) {
    Scenario scenario = busy_workers(2);
    scenario.faults.push_back({10s, Fault::Kind::WorkerStall, {1}, {}, 5s, 1});
    ASSERT_TRUE(scenario.has_only_load());
    EXPECT_LT(tells_in(scenario), 1000);
}

TEST(SimWorkers, ASeedGivesTheSameRun) {
    const Scenario scenario = Scenario::named("shards-on-workers", 4, 2).value();
    EXPECT_EQ(run(scenario).trace_hash, run(scenario).trace_hash);
}

TEST(SimWorkers, AreDrawnWithStallsButNotByEarlierRecordedSeeds) {
    int stalled = 0;
    for (std::uint64_t seed = 1; seed <= 500; ++seed) {
        const Scenario scenario = Scenario::draw(seed);
        ASSERT_EQ(Scenario::from_json(scenario.to_json()).value(), scenario) << seed;
        if (std::ranges::count(scenario.faults, Fault::Kind::WorkerStall, &Fault::kind) != 0) ++stalled;
    }
    EXPECT_GE(stalled, 15);
    for (const std::uint64_t seed : recorded_seeds) EXPECT_EQ(Scenario::draw(seed).workers, 0U) << seed;
}

TEST(SimWorkers, RejectsTooManyAndAStallOfOneThatDoesNotExist) {
    for (const char* text :
         {R"({"workers": 17})", R"({"faults": [{"kind": "worker-stall", "nodes": [0]}]})",
          R"({"workers": 2, "faults": [{"kind": "worker-stall", "nodes": [0], "amount": 2}]})"})
        EXPECT_EQ(Scenario::from_json(text).error(), Errc::invalid_argument) << text;
}

} // namespace
} // namespace muster::sim::test
