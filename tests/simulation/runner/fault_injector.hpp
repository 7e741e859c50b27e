// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Begins each fault of a scenario when it is due, and passes it to the component that executes it.
#include "../load.hpp"
#include "../shards/move_steps.hpp"
#include "../strangers.hpp"
#include "orchestrator.hpp"
#include "proxy_faults.hpp"
#include <deque>
#include <muster/sim/random.hpp>

namespace muster::sim {

class FaultInjector {
public:
    FaultInjector(World& world, const Scenario& scenario, Replicas& replicas, NodeSettings& settings,
                  HostFaults& hosts, Supervisor& supervisor, Load& load, const Workloads& workloads)
        : world_(world), s_(scenario), replicas_(replicas), settings_(settings), hosts_(hosts),
          supervisor_(supervisor), load_(load), workloads_(workloads) {}

    void schedule();
    /// Ends all faults for good.
    void calm();
    bool is_calm() const noexcept { return is_calm_; }
    bool is_orchestrator_busy() const noexcept { return orchestrator_.is_busy(); }
    void run_faults();

private:
    void begin_when_due(const Fault& m);
    void begin_after_step(const Fault& m, const MoveStep& step);
    /// The task keeps the phase open until the fault has begun.
    void begin_in_phase(const Fault& m, ShutdownPhase phase);
    void check_decided(const Fault& link);
    void begin(const Fault& m);
    /// Timeline entries that the World does not write by itself.
    void note(const Fault& m);
    void kill(const Fault& m);
    void stutter(std::size_t node, Duration beat, Instant until);
    void starve(std::size_t node, Duration longest, Instant until);
    void overload(const Fault& m);
    void down(std::size_t by, std::size_t whom);
    void flood(std::size_t from, std::size_t to, std::int64_t per_second, Instant until);
    void roll(const Fault& m);
    void put_clocks_off(const Fault& m);
    void make_foreign(const Fault& m);
    void end_foreign(std::size_t node);
    void admit_strangers(const Fault& m);
    /// A clone: the address of a node, which it names as a seed no more than a copied unit file does that has
    /// its own seeds.
    std::optional<std::size_t> start_claimant(std::size_t node, bool by_command);
    /// An address that no machine has, or (every second one) a port without a listener.
    std::optional<std::size_t> start_lost(std::size_t asked, std::int64_t number);
    void execute(const Fault& m);

    World& world_;
    const Scenario& s_;
    Replicas& replicas_;
    NodeSettings& settings_;
    HostFaults& hosts_;
    Supervisor& supervisor_;
    Load& load_;
    const Workloads& workloads_;
    Strangers strangers_{world_};
    StepWatch steps_{world_};
    NetworkFaults network_{world_, s_, hosts_};
    ProxyFaults proxies_{world_, s_, supervisor_};
    Orchestrator orchestrator_{world_, s_, replicas_, supervisor_, network_};
    Random stalls_{s_.seed ^ 0x737461727665ULL};
    std::deque<Fault> begun_; ///< with machines in place of replicas
    std::deque<Fault> aimed_; ///< those that a step has set off
    bool is_calm_ = false;
};

} // namespace muster::sim
