// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Shards: work that is spread over the cluster, and no part of it ever done by two nodes at a time.
#include <cstddef>
#include <functional>
#include <memory>
#include <muster/node/daemon.hpp>
#include <string>
#include <string_view>

namespace muster {

/// What a program does with its shards. Called on the Runtime's thread, one call at a time; the last calls of
/// `end` come from the destructor of Shards, on its thread.
struct ShardWork {
    /// `shard` is this node's from now on. `state` is what end() said on the node that had it before, and
    /// empty for the first one. After a crash it is what the lost node began with, or older.
    std::function<void(std::size_t shard, std::string state)> begin;
    /// `shard` is no longer this node's. What this returns goes to the next one.
    std::function<std::string(std::size_t shard)> end;
};

/// The work of a cluster in numbered shards, each of which belongs to one member: to owner_of(), so they are
/// spread evenly, and only those of members that come or go move. Every data center has shards of its own.
///
/// Whoever is to run a shard first asks the other members to let go of it, and begins when all have answered,
/// and when removed members have certainly stopped (protocol.md §15.7). A node that leaves hands its shards
/// over first. So a shard never runs twice, however the network splits, as long as the split-brain resolver
/// decides.
///
/// Any thread may make, ask and destroy it; the node must live longer. All members (with `role`) need one of
/// the same name and count. A singleton is a Shards with one shard.
class Shards {
public:
    static constexpr std::size_t count_max = 4096;

    /// Errors: invalid_argument for a count that is not 1 to count_max, and those of Dispatcher::receive for
    /// the path "/shards/NAME".
    static result<Shards> start(ClusterDaemonHandle& node, std::string_view name, std::size_t count,
                                ShardWork work, std::string role = {});
    Shards(Shards&&) noexcept = default;
    Shards& operator=(Shards&&) noexcept;
    /// Ends the shards that run here, once a call of the ShardWork that is under way is over; none comes
    /// later. Their states are lost, unless the node has left.
    ~Shards();

    bool runs(std::size_t shard) const noexcept;
    std::size_t count() const noexcept;

private:
    class Impl;
    explicit Shards(std::shared_ptr<Impl> impl) noexcept;
    std::shared_ptr<Impl> impl_;
};

} // namespace muster
