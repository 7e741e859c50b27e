// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How fast a leader may relay (protocol.md §6.6, Pace).
///
/// A *relay* is one version that the leader sends to all members. It costs every member CPU, however little
/// has changed, so changes that come close together must share one. A relay is *in flight* until most of its
/// recipients have acknowledged it. A leader that is short of CPU sends it in *slices*. With punctual timers,
/// a relay is complete, and the next one may begin, hold_max() after its start.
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

/// Reads no clock. Before the first relay, all times are long past.
class RelayPace {
public:
    /// Few enough that the leader's heartbeats, and those of recipients that share its CPUs, stay on time.
    static constexpr std::size_t slice_size = 64;

    /// With a hold of `gossip_interval`, a relay is still as frequent as the periodic round.
    explicit RelayPace(Duration gossip_interval) noexcept : gossip_interval_(gossip_interval) {}

    /// The least time between two relays of records in a cluster of this size.
    Duration batch_window(std::size_t members) const noexcept;
    /// The longest time after the start of a relay for which the next one is held back.
    Duration hold_max(std::size_t members) const noexcept;

    struct Relay {
        Hash128 version;
        ChangeKind kind{};
        std::size_t members = 0; ///< the size of the cluster
        bool is_sliced = false;
    };
    /// take_slice() must follow.
    void begin(const Relay& relay, std::vector<UniqueAddress> recipients, Instant now);
    /// The recipients whose turn has come; none before next_slice().
    std::vector<UniqueAddress> take_slice(Instant now);
    /// This node no longer leads: the other recipients are left to the new leader.
    void abandon() noexcept { waiting_.clear(); }
    /// Call it once per member and version. A member that has merged the relay with another change
    /// acknowledges the result, so every version counts but that of the relay before.
    void on_ack(const Hash128& version, Instant now) noexcept;

    /// Of the last relay, at its start.
    const Hash128& version() const noexcept { return last_.version; }
    bool has_slices_left() const noexcept { return !waiting_.empty(); }
    // --- An ack may move each of these times forward.
    Instant next_slice() const noexcept { return next_slice_; }
    /// When the last relay ceased to be in flight, or will at the latest.
    Instant flight_end() const noexcept { return flight_end_; }
    /// The earliest time for the next relay, once no slices are left.
    Instant next(ChangeKind kind) const noexcept;
    /// The latest that next() can be.
    Instant hold_end() const noexcept { return began_ + hold_max(last_.members); }

private:
    Duration gossip_interval_;
    Relay last_{.kind = ChangeKind::Members};
    Hash128 version_before_;
    std::vector<UniqueAddress> waiting_; ///< for a slice of the last relay
    std::size_t acks_missing_ = 0;       ///< until the relay is no longer in flight
    std::size_t slice_acks_missing_ = 0; ///< until the next slice is due
    Instant began_ = Instant::min();
    Instant flight_end_ = Instant::min();
    Instant next_slice_ = Instant::min();
};

} // namespace muster
