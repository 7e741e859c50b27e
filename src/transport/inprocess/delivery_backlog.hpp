// SPDX-License-Identifier: Apache-2.0
#pragma once
/// DeliveryBacklog: keeps a flood of in-process tells from occupying the receiver's loop.
///
/// Each delivery is a posted task, and a loop runs its tasks in order. Heartbeats would therefore wait for
/// all handlers of a flood. So deliveries run at once only for a time budget. The later ones move into this
/// queue, which costs little, and get the same budget in each following loop iteration. Deliveries keep their
/// order. The queue holds only what was in the Runtime's queue, and like that one it has no limit.
#include <chrono>
#include <deque>
#include <memory>
#include <muster/net/runtime.hpp>
#include <muster/unique_function.hpp>
#include <optional>
#include <utility>

namespace muster::transport {

/// For the Runtime's thread.
class DeliveryBacklog {
public:
    static constexpr std::chrono::milliseconds time_budget{10};

    explicit DeliveryBacklog(net::Runtime& runtime) noexcept : runtime_(runtime) {}

    /// Calls `delivery` now or later. `owner` keeps this object alive.
    template <class Action>
    void run(const std::shared_ptr<void>& owner, Action&& delivery) {
        if (!budget_ends_)
            begin_budget(owner);
        else if (!deferred_.empty() || runtime_.monotonic_now() >= *budget_ends_)
            return deferred_.push_back(std::forward<Action>(delivery));
        delivery();
    }
    /// Calls all deferred deliveries now.
    void finish() {
        while (!deferred_.empty()) run_first();
    }

private:
    void run_first() {
        UniqueFunction<void()> first = std::move(deferred_.front());
        deferred_.pop_front();
        first();
    }
    /// The budget is for all tasks that are queued now, so its end is posted behind them.
    void begin_budget(const std::shared_ptr<void>& owner) {
        budget_ends_ = runtime_.monotonic_now() + time_budget;
        runtime_.post([this, owner] {
            if (deferred_.empty()) return budget_ends_.reset();
            // A timer, so that the other timers that are due run first.
            runtime_.schedule(runtime_.monotonic_now(), [this, owner] { resume(owner); });
        });
    }
    void resume(const std::shared_ptr<void>& owner) {
        begin_budget(owner);
        while (!deferred_.empty() && runtime_.monotonic_now() < *budget_ends_) run_first();
    }

    net::Runtime& runtime_;
    std::optional<Instant> budget_ends_; ///< set while the task or the timer of begin_budget() is pending
    std::deque<UniqueFunction<void()>> deferred_;
};

} // namespace muster::transport
