// SPDX-License-Identifier: Apache-2.0
#include "registry.hpp"

#include "entities/shards/activity/activity.hpp"
#include "group_impl.hpp"
#include "wire/entity_commands.hpp"
#include "wire/shard_report.hpp"
#include <algorithm>
#include <iterator>
#include <set>

namespace muster::sharding {
namespace {

static_assert(command_key_bytes_max == ShardGroup::key_bytes_max);

std::string report_of(const NodeInternals& node) {
    std::vector<TypeReport> types;
    for (const ShardGroupStatus& status : GroupRegistry::statuses(node))
        types.push_back({.name = status.name,
                         .is_host = status.is_host,
                         .count = status.count,
                         .running = status.is_suspended ? 0 : status.running.size(),
                         .suspended = status.is_suspended ? status.running.size() : 0,
                         .entities = status.entities,
                         .buffered_bytes = status.buffered_bytes});
    return encode_report(types);
}

std::string owner_reply(const NodeInternals& node, std::string_view question) {
    const auto [type, key] = decode_owner_question(question);
    for (const auto& group : GroupRegistry::groups(node)) {
        const GroupCore* const core = group->core();
        if (group->options().name != type || core == nullptr || core->has_ended()) continue;
        KeyOwner found{shard_of_key(key, group->options().count)};
        if (const auto owner = core->owner(static_cast<Shard>(found.shard))) found.node = owner->address();
        return encode_owner(found);
    }
    return {};
}

} // namespace

GroupRegistry::GroupRegistry(ClusterDaemonHandle& node) : node_(std::make_shared<NodeInternals>(node)) {
    auto handler = node.receive(std::string{report_path}, [weak = std::weak_ptr{node_}](const Delivery& ask) {
        if (const auto services = weak.lock()) static_cast<void>(ask.reply(text(report_of(*services))));
    });
    if (handler) reports_ = *std::move(handler);
    auto owners = node.receive(std::string{owner_path}, [weak = std::weak_ptr{node_}](const Delivery& ask) {
        if (const auto services = weak.lock())
            static_cast<void>(ask.reply(text(owner_reply(*services, ask.text()))));
    });
    if (owners) owners_ = *std::move(owners);
    auto activity =
        node.receive(std::string{activity_path}, [weak = std::weak_ptr{node_}](const Delivery& ask) {
            if (const auto services = weak.lock())
                static_cast<void>(ask.reply(text(activity_json(*services))));
        });
    if (activity) activity_ = *std::move(activity);
}

std::shared_ptr<GroupRegistry> GroupRegistry::of(ClusterDaemonHandle& node) {
    return std::static_pointer_cast<GroupRegistry>(NodeInternals{node}.shared<GroupReporter>(
        service_name, [&node] { return std::make_shared<GroupRegistry>(node); }));
}

std::vector<std::shared_ptr<ShardGroup::Impl>> GroupRegistry::groups(const NodeInternals& node) {
    std::vector<std::shared_ptr<ShardGroup::Impl>> all;
    const auto registry = std::static_pointer_cast<GroupRegistry>(find(node));
    if (!registry) return all;
    const std::scoped_lock lock{registry->mutex_};
    for (const auto& [name, weak] : registry->groups_)
        if (auto group = weak.lock()) all.push_back(std::move(group));
    return all;
}

std::vector<ShardGroupStatus> GroupRegistry::statuses(const NodeInternals& node) {
    std::vector<ShardGroupStatus> all;
    std::ranges::transform(groups(node), std::back_inserter(all), &ShardGroup::Impl::status);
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

std::vector<Error> GroupRegistry::obstacles() const {
    std::vector<Error> all;
    for (const ShardGroupStatus& group : statuses(*node_))
        if (const auto& why = group.refusal ? group.refusal : group.obstacle) all.push_back(*why);
    return all;
}

WithdrawalReport GroupRegistry::withdrawal() const {
    WithdrawalReport report;
    std::set<UniqueAddress> peers;
    for (const auto& group : groups(*node_)) {
        const LinkWithdrawal& withdrawal = group->link_withdrawal();
        if (!withdrawal.is_withdrawn()) continue;
        report.types.push_back(group->options().name);
        peers.insert(withdrawal.peers().begin(), withdrawal.peers().end());
    }
    report.peers.assign(peers.begin(), peers.end());
    return report;
}

std::vector<LabelledMetric> GroupRegistry::metrics() const { return activity_metrics(*node_); }

} // namespace muster::sharding
