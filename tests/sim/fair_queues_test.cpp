// SPDX-License-Identifier: Apache-2.0
/// Bystanders beside a backlog.
#include "../simulation/scenario.hpp"
#include "recorded_seeds.hpp"
#include <gtest/gtest.h>

namespace muster::sim::test {
namespace {

using namespace std::chrono_literals;

TEST(SimFairQueues, SlowRecipientsAreDrawnButForNoRecordedSeed) {
    int drawn = 0;
    for (std::uint64_t seed = 1; seed <= 300; ++seed) drawn += Scenario::draw(seed).slow_recipients ? 1 : 0;
    EXPECT_GE(drawn, 10);
    for (const std::uint64_t seed : recorded_seeds)
        EXPECT_FALSE(Scenario::draw(seed).slow_recipients) << seed;
}

TEST(SimFairQueues, LetABystanderPassASaturatedLink) {
    Scenario scenario;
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
    scenario.slow_recipients = true;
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
