// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The callers that wait for one event of a node.
#include "base/sweep_threshold.hpp"
#include <list>
#include <muster/node/completion.hpp>
#include <utility>

namespace muster {

/// A caller that has cancelled stays until the next sweep.
class Waiters {
public:
    using Waiter = detail::Completer<result<void>>;

    void add(Waiter waiter) {
        sweep_.sweep_if_reached(waiters_, [](const Waiter& one) { return one.pending->is_over(); });
        waiters_.push_back(std::move(waiter));
    }
    void complete(const result<void>& outcome) {
        for (Waiter& waiter : std::exchange(waiters_, {})) waiter(outcome);
    }
    /// Each caller fails with closed.
    void clear() noexcept { waiters_.clear(); }
    bool empty() const noexcept { return waiters_.empty(); }

private:
    std::list<Waiter> waiters_;
    SweepThreshold sweep_;
};

} // namespace muster
