// SPDX-License-Identifier: Apache-2.0
#include "shard_owners.hpp"

#include "../promises.hpp"
#include <algorithm>
#include <fmt/format.h>

namespace muster::sim {
namespace {

/// Without bootstrap-expect, a first seed that restarts alone forms a second cluster.
bool may_have_two_clusters(const Scenario& s) {
    return !s.manual_bootstrap && !s.bootstrap_expect_all && 2 * s.bootstrap_expect <= s.nodes &&
           !remembers_its_cluster(s);
}

} // namespace

ShardOwners::ShardOwners(World& world, const Scenario& scenario, const Excuses& excuses, std::size_t center,
                         std::size_t shards, std::string name)
    : world_(world), excuses_(excuses), center_(center), name_(std::move(name)),
      may_have_two_clusters_(may_have_two_clusters(scenario)), owned_at_(shards, world.now() + formed_by) {}

void ShardOwners::check(const Groups& groups) {
    check_single(groups);

    if (excuses_.may_lack_quorum(center_)) excuse();
    const auto oldest = std::ranges::min_element(owned_at_);
    const Instant since = std::max(*oldest, excused_at_);
    if (world_.now() - since > excuses_.ownerless_max(since))
        world_.checker().report("shard-ownerless",
                                fmt::format("shard {} of {} has had no owner for {} ms",
                                            oldest - owned_at_.begin(), name_,
                                            (world_.now() - *oldest) / std::chrono::milliseconds(1)));
}

bool ShardOwners::have_all_run_since(Instant time) const { return std::ranges::min(owned_at_) >= time; }

void ShardOwners::check_single(const Groups& groups) {
    std::map<std::size_t, std::vector<std::optional<std::size_t>>> owners; // by cluster and shard
    for (const auto& [node, group] : groups) {
        if (!world_[node].snapshot().joined) continue;
        auto& owner = owners[may_have_two_clusters_ ? clusters_.of(world_[node]) : 0];
        owner.resize(owned_at_.size());
        for (std::size_t shard = 0; shard < owned_at_.size(); ++shard) {
            if (!group->runs(shard)) continue;
            if (const auto other = std::exchange(owner[shard], node))
                world_.checker().report("shard-two-owners", fmt::format("nodes {} and {} run shard {} of {}",
                                                                        *other, node, shard, name_));
            owned_at_[shard] = world_.now();
        }
    }
}

} // namespace muster::sim
