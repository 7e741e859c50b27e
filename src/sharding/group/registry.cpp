// SPDX-License-Identifier: Apache-2.0
#include "registry.hpp"

#include "group_impl.hpp"

namespace muster::sharding {
namespace {

constexpr std::string_view registry_name = "shard groups";

} // namespace

std::shared_ptr<GroupRegistry> GroupRegistry::of(ClusterDaemonHandle& node) {
    return NodeServices{node}.shared<GroupRegistry>(registry_name,
                                                    [] { return std::make_shared<GroupRegistry>(); });
}

std::vector<ShardGroupStatus> GroupRegistry::statuses(const NodeServices& node) {
    std::vector<ShardGroupStatus> all;
    const auto registry = node.find<GroupRegistry>(registry_name);
    if (!registry) return all;
    std::unique_lock lock{registry->mutex_};
    const auto groups = registry->groups_;
    lock.unlock();
    for (const auto& [name, weak] : groups)
        if (const auto group = weak.lock()) all.push_back(group->status());
    return all;
}

void GroupRegistry::add(const std::string& name, std::weak_ptr<ShardGroup::Impl> group) {
    const std::scoped_lock lock{mutex_};
    groups_[name] = std::move(group);
}

void GroupRegistry::remove(const std::string& name) {
    const std::scoped_lock lock{mutex_};
    groups_.erase(name);
}

} // namespace muster::sharding
