// SPDX-License-Identifier: Apache-2.0
#pragma once
/// TimeBudget: how long a series of short steps may keep its loop (internals/time-budgets.md).
#include <muster/net/runtime.hpp>

namespace muster::net {

/// The steps within one budget are a *batch*. The next batch starts from a timer, because a posted task would
/// run before the loop's timers and sockets.
class TimeBudget {
public:
    static constexpr Duration usual_time = std::chrono::microseconds{500};
    /// It bounds a batch in virtual time.
    static constexpr std::size_t steps_max = 1024;

    /// `loop` is null on an application's executor, where only the steps count.
    explicit TimeBudget(const Runtime* loop, Duration time = usual_time) noexcept
        : loop_(loop), time_(time) {}

    /// Counts a step. The time runs from the first call, which returns false.
    bool is_over() noexcept {
        const Instant now = loop_ ? loop_->monotonic_now() : Instant{};
        if (steps_++ == 0) ends_at_ = now + time_;
        return steps_ >= steps_max || now >= ends_at_;
    }

private:
    const Runtime* loop_;
    Duration time_;
    std::size_t steps_ = 0;
    Instant ends_at_{};
};

} // namespace muster::net
