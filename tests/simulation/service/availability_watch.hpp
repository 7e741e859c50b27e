// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Checks that Up members are available to each other once a fault has been resolved.
///
/// For a node, a fault is resolved when all established members of its data center run and their links among
/// each other work. The fault may have ended, or its victims may have been removed. They may keep joining
/// again over the same broken links. No excuse applies here, because excuses last as long as their fault.
#include "../scenario.hpp"
#include <map>
#include <muster/sim/world.hpp>
#include <set>

namespace muster::sim {

class AvailabilityWatch {
public:
    /// For new connections, and for the withdrawal of the records to spread.
    static constexpr Duration available_within = std::chrono::seconds(10);

    explicit AvailabilityWatch(World& world) : world_(world) {}

    /// `fault` names machines, and is about to begin.
    void meet(const Fault& fault);
    /// Call it every few seconds. It reports member-unavailable.
    void check();

private:
    bool is_resolved_for(const DaemonSnapshot& view) const;
    void check_view(std::size_t node, const DaemonSnapshot& view, Instant resolved_at);

    World& world_;
    std::multimap<Instant, Fault> faults_; ///< by their end; each stays until the first check after that
    std::map<UniqueAddress, Instant> resolved_at_; ///< by running node
};

} // namespace muster::sim
