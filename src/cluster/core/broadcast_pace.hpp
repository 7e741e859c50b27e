// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How fast a leader may broadcast (protocol.md §6.6, Pace).
///
/// A *broadcast* is one version that the leader sends to all members. It costs every member CPU, however
/// little has changed, so changes that come close together must share one. A broadcast is *in flight* until
/// most of its recipients have acknowledged it. A leader that is short of CPU sends it in *batches*. With
/// punctual timers, a broadcast is complete, and the next one may begin, hold_max() after its start.
#include <cstddef>
#include <cstdint>
#include <muster/address.hpp>
#include <muster/hash.hpp>
#include <muster/time.hpp>
#include <vector>

namespace muster {

/// What a version changes, compared with the last one that this node has forwarded.
enum class ChangeKind : std::uint8_t {
    Records, ///< only accusations and withdrawals
    Members,
};

/// Reads no clock. Before the first broadcast, all times are long past.
class BroadcastPace {
public:
    /// Few enough that the leader's heartbeats, and those of recipients that share its CPUs, stay on time.
    static constexpr std::size_t batch_size = 64;

    /// `gossip_interval` limits the hold, so that a broadcast is still as frequent as the periodic round.
    explicit BroadcastPace(Duration gossip_interval) noexcept : gossip_interval_(gossip_interval) {}

    /// The least time between two broadcasts of records in a cluster of this size.
    Duration batch_window(std::size_t members) const noexcept;
    /// The longest time after the start of a broadcast for which the next one is held back.
    Duration hold_max(std::size_t members) const noexcept;

    struct Broadcast {
        Hash128 version;
        ChangeKind kind{};
        std::size_t members = 0; ///< the size of the cluster
        bool is_batched = false;
    };
    /// take_batch() must follow.
    void begin(const Broadcast& broadcast, std::vector<UniqueAddress> recipients, Instant now);
    /// The recipients whose turn has come; none before next_batch().
    std::vector<UniqueAddress> take_batch(Instant now);
    /// This node no longer leads: the other recipients are left to the new leader.
    void abandon() noexcept { waiting_.clear(); }
    /// Call it once per member and version. A member that has merged the broadcast with another change
    /// acknowledges the result, so every version counts but that of the broadcast before.
    void on_ack(const Hash128& version, Instant now) noexcept;

    /// Of the last broadcast, at its start.
    const Hash128& version() const noexcept { return last_.version; }
    bool has_batches_left() const noexcept { return !waiting_.empty(); }
    // --- An ack may move each of these times forward.
    Instant next_batch() const noexcept { return next_batch_; }
    /// When the last broadcast ceased to be in flight, or will at the latest.
    Instant flight_end() const noexcept { return flight_end_; }
    /// The earliest time for the next broadcast, once no batches are left.
    Instant next(ChangeKind kind) const noexcept;
    /// The latest that next() can be.
    Instant hold_end() const noexcept { return began_ + hold_max(last_.members); }

private:
    Duration gossip_interval_;
    Broadcast last_{.kind = ChangeKind::Members};
    Hash128 version_before_;
    std::vector<UniqueAddress> waiting_; ///< for a batch of the last broadcast
    std::size_t acks_missing_ = 0;       ///< until the broadcast is no longer in flight
    std::size_t batch_acks_missing_ = 0; ///< until the next batch is due
    Instant began_ = Instant::min();
    Instant flight_end_ = Instant::min();
    Instant next_batch_ = Instant::min();
};

} // namespace muster
