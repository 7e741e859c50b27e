// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Interval: lets a coroutine await a fixed interval on a node's one timer.
///
///     Interval interval{runtime, schedule, first, period};
///     while (co_await interval.tick()) run_round();
#include "tick_schedule.hpp"
#include "trigger.hpp"
#include <memory>
#include <muster/net/runtime.hpp>

namespace muster {

/// For the Runtime's thread. The coroutine is resumed inside TickSchedule::run_due(), so it waits for no
/// other task. A tick at which it is not waiting is skipped.
class Interval {
public:
    /// Joins `schedule`, which must not be waiting for its next() yet.
    Interval(net::Runtime& runtime, TickSchedule& schedule, Instant first, Duration period)
        : state_(std::make_shared<State>(runtime)) {
        const auto on_tick = [state = state_, period] {
            state->due.fire();
            return period;
        };
        const auto on_close = [state = state_] {
            state->is_closed = true;
            state->due.fire();
        };
        schedule.add(first, on_tick, on_close);
    }

    /// Waits for the next tick. False once the schedule is closed; a cancellation does not end the wait.
    net::Task<bool> tick() {
        if (!state_->is_closed) {
            auto due = state_->due.wait();
            co_await std::move(due);
        }
        co_return !state_->is_closed;
    }

private:
    /// Shared, because the end of the Runtime destroys the coroutine and the schedule in any order.
    struct State {
        explicit State(net::Runtime& runtime) : due(runtime) {}

        Trigger due;
        bool is_closed = false;
    };

    std::shared_ptr<State> state_;
};

} // namespace muster
