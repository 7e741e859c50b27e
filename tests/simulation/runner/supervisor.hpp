// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Starts and ends the processes of a run, and restarts a stopped one at its address. Without
/// Scenario::supervisor it takes the care of a person: it waits for a healthy network, and names live seeds.
/// With Scenario::rejoin a process outlives its downed node, and starts the next one itself.
#include "../host_faults.hpp"
#include "../workload.hpp"
#include "node/common/restart_policy.hpp"
#include "node_settings.hpp"

namespace muster::sim {

class Supervisor {
public:
    Supervisor(World& world, const Scenario& scenario, NodeSettings& settings, HostFaults& hosts,
               PodList& pods, const Workloads& workloads)
        : world_(world), s_(scenario), settings_(settings), hosts_(hosts), pods_(pods),
          workloads_(workloads) {}

    /// The delay of a restart without Scenario::supervisor.
    static constexpr Duration restart_after = std::chrono::seconds(3);

    std::uint64_t restarts() const noexcept { return restarts_; }
    bool has_planned_starts() const { return !planned_.empty(); }
    bool is_planned(std::size_t node) const { return planned_.contains(node); }
    /// The node stays away until it is started again.
    void kill(std::size_t node, bool is_silent);
    /// The process has been killed or told to leave, and no other will follow on its machine.
    void retire(std::size_t node, bool has_lost_power) { pods_.remove(node, has_lost_power); }
    /// Its pod is listed as terminating, but the machine does not know yet.
    void evict(std::size_t node) { pods_.evict(node); }
    /// Kills a leaver, which returns if it was to.
    void cut_leave_short(std::size_t node);
    /// Also a node that was to stay away.
    void bring_back(std::size_t node);
    void boot();
    /// A new process. The founder alone may found a cluster, and a restarted founder that finds no other seed
    /// would found a second one (protocol.md §5.3): whoever starts it then names members instead.
    void start(std::size_t node);
    /// Tells the node to join as Fault::joins_directly says.
    void join_directly(std::size_t node, const std::vector<std::size_t>& others);
    /// Replaces every process, also one that is between two incarnations. The new ones remember no cluster.
    void restart_voters();
    void start_after(std::size_t node, Duration delay);
    void start_anew(std::size_t node);
    /// Corrupted bytes may have told the cluster anything.
    void start_all_anew();
    void leave(std::size_t node, Duration back_after);
    /// Restarts nodes that were downed or could not join once the network is healthy; nodes that left stay
    /// away unless they are to return.
    void plan_restarts();
    void start_planned();
    bool is_supervised() const;
    bool is_restart_due() const;
    /// A leaver is still Up while it hands its shards over.
    bool is_leave_under_way() const;
    bool has_joined(std::size_t node);
    /// Nodes that are voting members and not on their way out.
    std::vector<std::size_t> settled();

private:
    struct Process {
        RestartPolicy policy{};
        Instant node_started_at{};
        std::optional<Instant> rejoins_at{}; ///< set between two incarnations
    };

    void start_incarnation(std::size_t node);
    void on_downed(std::size_t node);
    bool is_between_incarnations(std::size_t node) const;
    /// That includes the successor of a process that was killed or has left.
    void protect_all_that_stay();
    bool has_voter_in_center_of(std::size_t node);

    World& world_;
    const Scenario& s_;
    NodeSettings& settings_;
    HostFaults& hosts_;
    PodList& pods_;
    const Workloads& workloads_;
    Random random_{s_.seed ^ 0x6a6f696eULL};
    std::map<std::size_t, Process> processes_;   ///< by machine
    std::map<std::size_t, Instant> planned_;     ///< starts to come
    std::map<std::size_t, Duration> back_after_; ///< after the end of a graceful leave
    std::set<std::size_t> gone_;                 ///< that shall stay away
    std::uint64_t restarts_ = 0;
};

} // namespace muster::sim
