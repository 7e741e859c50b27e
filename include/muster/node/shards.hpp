// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Shards: work that is spread over the cluster, and no part of it ever done by two nodes at a time.
#include <cstddef>
#include <functional>
#include <memory>
#include <muster/node/daemon.hpp>
#include <muster/sync_function.hpp>
#include <string>
#include <string_view>

namespace muster {

/// What a program does with its shards. Called on the Runtime's thread, one call at a time; the last calls of
/// `end` come from the destructor of Shards, on its thread.
struct ShardWork {
    /// `shard` is this node's from now on. `state` is what end() said on the node that had it before, and
    /// empty for the first one. After a crash it is what the lost node began with, older, or empty. If this
    /// throws, it is logged and called again after a pause.
    SyncFunction<void(std::size_t shard, std::string state)> begin;
    /// `shard` is no longer this node's. What this returns goes to the next one. If it throws, that one
    /// begins as after a crash.
    std::function<std::string(std::size_t shard)> end;
};

/// The work of a cluster in numbered shards, each of which belongs to one member: to owner_of(), so they are
/// spread evenly, and only those of members that come or go move. Every data center has shards of its own.
/// A member whose process keeps crashing leaves its shards to the others for its first minute.
///
/// It runs on a ShardGroup named NAME or NAME[role=ROLE]; that class also offers fencing tokens, coroutines
/// and messages. A shard runs only while its node holds the ownership lease (protocol.md §23), and a
/// hand-over is acknowledged. Without a hand-over, `begin` also waits for the removal margin.
///
/// Any thread may make, ask and destroy it; the node must live longer. Only members (with `role`) that have
/// started it get shards. All need the same count.
class Shards {
public:
    static constexpr std::size_t count_max = 65'536;

    /// Errors: invalid_argument for a count that is not 1 to count_max, and those of Dispatcher::receive for
    /// the path "/shards/NAME" and of ShardGroup::start.
    static result<Shards> start(ClusterDaemonHandle& node, std::string_view name, std::size_t count,
                                ShardWork work, std::string role = {});
    Shards(Shards&&) noexcept = default;
    Shards& operator=(Shards&&) noexcept;
    /// Ends the shards that run here, once a call of the ShardWork that is under way is over; none comes
    /// later. Their states are lost, unless the node has left.
    ~Shards();

    /// Takes no lock. Other threads see true once `begin` has returned. It is false while the lease has
    /// expired, as after a stall of 4 to 5 s; the shard then keeps its state, and `end` is not called.
    bool runs(std::size_t shard) const noexcept;
    std::size_t count() const noexcept;

private:
    class Impl;
    explicit Shards(std::shared_ptr<Impl> impl) noexcept;
    std::shared_ptr<Impl> impl_;
};

} // namespace muster
