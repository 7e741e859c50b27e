// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ProcessSupervisor keeps a node running on each machine, as run_service and the shipped systemd unit do
/// together. A downed node rejoins after a back-off and remembers its former cluster. After any other stop
/// that no event has ordered, a new process starts that remembers nothing.
#include "history.hpp"
#include <memory>
#include <muster/sim/world.hpp>

namespace muster::histories {

class ProcessSupervisor {
public:
    explicit ProcessSupervisor(sim::World& world) : world_(world), services_(world.size()) {}

    void start(std::size_t machine);
    /// `how` is Leave, Crash or Off. Without `downtime` the node stays away.
    void stop(std::size_t machine, Kind how, std::optional<Millis> downtime);

    /// For the configuration of the node that is starting.
    std::shared_ptr<const FormerCluster> former_cluster(std::size_t machine) const {
        return services_[machine].former_cluster;
    }
    /// Whether a stop() still waits for the exit or for the restart.
    bool has_pending_orders() const;
    /// Whether every node runs that is meant to.
    bool are_all_running() const;
    /// How often a node has stopped without a stop().
    std::size_t unordered_stops() const { return unordered_stops_; }

private:
    enum class State : std::uint8_t { Absent, Running, Leaving, InDowntime, Recovering };
    struct Service {
        State state = State::Absent;
        std::uint64_t transitions = 0;    ///< each one cancels the timer of the previous state
        std::optional<Millis> downtime{}; ///< of the latest stop()
        Instant started_at{};
        unsigned rejoins_in_a_row = 0;
        std::shared_ptr<const FormerCluster> former_cluster{};
    };

    void enter(std::size_t machine, State state, std::optional<Millis> timeout = {});
    void begin_downtime(std::size_t machine);
    void on_stopped(std::size_t machine);

    sim::World& world_;
    std::vector<Service> services_; ///< by machine
    std::size_t unordered_stops_ = 0;
};

} // namespace muster::histories
