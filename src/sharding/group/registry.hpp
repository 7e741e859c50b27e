// SPDX-License-Identifier: Apache-2.0
#pragma once
/// GroupRegistry: the shard groups of one node. It lives while the node has a group.
#include <map>
#include <muster/node/services.hpp>
#include <muster/sharding/shard_group.hpp>
#include <mutex>

namespace muster::sharding {

/// Thread-safe.
class GroupRegistry {
public:
    /// Creates it if the node has none.
    static std::shared_ptr<GroupRegistry> of(ClusterDaemonHandle& node);
    static std::vector<ShardGroupStatus> statuses(const NodeServices& node);

    void add(const std::string& name, std::weak_ptr<ShardGroup::Impl> group);
    void remove(const std::string& name);

private:
    std::mutex mutex_;
    std::map<std::string, std::weak_ptr<ShardGroup::Impl>> groups_;
};

} // namespace muster::sharding
