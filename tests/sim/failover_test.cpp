// SPDX-License-Identifier: Apache-2.0
/// Which random scenarios have failover-after (protocol.md §15.11).
#include "../simulation/default_times.hpp"
#include "../simulation/scenario.hpp"
#include "recorded_seeds.hpp"
#include <gtest/gtest.h>

namespace muster::sim::test {
namespace {

using namespace std::chrono_literals;

TEST(FailoverAfter, IsDrawnAloneAndMixedButNotByRecordedSeeds) {
    int alone = 0;
    int mixed = 0;
    for (std::uint64_t seed = 1; seed <= 1000; ++seed) // half of them run the default times instead
        if (const Scenario s = Scenario::draw(seed); s.failover_after != 0s && s.crash_after == 0s)
            ++(s.failover_mixed ? mixed : alone);
    EXPECT_GE(alone, 15);
    EXPECT_GE(mixed, 3);
    for (const std::uint64_t seed : recorded_seeds)
        EXPECT_TRUE(draws_default_times(seed) || Scenario::draw(seed).failover_after == 0s) << seed;
}

} // namespace
} // namespace muster::sim::test
