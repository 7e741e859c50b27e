// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Checks that each shard of a group runs on at most one node of a data center, and lacks an owner only for
/// as long as the faults excuse.
#include "../shards/cluster_trace.hpp"
#include "excuses.hpp"
#include <muster/sharding/shard_group.hpp>

namespace muster::sim {

class ShardOwners {
public:
    using Groups = std::map<std::size_t, const ShardGroup*>; ///< by node

    /// `name` is the group's in a violation.
    ShardOwners(World& world, const Scenario& scenario, const Excuses& excuses, std::size_t center,
                std::size_t shards, std::string name);

    /// Call it at least twice a second, with the groups of the data center's running nodes.
    void check(const Groups& groups);
    /// The time until now does not count as time without an owner.
    void excuse() { excused_at_ = world_.now(); }
    bool have_all_run_since(Instant time) const;

private:
    void check_single(const Groups& groups);

    World& world_;
    const Excuses& excuses_;
    const std::size_t center_;
    const std::string name_;
    const bool may_have_two_clusters_;
    std::vector<Instant> owned_at_; ///< by shard: when it was last seen to run
    Instant excused_at_{};
    ClusterTrace clusters_;
};

} // namespace muster::sim
