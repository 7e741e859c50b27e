// SPDX-License-Identifier: Apache-2.0
#pragma once
/// GroupRegistry: the shard groups of one node. It lives while the node has a group.
#include "node/group_reporter.hpp"
#include "node/node_internals.hpp"
#include <map>
#include <muster/sharding/shard_group.hpp>
#include <mutex>

namespace muster::sharding {

/// Thread-safe.
class GroupRegistry final : public GroupReporter {
public:
    /// Answers the management's asks for a report or an owner (shard_report.hpp).
    explicit GroupRegistry(ClusterDaemonHandle& node);
    /// Creates it if the node has none.
    static std::shared_ptr<GroupRegistry> of(ClusterDaemonHandle& node);
    static std::vector<std::shared_ptr<ShardGroup::Impl>> groups(const NodeInternals& node);
    static std::vector<ShardGroupStatus> statuses(const NodeInternals& node);

    void add(const std::string& name, std::weak_ptr<ShardGroup::Impl> group);
    void remove(const std::string& name);

    std::vector<Error> obstacles() const override;
    WithdrawalReport withdrawal() const override;
    std::vector<LabelledMetric> metrics() const override;

private:
    const std::shared_ptr<const NodeInternals> node_; ///< weak in the handler, which the node owns
    Registration reports_;
    Registration owners_;
    Registration activity_;
    std::mutex mutex_;
    std::map<std::string, std::weak_ptr<ShardGroup::Impl>> groups_;
};

} // namespace muster::sharding
