// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ShardDirectory: the routes by which this node sends. News can be late, so the highest tenure wins.
#include "outages.hpp"

namespace muster::sharding {

class ShardDirectory {
public:
    ShardDirectory(const GroupSettings& settings, Roster& roster, Port& port);

    void on(NodeId from, const Whereabouts& whereabouts, Outages& outages, Instant now);
    /// Uses a hinted route at once if this node has no unconfirmed message to that shard. Otherwise this node
    /// needs its mark, and asks the new host for it.
    void on(const Hints& hints, Outages& outages, Instant now);
    void on(NodeId from, const Receipts& receipts);
    void on_admitted(NodeId node, Outages& outages, Instant now);
    void on_dismissed(NodeId node);

    /// None if it is unknown or gone.
    NodeId host(Shard shard) const noexcept { return routes_[shard].host; }
    FencingToken tenure(Shard shard) const noexcept { return routes_[shard].tenure; }
    /// Rises with every change.
    std::uint64_t version() const noexcept { return version_; }
    /// The shards whose host is unknown or no participant.
    Locate missing() const;
    /// Rises whenever missing() may have grown.
    std::uint64_t losses() const noexcept { return losses_; }

private:
    struct Known {
        FencingToken tenure;
        NodeId host{};
    };

    /// What one message has changed, for Outages.
    struct News {
        std::vector<Shard> lost;
        std::vector<ShardAt> running;
    };

    /// Returns the route that it replaces.
    Known record(const Hint& route, News& news);

    Roster& roster_;
    Port& port_;
    std::vector<Known> routes_;
    std::set<NodeId> awaited_; ///< hosts in routes_ that were no participants when they were named
    std::uint64_t version_ = 0;
    std::uint64_t losses_ = 0;
};

} // namespace muster::sharding
