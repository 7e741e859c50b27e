// SPDX-License-Identifier: Apache-2.0
/// Scenarios with fair-queues.
#include "recorded_seeds.hpp"
#include <gtest/gtest.h>
#include <muster/sim/world/scenario.hpp>
#include <set>

namespace muster::sim::test {
namespace {

using namespace std::chrono_literals;

TEST(SimFairQueues, AreDrawnForAllNodesOrSomeButForNoRecordedSeed) {
    std::set<std::pair<bool, bool>> drawn;
    for (std::uint64_t seed = 1; seed <= 300; ++seed) {
        const Scenario scenario = Scenario::draw(seed);
        drawn.emplace(scenario.fair_queues, scenario.fair_queues_mixed);
        EXPECT_EQ(Scenario::from_json(scenario.to_json()).value(), scenario) << seed;
    }
    EXPECT_EQ(drawn.size(), 3U);
    for (const std::uint64_t seed : recorded_seeds) EXPECT_FALSE(Scenario::draw(seed).fair_queues) << seed;
    EXPECT_FALSE(Scenario::from_json(R"({"seed": 1})").value().fair_queues);
}

TEST(SimFairQueues, LetABystanderPassASaturatedLink) {
    Scenario scenario;
    scenario.fair_queues = true;
    scenario.association_bytes_max = std::size_t{1} << 20;
    scenario.fault_time = 18s;
    scenario.quiet = 5s;
    scenario.faults = {{9s, Fault::Kind::Narrow, {1}, {}, 9s, 125'000},
                       {10s, Fault::Kind::Saturate, {0}, {1}, 6s, 1000}};
    const Outcome outcome = run(scenario);
    EXPECT_TRUE(outcome.ok()) << outcome.detail;
}

TEST(SimFairQueues, LetABystanderPassSlowRecipientsWithWorkersAndIoLoops) {
    Scenario scenario;
    scenario.fair_queues = scenario.slow_recipients = true;
    scenario.workers = scenario.io_loops = 2;
    scenario.association_bytes_max = std::size_t{64} << 10;
    scenario.fault_time = 40s;
    scenario.quiet = 5s;
    scenario.faults = {{21s, Fault::Kind::Reset, {1}, {}, {}, 0}, {33s, Fault::Kind::Crash, {1}, {}, 1s, 0}};
    const Outcome outcome = run(scenario);
    EXPECT_TRUE(outcome.ok()) << outcome.detail;
}

} // namespace
} // namespace muster::sim::test
