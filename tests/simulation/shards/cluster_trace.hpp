// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Tells apart the clusters of a run, in which all nodes may stop and bootstrap anew.
#include <map>
#include <muster/sim/world.hpp>
#include <utility>

namespace muster::sim {

/// A cluster is traced through its members, so ask often about every node that has joined.
class ClusterTrace {
public:
    /// The number of the cluster of the node's process. Later clusters have higher ones.
    std::size_t of(const World::Node& node) {
        const auto [known, is_new] = processes_.try_emplace({node.index, node.lives}, processes_.size());
        if (!is_new) return known->second;
        const auto snapshot = node.snapshot();
        const auto follow = [this, &cluster = known->second](const UniqueAddress& identity) {
            if (const auto seen = members_.find(identity); seen != members_.end()) cluster = seen->second;
        };
        // All members that were traced may have left since this one joined.
        if (snapshot.state)
            for (const auto& [identity, removed_at] : snapshot.state->latest().tombstones()) follow(identity);
        for (const Member& member : snapshot.members()) follow(member.unique_address());
        for (const Member& member : snapshot.members())
            members_.emplace(member.unique_address(), known->second);
        return known->second;
    }
    bool has_traced(const World::Node& node) const { return processes_.contains({node.index, node.lives}); }
    bool was_member(const UniqueAddress& identity) const { return members_.contains(identity); }

private:
    std::map<std::pair<std::size_t, std::uint64_t>, std::size_t> processes_; ///< by node and life
    std::map<UniqueAddress, std::size_t> members_;
};

} // namespace muster::sim
