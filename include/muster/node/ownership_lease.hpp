// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The ownership lease: a node's time-limited right to do exclusive work (protocol.md §23).
#include <cstdint>
#include <functional>
#include <memory>
#include <muster/node/daemon.hpp>
#include <muster/sync_function.hpp>

namespace muster {

/// A share in the one ownership lease of a node. The node renews the lease while a share exists. Every member
/// grants leases, whether it holds one or not. Each data center has its own leases and epochs. Non-voting
/// members take no part: their lease is never valid, and raise_epoch() and take_over() never call back there.
/// The same holds on a GossipTransportAdapter, where the constructor logs an error.
///
/// Exclusive work checks is_valid() before each step. A successor calls take_over() before it restarts the
/// work of a removed member. The two never overlap if the resolver has a quorum. Without a resolver, with
/// down-all or a custom one, take_over() only waits for down-removal-margin.
///
/// Copyable, usable from any thread, and may outlive the node. Callbacks run on the Runtime's thread, never
/// inside the call that registers them, and not after their Registration or the node has ended.
class OwnershipLease {
public:
    /// Rises strictly within a data center. No two calls get the same one.
    using Epoch = std::uint64_t;
    /// The highest floor that counts.
    static constexpr Epoch floor_max = Epoch{1} << 62U;

    explicit OwnershipLease(const ClusterDaemonHandle& node);

    /// Whether the lease holds now, by a clock that counts suspension. It takes no lock, and turns false
    /// without the help of the node's loop. False for good once the node is Down or has run its exit tasks.
    ///
    /// It is also false during a *lapse*, when no other member has answered for about half a second (3.75 s
    /// with the preset wan). After a pause of this process, that lasts for one round trip. Let work wait
    /// through a lapse, and give it up only when has_expired().
    bool is_valid() const noexcept;
    /// Whether the node has no lease, not even a lapsed one. That is so before the first grant, 4 to 5 s
    /// after the last renewal by default, and once the lease has ended for good. A renewal makes it false
    /// again. Only is_valid() allows exclusive work, because a successor need not wait for the expiry.
    bool has_expired() const noexcept;
    /// Calls back with each change of is_valid(), and soon if it is true already. That includes lapses, but
    /// not the expiry that may follow one. A change during a stall is reported after the stall.
    Registration on_change(SyncFunction<void(bool is_valid)> callback) const;

    /// Calls back once, with an epoch above `floor` and above all earlier ones, when every member has
    /// recorded it. That takes one round trip, or lasts until an unreachable member is removed. It waits
    /// while this node is joining.
    Registration raise_epoch(Epoch floor, SyncFunction<void(Epoch)> callback) const;
    /// As raise_epoch(), but also waits until no removed member has a valid lease. That covers every removal
    /// in the snapshot at the time of the callback, including those before this node joined.
    Registration take_over(Epoch floor, SyncFunction<void(Epoch)> callback) const;
    /// As take_over(), but it also completes while members keep dying. It covers only the removals before
    /// this call, and `holders`: each of those replies as a member, or is removed and has no valid lease.
    /// Once those leases have run out, it waits for no other unreachable member, provided that a quorum
    /// records the epoch (protocol.md §23.3).
    Registration take_over_from(std::vector<UniqueAddress> holders, Epoch floor,
                                SyncFunction<void(Epoch)> callback) const;

private:
    class Share;
    std::shared_ptr<const Share> share_;
};

} // namespace muster
