// SPDX-License-Identifier: Apache-2.0
/// The times of a leave, as values.
#include "node/shutdown/leave_budget.hpp"
#include "transport/session/last_tells.hpp"
#include <gtest/gtest.h>

namespace muster::leave_budget_test {
namespace {

using namespace std::chrono_literals;

constexpr Instant start{1000s};

TEST(LeaveBudget, IsTheSumOfThePhasesWithoutAnExitDeadline) {
    DaemonConfig config;
    const Instant usual = LeaveBudget{config, start}.rounds_end({});
    EXPECT_EQ(usual, start + config.shutdown_time_max() - 5s);
    config.shutdown_phase(ShutdownPhase::ServiceStop).timeout += 30s;
    EXPECT_EQ((LeaveBudget{config, start}.rounds_end({})), usual + 30s);
}

TEST(LeaveBudget, LeavesLaterTasksTheirTimeButGivesTheRoundsAtLeastHalf) {
    const LeaveBudget budget{{}, start, start + 60s};
    EXPECT_EQ(budget.rounds_end({}), start + 55s);
    EXPECT_EQ(budget.rounds_end(10s), start + 45s);
    EXPECT_EQ(budget.rounds_end(1h), start + 30s);
}

TEST(LeaveBudget, EndsEveryStepBeforeTheDeadlineEvenIfAllTakeTheirWholeTime) {
    for (const Duration total : {Duration{100ms}, Duration{2s}, Duration{10s}, Duration{1h}}) {
        const LeaveBudget budget{{}, start, start + total};
        Instant now = budget.brief_routing_end(start, start + 10s);
        now = std::max(now, budget.rounds_end({}));
        EXPECT_EQ(budget.follow_up_end(now, {}), now);
        for (const auto step : {&LeaveBudget::last_messages_end, &LeaveBudget::last_work_end,
                                &LeaveBudget::transport_end, &LeaveBudget::last_tells_end}) {
            const Instant end = (budget.*step)(now);
            EXPECT_GT(end, now);
            now = end;
        }
        EXPECT_LT(now, start + total);
    }
}

TEST(LeaveBudget, GivesTheDrainThreeSecondsFromTheRemoval) {
    const LeaveBudget budget{{}, start, start + 60s};
    EXPECT_EQ(budget.drain_end(start + 1s), start + 4s);
    EXPECT_EQ(budget.drain_end(start + 58s), start + 59500ms);
}

TEST(LastTellsOfASession, AreAwaitedUntilTheSenderAnswersOrFallsSilent) {
    transport::LastTells tells;
    tells.note_received(10, start);
    EXPECT_TRUE(tells.are_awaited(start, start + 2900ms));
    EXPECT_FALSE(tells.are_awaited(start, start + 3s));
    tells.note_received(20, start + 2s);
    EXPECT_TRUE(tells.are_awaited(start, start + 3s));
    tells.on_tells_sent();
    EXPECT_FALSE(tells.are_awaited(start, start + 3s));
}

TEST(LastTellsOfASession, AreAwaitedOnlyBrieflyFromAnIdleSender) {
    transport::LastTells tells;
    tells.note_received(10, start - 1min);
    tells.note_received(10, start);
    EXPECT_TRUE(tells.are_awaited(start, start + 100ms));
    EXPECT_FALSE(tells.are_awaited(start, start + 200ms));
}

} // namespace
} // namespace muster::leave_budget_test
