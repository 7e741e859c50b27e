// SPDX-License-Identifier: Apache-2.0
#include "iteration_watch.hpp"

#include "net/send_budget.hpp"
#include "sim/process.hpp"
#include <algorithm>
#include <fmt/format.h>

namespace muster::sim {

void IterationWatch::on_call() noexcept {
    const net::SendBudget& running = net::SendBudget::of_this_thread();
    const auto* const loop = dynamic_cast<const Process*>(running.loop());
    if (!loop) return;
    if (running.number() != current_.number)
        current_ = {running.number(), static_cast<std::size_t>(loop->host()), loop->now()};

    const Duration span = loop->now() - current_.first_call_at;
    ++current_.calls;
    if (span >= late_after) ++current_.late_calls;
    most_calls_ = std::max(most_calls_, current_.calls);
    longest_span_ = std::max(longest_span_, span);

    const bool is_blocked = current_.calls > calls_max || current_.late_calls > late_calls_max;
    if (is_blocked && (!blocked_ || blocked_->number == current_.number)) blocked_ = current_;
}

std::optional<std::string> IterationWatch::violation() const {
    if (!blocked_) return std::nullopt;
    return fmt::format(
        "a loop of machine {} made {} application calls in one iteration, {} of them after {} ms; "
        "the limits are {} and {}",
        blocked_->host, blocked_->calls, blocked_->late_calls, late_after.count(), calls_max, late_calls_max);
}

} // namespace muster::sim
