// SPDX-License-Identifier: Apache-2.0
#include "process_supervisor.hpp"

#include "node/node_internals.hpp"
#include <algorithm>

namespace muster::histories {
namespace {

// RestartSec and TimeoutStopSec of the systemd unit.
constexpr std::chrono::seconds restart_delay{2};
constexpr std::chrono::seconds stop_timeout{150};
// As in RestartPolicy. Its header is not installed, and the histories also build against earlier releases.
constexpr Millis first_rejoin_delay{250};
constexpr unsigned rejoin_doublings_max = 5;
constexpr std::chrono::minutes back_off_resets_after{1};

} // namespace

void ProcessSupervisor::start(std::size_t machine) {
    if (world_[machine].running()) return;
    enter(machine, State::Running);
    services_[machine].started_at = world_.now();
    world_.start(machine).daemon().on_stopped([this, machine](ShutdownReason) {
        if (world_[machine].end == sim::End::None) on_stopped(machine);
    });
}

void ProcessSupervisor::stop(std::size_t machine, Kind how, std::optional<Millis> downtime) {
    if (services_[machine].state == State::Absent) return;
    services_[machine].downtime = downtime;
    if (how == Kind::Leave && world_[machine].running()) {
        enter(machine, State::Leaving, stop_timeout);
        return world_.leave(machine);
    }
    how == Kind::Off ? world_.power_off(machine) : world_.crash(machine);
    begin_downtime(machine);
}

bool ProcessSupervisor::has_pending_orders() const {
    return std::ranges::any_of(services_, [](const Service& service) {
        return service.state == State::Leaving || service.state == State::InDowntime;
    });
}

bool ProcessSupervisor::are_all_running() const {
    return std::ranges::all_of(services_, [](const Service& service) {
        return service.state == State::Running || service.state == State::Absent;
    });
}

/// At the timeout a leaver is killed, and any other node starts.
void ProcessSupervisor::enter(std::size_t machine, State state, std::optional<Millis> timeout) {
    services_[machine].state = state;
    const std::uint64_t transition = ++services_[machine].transitions;
    if (!timeout) return;
    world_.after(*timeout, [this, machine, transition] {
        const Service& service = services_[machine];
        if (service.transitions != transition) return;
        service.state == State::Leaving ? stop(machine, Kind::Crash, service.downtime) : start(machine);
    });
}

void ProcessSupervisor::begin_downtime(std::size_t machine) {
    Service& service = services_[machine];
    service.former_cluster.reset();
    service.rejoins_in_a_row = 0;
    enter(machine, service.downtime ? State::InDowntime : State::Absent, service.downtime);
}

void ProcessSupervisor::on_stopped(std::size_t machine) {
    Service& service = services_[machine];
    if (service.state == State::Leaving) return begin_downtime(machine);

    ++unordered_stops_;
    service.former_cluster = NodeInternals{world_[machine].daemon()}.former_cluster();
    if (!service.former_cluster || world_.now() - service.started_at >= back_off_resets_after)
        service.rejoins_in_a_row = 0;
    if (!service.former_cluster) return enter(machine, State::Recovering, restart_delay);

    const unsigned doublings = std::min(service.rejoins_in_a_row++, rejoin_doublings_max);
    enter(machine, State::Recovering, first_rejoin_delay * (1 << doublings));
}

} // namespace muster::histories
