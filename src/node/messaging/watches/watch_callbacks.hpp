// SPDX-License-Identifier: Apache-2.0
#pragma once
/// WatchCallbacks: makes the callbacks of ended watches, in order and within the loop's time budget.
#include "net/time_budget.hpp"
#include <deque>
#include <memory>

namespace muster {

/// The Runtime's thread. It holds at most one callback for each watch.
class WatchCallbacks : public std::enable_shared_from_this<WatchCallbacks> {
public:
    explicit WatchCallbacks(net::Runtime& runtime) noexcept : runtime_(runtime) {}

    /// `callback` must not throw. It may do anything else, so it never runs inside this call.
    void add(UniqueFunction<void()> callback) {
        waiting_.push_back(std::move(callback));
        if (!std::exchange(is_scheduled_, true)) runtime_.post([self = shared_from_this()] { self->run(); });
    }
    /// The node has ended, and its loop may have no further iteration.
    void lift_budget() {
        has_budget_ = false;
        if (is_scheduled_) runtime_.post([self = shared_from_this()] { self->run(); });
    }

private:
    void run() {
        for (net::TimeBudget budget{&runtime_}; !waiting_.empty(); waiting_.pop_front()) {
            if (has_budget_ && budget.is_over()) {
                runtime_.schedule(runtime_.monotonic_now(), [self = shared_from_this()] { self->run(); });
                return;
            }
            waiting_.front()();
        }
        is_scheduled_ = false;
    }

    net::Runtime& runtime_;
    std::deque<UniqueFunction<void()>> waiting_;
    bool is_scheduled_ = false;
    bool has_budget_ = true;
};

} // namespace muster
