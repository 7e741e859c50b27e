// SPDX-License-Identifier: Apache-2.0
/// Scenarios with load. scenario_test.cpp runs the named ones.
#include "../simulation/scenario.hpp"
#include "recorded_seeds.hpp"
#include <algorithm>
#include <gtest/gtest.h>

namespace muster::sim::test {
namespace {

using namespace std::chrono_literals;

bool draws_load(std::uint64_t seed) {
    return std::ranges::count(Scenario::draw(seed).faults, Fault::Kind::Saturate, &Fault::kind) != 0;
}

/// Node 0 saturates node 1 with tells of 1000 bytes for four seconds.
Scenario saturated_through(Fault::Kind bottleneck, std::int64_t amount) {
    Scenario scenario;
    scenario.tells_per_second = 0;
    scenario.association_bytes_max = 65'536;
    scenario.fault_time = 15s;
    scenario.quiet = 5s;
    scenario.faults = {{9s, bottleneck, {1}, {}, 6s, amount},
                       {10s, Fault::Kind::Saturate, {0}, {1}, 4s, 1000}};
    return scenario;
}

TEST(SimLoad, HandlersLimitTheRateOfASaturatingSender) {
    const Outcome outcome = run(saturated_through(Fault::Kind::Busy, 2'000'000));
    EXPECT_TRUE(outcome.ok()) << outcome.detail;
    EXPECT_NEAR(static_cast<double>(outcome.tells), 2000, 200);
}

TEST(SimLoad, BandwidthLimitsTheRateOfASaturatingSender) {
    const Outcome outcome = run(saturated_through(Fault::Kind::Narrow, 250'000));
    EXPECT_TRUE(outcome.ok()) << outcome.detail;
    EXPECT_NEAR(static_cast<double>(outcome.tells), 1000, 100);
}

TEST(SimLoad, TheReceiversOfASaturatingSenderShareTheBandwidthOfItsHost) {
    Scenario scenario = saturated_through(Fault::Kind::NarrowHost, 500'000);
    scenario.faults[0].nodes = {0};
    scenario.faults[1].others = {1, 2};
    EXPECT_TRUE(scenario.has_only_load());
    const Outcome outcome = run(Scenario::from_json(scenario.to_json()).value());
    EXPECT_TRUE(outcome.ok()) << outcome.detail;
    EXPECT_NEAR(static_cast<double>(outcome.tells), 2000, 200);
}

TEST(SimLoad, RecordedSeedsWithLoadDrawNoBandwidthPerHost) {
    for (const std::uint64_t seed : {8U, 112U, 113U, 139U, 151U, 448U})
        EXPECT_EQ(std::ranges::count(Scenario::draw(seed).faults, Fault::Kind::NarrowHost, &Fault::kind), 0);
}

/// Round trips take 40 to 120 ms. A window at its minimum would carry a tenth of the link's rate.
TEST(SimLoad, JitterDoesNotCollapseTheRateOfASaturatingSender) {
    Scenario scenario = saturated_through(Fault::Kind::Narrow, 250'000);
    scenario.distance = Scenario::Distance::Wan;
    scenario.association_bytes_max = 524'288;
    scenario.fault_time = 32s;
    for (Fault& fault : scenario.faults) fault.length += 16s;
    const Outcome outcome = run(scenario);
    EXPECT_TRUE(outcome.ok()) << outcome.detail;
    EXPECT_GT(outcome.tells, 3000U) << "the link carries 5500";
}

TEST(SimLoad, BusyHandlersAndSaturatedLinksAllowNoUnreachableNode) {
    for (const auto* name : {"busy-handlers", "saturated-links"})
        EXPECT_TRUE(Scenario::named(name, 3, 1)->has_only_load()) << name;
}

TEST(SimLoad, BlockingHandlersAndNetworkFaultsAreMoreThanLoad) {
    EXPECT_FALSE(saturated_through(Fault::Kind::Busy, 50'000'000).has_only_load());
    EXPECT_FALSE(saturated_through(Fault::Kind::Narrow, 2000).has_only_load());
    EXPECT_FALSE(saturated_through(Fault::Kind::Partition, 0).has_only_load());
}

TEST(SimLoad, RejectsAmountsOutOfRange) {
    EXPECT_FALSE(saturated_through(Fault::Kind::Busy, 0).validate());
    Scenario scenario = saturated_through(Fault::Kind::Busy, 50'000);
    EXPECT_TRUE(scenario.validate());
    scenario.faults[1].amount = 0;
    EXPECT_FALSE(scenario.validate());
    EXPECT_FALSE(Scenario::from_json(R"({"socket_buffer_bytes": 1})"));
}

TEST(SimLoad, IsDrawnAloneAndWithOtherFaults) {
    int alone = 0;
    int mixed = 0;
    for (std::uint64_t seed = 1; seed <= 500; ++seed)
        if (draws_load(seed)) ++(Scenario::draw(seed).has_only_load() ? alone : mixed);
    EXPECT_GE(alone, 8);
    EXPECT_GE(mixed, 8);
}

TEST(SimLoad, IsNotDrawnByEarlierRecordedSeeds) {
    for (const std::uint64_t seed : recorded_seeds) EXPECT_FALSE(draws_load(seed)) << seed;
}

} // namespace
} // namespace muster::sim::test
