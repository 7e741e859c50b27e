// SPDX-License-Identifier: Apache-2.0
// The limit on connections that a node opens because something is slow (protocol.md §12.9).
#include "cluster/core/dial_budget.hpp"

#include "../core_support.hpp"
#include <gtest/gtest.h>

namespace muster::testing {
namespace {

struct DialBudgetTest : ::testing::Test {
    void become_late(unsigned patience) {
        while (health.patience() < patience) health.on_refuted(now += milliseconds{200}, out);
    }
    unsigned take_all(DialPriority priority) {
        unsigned taken = 0;
        while (taken < 1000 && budget.take(priority, now, out)) ++taken;
        return taken;
    }
    /// What a caller gets in ten seconds, once the burst is spent.
    unsigned sustained() {
        take_all(DialPriority::High);
        unsigned taken = 0;
        for (int step = 0; step < 10'000; ++step) {
            now += milliseconds{1};
            taken += take_all(DialPriority::High);
        }
        return taken;
    }

    LocalHealth health{FailureDetectorSettings::lan()};
    DialBudget budget{health};
    Instant now = at().monotonic;
    Effects out;
};

TEST_F(DialBudgetTest, AllowsFewDialsOfLowPriorityInALargeCluster) {
    budget.set_members(1000);
    EXPECT_EQ(take_all(DialPriority::Low), 1U);
    now += seconds{2};
    EXPECT_EQ(take_all(DialPriority::Low), 0U);
    EXPECT_EQ(take_all(DialPriority::High), 32U);
}

TEST_F(DialBudgetTest, AllowsABurstOfOneSecondHoweverLongItWasUnused) {
    EXPECT_EQ(take_all(DialPriority::High), 32U);
    now += seconds{3600};
    EXPECT_EQ(take_all(DialPriority::High), 32U);
}

TEST_F(DialBudgetTest, CountsWhatItDefers) {
    take_all(DialPriority::High);
    const auto counts = of_type<effect::Count>(out);
    ASSERT_EQ(counts.size(), 1U);
    EXPECT_EQ(counts.front().id, "cluster.dials.deferred");
}

TEST_F(DialBudgetTest, LetsNoDialOfLowPriorityDelayOneOfHighPriority) {
    EXPECT_EQ(take_all(DialPriority::Low), 16U);
    EXPECT_EQ(take_all(DialPriority::High), 32U);
    now += seconds{1};
    EXPECT_EQ(take_all(DialPriority::Low), 0U);
    become_late(LocalHealth::score_max);
    EXPECT_EQ(take_all(DialPriority::Low), 1U);
    EXPECT_EQ(take_all(DialPriority::High), 1U);
}

TEST_F(DialBudgetTest, ShrinksWithTheSquareOfThePatienceButNeverToNothing) {
    EXPECT_EQ(sustained(), 320U);
    become_late(2);
    EXPECT_EQ(sustained(), 80U);
    become_late(LocalHealth::score_max);
    EXPECT_EQ(sustained(), 5U);
}

} // namespace
} // namespace muster::testing
