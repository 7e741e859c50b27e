// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Follows whether a healthy majority has outlived every fault since the cluster was last calm. Its members
/// must then keep running, even if a minority of the first processes is left.
///
/// Unlike in Excuses, a restarted process counts again once it is Up, and so does a member whose pause or cut
/// ends before any resolver may act.
#include "../runner/replicas.hpp"
#include <map>
#include <set>

namespace muster::sim {

/// Stalls that cost no member: each pause of a Stutter, and the time that an Overload takes for one message
/// to every node.
inline constexpr Duration tolerated_stutter = std::chrono::milliseconds(900);
inline constexpr Duration tolerated_broadcast_time = std::chrono::milliseconds(360);

class HealthyMajority {
public:
    HealthyMajority(World& world, const Scenario& scenario, const Replicas& replicas)
        : world_(world), s_(scenario), replicas_(replicas) {}

    /// `fault` names machines, and is about to begin.
    void meet(const Fault& fault);
    /// Whether the node's latest incarnation belongs to that majority, and no fault has touched its machine.
    bool spares(std::size_t node) const;
    /// Whether it belongs to that majority, and the only fault besides stalls is a cut that a third group
    /// bridges. The node may then be downed for its links, but it must not stop for want of a quorum.
    bool reaches_quorum(std::size_t node) const;

private:
    using Incarnation = std::pair<std::size_t, std::uint64_t>; ///< machine and life

    /// Since the cluster was last calm.
    struct Unrest {
        Instant began{};
        bool is_majority_left = true;
        bool has_only_stalls = true;
        bool has_bridged_cut = false;
        std::set<Incarnation> ended{};
        std::set<std::size_t> interrupted{}; ///< machines with a brief outage, or beside a bridged cut
        std::set<std::size_t> impaired{};    ///< machines with a longer one
        std::set<Incarnation> healthy{};     ///< at the latest fault
    };

    bool is_brief(const Fault& outage) const;
    /// Whether the fault separates two groups that both reach a third, which is at least as large as each.
    bool is_bridged_cut(const Fault& fault) const;
    bool is_healthy(std::size_t node) const;
    bool count_majority(std::size_t center);
    std::size_t center_of(std::size_t node) const { return replicas_.replica_on(node) % s_.data_centers; }
    Incarnation incarnation_on(std::size_t node) const { return {node, world_[node].lives}; }

    World& world_;
    const Scenario& s_;
    const Replicas& replicas_;
    Instant calm_from_ = Instant::min();
    Unrest unrest_;
};

} // namespace muster::sim
