// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A callback that a loop runs again and again, without an allocation for each run.
#include "loop_context.hpp"
#include <muster/unique_function.hpp>

namespace muster::net {

/// It is in the loop's queue at most once, so several posts before a run have the effect of one. Its owner
/// may destroy it while it is queued, but not inside its callback. The loop's thread.
class ReusableTask {
public:
    explicit ReusableTask(UniqueFunction<void()> callback);
    ~ReusableTask();
    ReusableTask(const ReusableTask&) = delete;
    ReusableTask& operator=(const ReusableTask&) = delete;

    /// Queues the callback behind the ready work of `loop`. Never runs it inside the call.
    void post(LoopContext& loop) noexcept;
    /// The callback does not run, unless it is posted again.
    void cancel() noexcept;

private:
    struct Node;

    Node* const node_; ///< owned; a queued one passes to the loop, which cannot take a task out of its queue
};

} // namespace muster::net
