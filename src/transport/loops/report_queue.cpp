// SPDX-License-Identifier: Apache-2.0
#include "report_queue.hpp"

#include "base/ensure.hpp"
#include "transport/link/turn_budget.hpp"

namespace muster::transport {

void ReportQueue::add(UniqueFunction<void()> report) {
    MUSTER_ENSURE(node_.runtime.in_runtime_thread(), "reports are queued on the node's loop");
    if (is_stopped_) return;
    reports_.push_back(std::move(report));
    schedule();
}

void ReportQueue::set_held(bool is_held) {
    is_held_ = is_held;
    schedule();
}

void ReportQueue::stop() {
    is_stopped_ = true;
    next_iteration_.set(std::nullopt);
    reports_.clear();
}

/// By a timer, so that all reports of one iteration share its time limit.
void ReportQueue::schedule() {
    if (!reports_.empty() && !is_held_ && !next_iteration_.is_set()) next_iteration_.set(node_.now());
}

void ReportQueue::run() {
    const auto keep = node_.shared_from_this(); // a handler may destroy the transport
    const Instant end = node_.now() + TurnBudget::time_max;
    while (!reports_.empty() && !is_held_) {
        UniqueFunction<void()> report = std::move(reports_.front());
        reports_.pop_front();
        report();
        if (node_.now() < end) continue;
        node_.counters.turns_over.add();
        break;
    }
    schedule();
}

} // namespace muster::transport
