// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The callers that wait for one event of a node.
#include <list>
#include <muster/node/completion.hpp>
#include <utility>

namespace muster {

/// A caller that has cancelled stays until the list has doubled, so that add() takes constant time on
/// average. Unlike with SweepThreshold a short list is swept too: it holds memory of the callers' allocators.
class Waiters {
public:
    using Waiter = detail::Completer<result<void>>;

    void add(Waiter waiter) {
        if (waiters_.size() >= sweep_at_) {
            std::erase_if(waiters_, [](const Waiter& one) { return one.pending->is_over(); });
            sweep_at_ = 2 * waiters_.size();
        }
        waiters_.push_back(std::move(waiter));
    }
    void complete(const result<void>& outcome) {
        sweep_at_ = 0;
        for (Waiter& waiter : std::exchange(waiters_, {})) waiter(outcome);
    }
    /// Each caller fails with closed.
    void clear() noexcept { waiters_.clear(); }
    bool empty() const noexcept { return waiters_.empty(); }

private:
    std::list<Waiter> waiters_;
    std::size_t sweep_at_ = 0;
};

} // namespace muster
