// SPDX-License-Identifier: Apache-2.0
#pragma once
/// DeliveryBacklog: keeps a flood of in-process tells from occupying the receiver's loop.
///
/// Each delivery is a posted task, and a loop runs its tasks in order. Heartbeats would therefore wait for
/// all handlers of a flood. So deliveries run at once only for first_budget. The later ones move into this
/// queue, which costs little, and get later_budget in each following loop iteration. Deliveries keep their
/// order. The queue holds only what was in the Runtime's queue, and like that one it has no limit.
#include <atomic>
#include <chrono>
#include <cstddef>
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
    /// It is long, because programs may expect a task that they post to run after their earlier tells.
    static constexpr std::chrono::milliseconds first_budget{200};
    static constexpr std::chrono::milliseconds later_budget{10};

    explicit DeliveryBacklog(net::Runtime& runtime) noexcept : runtime_(runtime) {}

    /// Nothing is deferred before this call, because no heartbeat could be late.
    void note_heartbeat() noexcept { has_heartbeats_ = true; }

    // Any thread.
    std::size_t deferred_bytes() const noexcept { return deferred_bytes_; }
    bool shares_loop_with(const DeliveryBacklog& other) const noexcept {
        return &runtime_ == &other.runtime_;
    }

    /// Calls `delivery` now or later. `owner` keeps this object alive.
    template <class Action>
    void run(const std::shared_ptr<void>& owner, Action&& delivery, std::size_t bytes = 0) {
        if (!has_heartbeats_) return delivery();
        if (!budget_ends_)
            begin_budget(owner, first_budget);
        else if (!deferred_.empty() || runtime_.monotonic_now() >= *budget_ends_)
            return defer({std::forward<Action>(delivery), bytes});
        delivery();
    }
    /// Calls all deferred deliveries now.
    void finish() {
        while (!deferred_.empty()) run_first();
    }

private:
    struct Deferred {
        UniqueFunction<void()> delivery;
        std::size_t bytes = 0;
    };

    void defer(Deferred last) {
        deferred_.push_back(std::move(last));
        deferred_bytes_ += deferred_.back().bytes;
    }
    void run_first() {
        Deferred first = std::move(deferred_.front());
        deferred_.pop_front();
        deferred_bytes_ -= first.bytes;
        first.delivery();
    }
    /// The budget is for all tasks that are queued now, so its end is posted behind them.
    void begin_budget(const std::shared_ptr<void>& owner, Duration budget) {
        budget_ends_ = runtime_.monotonic_now() + budget;
        runtime_.post([this, owner] {
            if (deferred_.empty()) return budget_ends_.reset();
            // A timer, so that the other timers that are due run first.
            runtime_.schedule(runtime_.monotonic_now(), [this, owner] { resume(owner); });
        });
    }
    void resume(const std::shared_ptr<void>& owner) {
        begin_budget(owner, later_budget);
        while (!deferred_.empty() && runtime_.monotonic_now() < *budget_ends_) run_first();
    }

    net::Runtime& runtime_;
    bool has_heartbeats_ = false;
    std::optional<Instant> budget_ends_; ///< set while the task or the timer of begin_budget() is pending
    std::deque<Deferred> deferred_;
    std::atomic<std::size_t> deferred_bytes_{0};
};

} // namespace muster::transport
