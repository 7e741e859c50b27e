// SPDX-License-Identifier: Apache-2.0
/// Each test gives the checker of Actors a history that breaks one rule.
#include "../simulation/actors/actor_history.hpp"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace muster::sim::test {
namespace {

using namespace std::chrono_literals;

/// The entity `first` has handled one message.
class ActorChecker : public testing::Test {
protected:
    using Id = ActorHistory::Id;
    using Turn = ActorHistory::Turn;

    ActorChecker() { history.delivered(first, sender, history.next_id(), false); }
    Id start(StartReason reason, ActorHistory::Stamp with) {
        return history.started({0, "k"}, "n", reason, with);
    }
    void stop(StopReason reason) {
        history.stops(first, reason);
        history.destroyed(first);
    }
    void expect_only(const char* invariant) {
        EXPECT_THAT(std::exchange(broken, {}), testing::ElementsAre(invariant));
    }
    std::string debt() const { return history.first_debt().value_or(std::pair{"", ""}).first; }
    void TearDown() override { EXPECT_THAT(broken, testing::IsEmpty()); }

    Instant now{};
    std::vector<std::string> broken;
    ActorHistory history{
        {.is_graceful = true, .idle_timeout = 1s},
        [this] { return now; },
        [this](const std::string& invariant, const std::string&) { broken.push_back(invariant); }};
    const Id sender = history.next_id();
    const Id first = start(StartReason::New, 0);
    const ActorHistory::Stamp state = history.changed(first, 0);
};

TEST_F(ActorChecker, ReportsAStartBesideAHealthyEntity) {
    start(StartReason::Moved, state);
    expect_only("actor-two-owners");
}

TEST_F(ActorChecker, LetsAFrozenEntityExistButNotRun) {
    history.excuse_losses();
    start(StartReason::Lost, 0);
    EXPECT_THAT(broken, testing::IsEmpty());
    history.acts(first);
    expect_only("actor-two-owners");
}

TEST_F(ActorChecker, LetsOnlyInterleavingTurnsOverlap) {
    history.entered(first, Turn::Ordinary);
    history.entered(first, Turn::Interleaving);
    history.entered(first, Turn::Ordinary);
    expect_only("actor-turn");
    history.left(first, Turn::Ordinary);
    history.entered(first, Turn::Stop);
    expect_only("actor-turn");
}

TEST_F(ActorChecker, ReportsATurnDuringTheStartOrAfterTheStop) {
    history.entered(first, Turn::Start);
    history.entered(first, Turn::Interleaving);
    expect_only("actor-turn");
    history.left(first, Turn::Start);
    history.stops(first, StopReason::Moved);
    history.entered(first, Turn::Interleaving);
    history.entered(first, Turn::Ordinary);
    expect_only("actor-turn");
}

TEST_F(ActorChecker, OrdersInterleavingAndOrdinaryMessagesApart) {
    history.delivered(first, sender, 102, true);
    history.delivered(first, sender, 101, false);
    EXPECT_THAT(broken, testing::IsEmpty());
    history.delivered(first, sender, 102, true);
    expect_only("entity-order");
    history.delivered(first, sender, 101, false);
    expect_only("entity-order");
    history.delivered(first, sender, 104, true);
    history.delivered(first, sender, 103, true);
    expect_only("entity-order");
}

TEST_F(ActorChecker, ReportsAStaleStateEvenAfterAFailure) {
    history.excuse_losses();
    history.changed(first, state);
    start(StartReason::Moved, state);
    expect_only("actor-state");
}

TEST_F(ActorChecker, ReportsAStateThatAMoveHasLost) {
    stop(StopReason::Moved);
    start(StartReason::New, 0);
    expect_only("actor-state");
}

TEST_F(ActorChecker, LetsAMovedStateBecomeIdleButNotLost) {
    stop(StopReason::Moved);
    now += 1s;
    start(StartReason::Lost, 0);
    expect_only("actor-state");
}

TEST_F(ActorChecker, ReportsAnEarlyPassivation) {
    now += 500ms;
    stop(StopReason::Idle);
    expect_only("actor-state");
}

TEST_F(ActorChecker, WantsEachTimerOnceAndInTime) {
    const Id timer = history.timer_set(first, 1s);
    EXPECT_EQ(debt(), "actor-timer");
    history.timer_rang(first, timer);
    expect_only("actor-timer");
    EXPECT_EQ(debt(), "");
    now += 1s;
    history.timer_rang(first, timer);
    expect_only("actor-timer");
}

TEST_F(ActorChecker, WantsEachTellUnlessSomethingFails) {
    history.accepted(100, "k");
    EXPECT_EQ(debt(), "entity-lost");
    history.excuse_losses();
    EXPECT_EQ(debt(), "");
}

TEST_F(ActorChecker, WantsEachReminderWhateverFails) {
    history.excuse_losses();
    history.reminder_set(first, 100);
    EXPECT_EQ(debt(), "actor-reminder-lost");
    history.reminder_handled(100);
    EXPECT_EQ(debt(), "");
}

TEST_F(ActorChecker, KeepsAnAcknowledgedSaveWhateverFails) {
    history.excuse_losses();
    const auto unsaved = history.changed(first, state);
    history.saved(first, state);
    start(StartReason::Loaded, unsaved);
    start(StartReason::Loaded, state);
    EXPECT_THAT(broken, testing::IsEmpty());
    const Id empty = start(StartReason::Lost, 0);
    expect_only("actor-save-lost");
    history.saved(empty, history.changed(empty, 0));
    expect_only("actor-save-lost");
}

} // namespace
} // namespace muster::sim::test
