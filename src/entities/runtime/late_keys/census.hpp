// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a host does before it runs keys that another host may still be running (internals/actors.md,
/// Crashes).
#include "entities/runtime/common/records.hpp"
#include "entities/shards/group/group_impl.hpp"

namespace muster::sharding {

/// Serves many callers with one takeover of the ownership lease.
class Takeovers : public std::enable_shared_from_this<Takeovers> {
public:
    explicit Takeovers(const ClusterDaemonHandle& node) : node_(node), lease_(node) {}

    /// Calls `done` on the node's loop once no member that is removed by now has a lease. Each of `holders`
    /// has then answered, or is removed and has no lease either. Any thread.
    void after_next(std::vector<UniqueAddress> holders, UniqueFunction<void()> done);

private:
    void start();

    const NodeInternals node_;
    const OwnershipLease lease_;
    // The node's loop.
    std::vector<UniqueFunction<void()>> current_;
    std::vector<UniqueFunction<void()>> next_;
    std::vector<UniqueAddress> next_holders_; ///< sorted
    Registration takeover_;
};

/// Asks all hosts for the lent keys whose entities still run. A lost shard has forgotten them.
class Census : public std::enable_shared_from_this<Census> {
public:
    using Loans = std::shared_ptr<const std::vector<RunningLoan>>;

    Census(std::shared_ptr<ShardGroup::Impl> group, std::string control_path,
           std::shared_ptr<Takeovers> takeovers);

    /// Calls `done` on the node's loop, with a result that was gathered after this call. Any thread.
    void take(UniqueFunction<void(result<Loans>)> done);

private:
    std::vector<UniqueAddress> hosts() const;
    void start();
    /// `failures`: of the earlier asks to that host in this census.
    void ask(const UniqueAddress& host, unsigned failures);
    void on_reply(const UniqueAddress& host, unsigned failures, const result<Answer>& answer);
    void on_host_done();
    void finish();

    const std::shared_ptr<ShardGroup::Impl> group_;
    const std::string control_path_;
    const std::shared_ptr<Takeovers> takeovers_;
    // The node's loop.
    std::vector<UniqueFunction<void(result<Loans>)>> current_;
    std::vector<UniqueFunction<void(result<Loans>)>> next_;
    std::size_t hosts_left_ = 0;
    std::vector<RunningLoan> loans_;
};

} // namespace muster::sharding
