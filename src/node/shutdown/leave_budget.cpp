// SPDX-License-Identifier: Apache-2.0
#include "leave_budget.hpp"

#include <algorithm>

namespace muster {
namespace {

Duration drain_time_of(const DaemonConfig& config) {
    const std::chrono::milliseconds accepted_for = config.cluster.quarantine_removed_node_after;
    return accepted_for - std::min(config.transport_shutdown_timeout, accepted_for * 2 / 5);
}

} // namespace

LeaveBudget::LeaveBudget(const DaemonConfig& config, Instant now, Instant deadline)
    : start_(std::min(now, deadline)), deadline_(deadline), drain_time_(drain_time_of(config)),
      routing_time_(std::min<Duration>(
          drain_time_, config.shutdown_phase(ShutdownPhase::BeforeActorSystemTerminate).timeout)) {}

Instant LeaveBudget::brief_routing_end(Instant began, Instant phase_end) const noexcept {
    return std::min(began + std::min(routing_time_, (phase_end - began) / 2),
                    start_ + (deadline_ - start_) / 2);
}

Instant LeaveBudget::rounds_end(Duration later_tasks) const noexcept {
    return deadline_ - std::min<Duration>((deadline_ - start_) / 2, exit_reserve + later_tasks);
}

Instant LeaveBudget::follow_up_end(Instant began, Duration later_tasks) const noexcept {
    return std::min(began + routing_time_, rounds_end(later_tasks));
}

// The exit from the cluster may have yet to follow the next two, and takes about ten link delays.
Instant LeaveBudget::last_messages_end(Instant began) const noexcept { return leaving(6, began); }

Instant LeaveBudget::last_work_end(Instant began) const noexcept { return leaving(4, began); }

Instant LeaveBudget::drain_end(Instant removed_at) const noexcept {
    return std::min(removed_at + drain_time_, deadline_ - drain_reserve());
}

Instant LeaveBudget::transport_end(Instant began) const noexcept { return leaving(2, began); }

Instant LeaveBudget::last_tells_end(Instant began) const noexcept { return leaving(1, began); }

Duration LeaveBudget::drain_reserve() const noexcept {
    return std::min<Duration>((deadline_ - start_) / 4, drain_reserve_max);
}

Instant LeaveBudget::leaving(int quarters_of_drain_reserve, Instant began) const noexcept {
    const Duration reserve = drain_reserve() * quarters_of_drain_reserve / 4;
    return deadline_ - std::clamp<Duration>((deadline_ - std::max(began, start_)) / 2, {}, reserve);
}

} // namespace muster
