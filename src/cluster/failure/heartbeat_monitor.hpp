// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The heartbeats of one node, sent and answered (protocol.md §12, §13): a value that takes events, replies
/// and ticks.
#include "cross_dc_heartbeats.hpp"
#include "heartbeat_codes.hpp"
#include "mutual_heartbeats.hpp"
#include <cstdint>
#include <map>
#include <memory>
#include <muster/cluster/failure/peer_health.hpp>
#include <muster/cluster/protocol/effects.hpp>
#include <muster/cluster/state/membership.hpp>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace muster {

/// All of a node's heartbeating, owned by its core. Wiring:
/// - every published diff goes into on_published(), from Welcome (or self-join) on;
/// - tick_cross_dc_heartbeat calls tick_cross_dc(), and the timer ExpectFirstCrossDcHeartbeat on_timer();
/// - HeartbeatReply goes into on_reply(); a Heartbeat is answered by the core itself, whatever its state;
/// - a new member or a Join calls forget() with its address;
/// - the reaper asks is_available() (or unavailable(), which costs what is monitored).
/// The own data center is left to mutual(), which the core tells of its messages and its timer.
/// One thread, like the core.
class HeartbeatMonitor {
public:
    using PeerHealth = muster::PeerHealth;

    /// `health` is the node's, which this feeds and follows. Null: it has one of its own.
    HeartbeatMonitor(UniqueAddress self, const ClusterSettings& settings,
                     std::shared_ptr<LocalHealth> health = nullptr);

    /// Takes what was just published: `events` is the diff that led to `state`.
    void on_published(const MembershipState& state, std::span<const ClusterEvent> events, const Now& now);
    /// Sends one heartbeat to every receiver in other data centers, all with one sequence number.
    void tick_cross_dc(const Now& now, Effects& out);
    void on_reply(const HeartbeatReply& reply, const Now& now, Effects& out);
    /// Ignores other timers' keys.
    void on_timer(TimerKey key, const Now& now);

    /// Sets up a detector that heard `node` at `last`, in the registry of its data center (a restored core,
    /// tests).
    void restore(const UniqueAddress& node, bool cross_dc, Instant last, Instant now);

    /// Forgets the detectors of every incarnation of an address, in both registries.
    void forget(const Address& address);
    /// Asks the registry of the member's data center. A node that is not monitored is available.
    bool is_available(const Member& member, Instant now) const noexcept;
    /// The monitored nodes that are unavailable, of both registries, in UniqueAddress order: those that a
    /// reaper may newly accuse.
    std::vector<UniqueAddress> unavailable(Instant now) const;
    bool is_monitoring(const UniqueAddress& node) const noexcept;

    /// Monitors a member of the own data center until it responds, is removed or released (protocol.md
    /// §12.11). False if it is monitored already.
    bool watch(const UniqueAddress& node, Instant now) { return mutual_.watch(node, now); }
    /// Ends watch(), unless `node` has become a neighbour. False if nothing changed.
    bool release(const UniqueAddress& node) { return mutual_.release(node); }

    /// Sends any member an extra heartbeat, to which it replies at once.
    void ping(const UniqueAddress& node, const Now& now, Effects& out);
    /// The members whose heartbeats arrive although new connections to them fail, as of the last round of
    /// control probes (protocol.md §12.12). In UniqueAddress order.
    const std::vector<UniqueAddress>& undialable() const noexcept { return undialable_; }
    void set_undialable(std::vector<UniqueAddress> nodes) noexcept { undialable_ = std::move(nodes); }

    /// protocol.md §12.7, for nodes this one monitors (is_active); others are ignored.
    void mark_dead(const UniqueAddress& node);
    /// Undoes mark_dead(): heartbeats alone judge the node again.
    void unmark_dead(const UniqueAddress& node) noexcept;
    void on_handshake(const UniqueAddress& node, Instant now);
    bool is_active(const UniqueAddress& node) const noexcept;
    /// Whom this node monitors in its own data center, in UniqueAddress order.
    const std::vector<UniqueAddress>& watched() const noexcept { return mutual_.active(); }
    bool is_watched(const UniqueAddress& node) const noexcept { return mutual_.is_active(node); }
    /// Who monitors a member of the own data center, in UniqueAddress order.
    std::vector<UniqueAddress> monitors(const UniqueAddress& subject) const {
        return mutual_.monitors(subject);
    }

    /// Every active receiver, in UniqueAddress order (own data center first).
    std::vector<PeerHealth> peers(Instant now) const;
    /// How late the timer of mutual() last fired; 0 when on time.
    Duration last_tick_lateness() const noexcept { return mutual_.lateness(); }

    const CrossDcHeartbeats& cross_dc() const noexcept { return cross_; }
    MutualHeartbeats& mutual() noexcept { return mutual_; }
    const MutualHeartbeats& mutual() const noexcept { return mutual_; }

private:
    UniqueAddress self_;
    MultiDcSettings multi_dc_;
    MutualHeartbeats mutual_;
    std::vector<UniqueAddress> undialable_;

    // --- between data centers
    CrossDcHeartbeats cross_;
    std::int64_t sequence_nr_ = 0;
    std::map<std::uint64_t, UniqueAddress> expecting_; // first heartbeats, by timer number
    std::map<UniqueAddress, Duration> round_trips_;    // of receivers
};

} // namespace muster
