// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The reports of the I/O loops, on their way into the node.
#include "transport/common/context.hpp"
#include <deque>

namespace muster::transport {

/// Runs reports in the order of their arrival, for a bounded time per loop iteration. The loops that send
/// them limit their number. The node's loop.
class ReportQueue {
public:
    explicit ReportQueue(Context& node) : node_(node), next_iteration_(node.runtime, [this] { run(); }) {}

    void add(UniqueFunction<void()> report);
    /// While it is held, reports wait.
    void set_held(bool is_held);
    bool is_held() const noexcept { return is_held_; }
    /// Drops what waits, and what comes later.
    void stop();

private:
    void schedule();
    void run();

    Context& node_;
    std::deque<UniqueFunction<void()>> reports_;
    DeadlineTimer next_iteration_;
    bool is_held_ = false;
    bool is_stopped_ = false;
};

} // namespace muster::transport
