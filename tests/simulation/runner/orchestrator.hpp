// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What Kubernetes or an autoscaler does: it replaces nodes at new addresses, rolls out by readiness, and
/// scales in. Fault::Kind::Start scales out.
#include "network_faults.hpp"
#include "supervisor.hpp"

namespace muster::sim {

bool needs_orchestrator(const Fault& fault);
result<void> validate_orchestration(const Scenario& scenario);

class Orchestrator {
public:
    Orchestrator(World& world, const Scenario& scenario, Replicas& replicas, Supervisor& supervisor,
                 NetworkFaults& network)
        : world_(world), s_(scenario), replicas_(replicas), supervisor_(supervisor), network_(network) {}

    /// `fault` names replicas, and must outlive the run.
    void begin(const Fault& fault);
    /// Crash loops end. A rollout goes on to its last node.
    void calm() noexcept { is_calm_ = true; }
    bool is_busy() const noexcept { return pending_steps_ != 0; }

private:
    void after(Duration delay, UniqueFunction<void()> step);
    void start(const Fault& fault, std::size_t replica);
    void kill(const Fault& fault, std::size_t machine, bool is_silent);
    void ask_to_leave(const Fault& fault, std::size_t machine);
    void replace(const Fault& fault, std::size_t replica);
    void crash_again(const Fault& fault, std::size_t replica, Instant until);
    void roll(const Fault& fault, std::size_t position);
    void retire(const Fault& rollout, std::size_t machine, UniqueFunction<void()> then);
    /// The machine loses power if its process still runs at the deadline.
    void when_stopped(std::size_t machine, Instant deadline, UniqueFunction<void()> then);
    void when_ready(std::size_t replica, Instant deadline, UniqueFunction<void()> then);
    void scale_in(const Fault& fault, std::size_t replica);

    World& world_;
    const Scenario& s_;
    Replicas& replicas_;
    Supervisor& supervisor_;
    NetworkFaults& network_;
    std::size_t pending_steps_ = 0;
    bool is_calm_ = false;
};

} // namespace muster::sim
