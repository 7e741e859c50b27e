// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The machines of a run as the pods of a deployment. A pod is listed from its first start, also while its
/// process is down. A deleted one stays listed until its process has ended, and never starts again.
#include <map>
#include <muster/node/discovery.hpp>
#include <muster/sim/world.hpp>
#include <set>

namespace muster::sim {

class PodList {
public:
    explicit PodList(World& world) : world_(world) {}

    /// The machine's present process is its last. The pod of a machine that has lost power stays listed until
    /// the cloud has deleted that machine.
    void remove(std::size_t machine, bool has_lost_power);
    /// Lists the pod as terminating, while its processes go on.
    void evict(std::size_t machine) { evicted_.insert(machine); }
    /// Whether the machine's last process has ended.
    bool is_gone(std::size_t machine) const;
    bool is_listed(std::size_t machine) const;
    std::vector<DiscoveredNode> listing() const;

private:
    struct Removal {
        std::uint64_t life;
        Instant listed_until;
        bool is_terminating;
    };

    /// Null if a scenario has started the machine again.
    const Removal* removal_of(std::size_t machine) const;

    World& world_;
    std::map<std::size_t, Removal> removals_; ///< by machine
    std::set<std::size_t> evicted_;
};

} // namespace muster::sim
