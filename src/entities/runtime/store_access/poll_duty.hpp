// SPDX-License-Identifier: Apache-2.0
#pragma once
/// PollDuty: which host of a type fetches the reminders, and by which clock (internals/actors.md, Reminders).
#include "entities/runtime/common/records.hpp"
#include "entities/shards/protocol/ids.hpp"
#include <map>
#include <span>

namespace muster::sharding {

/// The two medians of the hosts' wall clocks. One wrong clock sets them apart only if there are two hosts.
struct AgreedTime {
    bool is_disputed() const noexcept { return upper.ms - lower.ms > 1000; }

    WallTime lower;
    WallTime upper;
};

/// It does no I/O. Two hosts may be on duty for a while, which costs only their polls.
class PollDuty {
public:
    /// `peers` are the other hosts, ascending.
    void set_hosts(NodeId self, std::span<const NodeId> peers);
    void on_pulse(NodeId from, const Pulse& pulse, Instant now);
    /// True if this host takes the duty now. It must then pulse, to learn the clocks.
    bool volunteers(Instant now);
    /// True if a pulse is due.
    bool on_polled(Instant now);
    void resign(Instant now) noexcept;

    bool is_on_duty() const noexcept { return is_on_duty_; }
    bool may_poll(Instant now) const;
    bool hears_all() const { return silent() == 0; }
    /// Otherwise it may be cut off, and would take reminders that it cannot deliver.
    bool hears_half() const { return 2 * silent() <= peers_.size() + 1; }
    AgreedTime time(Now now) const { return medians(now, Instant::min()); }
    /// The median that differs more from this host's clock, among the hosts that were heard lately. Absent if
    /// none was.
    std::optional<WallTime> second_clock(Now now) const;

private:
    struct Peer {
        unsigned unanswered = 0; ///< pulses
    };
    std::size_t silent() const;
    AgreedTime medians(Now now, Instant heard_since) const;

    NodeId self_{};
    NodeId holder_{}; ///< the last one known
    std::map<NodeId, Peer> peers_;
    /// The wall time of each peer that was heard, at an instant of this node. Most hosts hear only the
    /// poller.
    std::map<NodeId, Now> clocks_;
    bool is_on_duty_ = false;
    std::optional<Instant> changed_at_; ///< or when the holder was last heard
    Instant polled_at_ = Instant::min();
    Instant pulsed_at_ = Instant::min();
};

} // namespace muster::sharding
