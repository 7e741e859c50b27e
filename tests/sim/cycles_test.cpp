// SPDX-License-Identifier: Apache-2.0
/// The workload whose handlers await tells to themselves and to each other.
#include "../simulation/scenario.hpp"
#include <gtest/gtest.h>

namespace muster::sim::test {
namespace {

using namespace std::chrono_literals;

TEST(SimCycles, FinishBesideAResetAndACrash) {
    for (const std::uint32_t workers : {0U, 1U}) {
        Scenario scenario;
        scenario.cycles = true;
        scenario.workers = workers;
        scenario.fault_time = 50s;
        scenario.quiet = 5s;
        scenario.faults = {{16s, Fault::Kind::Reset, {1}, {}, {}, 0},
                           {31s, Fault::Kind::Crash, {1}, {}, 1s, 0}};
        const Outcome outcome = run(scenario);
        EXPECT_TRUE(outcome.ok()) << outcome.detail;
    }
}

TEST(SimCycles, AreDrawnForSomeSeeds) {
    int drawn = 0;
    for (std::uint64_t seed = 1; seed <= 400; ++seed) drawn += Scenario::draw(seed).cycles ? 1 : 0;
    EXPECT_GE(drawn, 5);
}

} // namespace
} // namespace muster::sim::test
