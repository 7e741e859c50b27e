// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The person who repairs, after the faults, what the cluster does not promise to repair itself.
#include "bootstrap_command.hpp"
#include "supervisor.hpp"

namespace muster::sim {

class Operator {
public:
    Operator(World& world, const Scenario& scenario, NodeSettings& settings, Supervisor& supervisor,
             const PodList& pods)
        : world_(world), s_(scenario), settings_(settings), supervisor_(supervisor), pods_(pods),
          can_split_(scenario.may_split()) {}

    /// Call it every second once the faults have ended.
    void repair();
    /// For Scenario::manual_bootstrap, also during the faults: forbids a bootstrap while a member runs, and
    /// otherwise makes a cold start.
    void control_bootstrap();
    /// Rejoining nodes wait for ever for a voter whose machine is gone (§5.11). They get a cold start.
    void end_wait_for_the_gone();

private:
    /// Whether `muster down --data-center` is needed for this member: its machine is gone, and no node of its
    /// data center is Up.
    bool is_of_lost_site(const Member& member);
    /// Members whose process is gone and whom no resolver will down: there is none, or none in their data
    /// center.
    void down_the_dead();
    Instant calm_for(Duration duration) const;
    /// A leaving node waits for unreachable members while the nodes that could down them are in another
    /// cluster by now, or have left, too: the wait for its stop is bounded.
    void stop_who_cannot_leave();
    /// Without a promise the survivors may be separate clusters: all but one cluster restart.
    void merge_clusters();
    bool knows(std::size_t node, std::size_t other);
    /// Nodes that know each other are one cluster: a removed node may know others long after.
    std::ptrdiff_t companions(std::size_t node, const std::vector<std::size_t>& others);
    /// A node without a cluster asks dead seeds, or waits for a founder that also waits: it is restarted,
    /// with members as seeds if there are any.
    void help_joiners();

    World& world_;
    const Scenario& s_;
    NodeSettings& settings_;
    Supervisor& supervisor_;
    const PodList& pods_;
    BootstrapCommand bootstrap_{world_, s_.seed};
    std::optional<Instant> no_member_since_;
    std::optional<Instant> cold_start_at_ = world_.now(); ///< absent once it has formed a cluster
    bool can_split_;
    std::map<std::size_t, Instant> merged_at_;
    std::map<std::size_t, Instant> outside_since_; ///< running and no member
};

} // namespace muster::sim
