// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Decides whether a failed dial says anything about a member (protocol.md §12.12).
///
/// A *suspect* is an unavailable member that has not been heard since its monitoring began, perhaps only
/// because no connection to it opens. Before this node accuses one, it dials the *controls*: the monitored
/// members whose heartbeats arrive. If it cannot dial those either, the fault is in DNS, a firewall or the
/// like, and the record is withheld.
///
/// A member whose heartbeats stop is never a suspect, so its record is never delayed.
#include "cluster/failure/heartbeat_monitor.hpp"
#include "core_state.hpp"
#include "peer_links.hpp"
#include <muster/cluster/protocol/effects.hpp>
#include <optional>
#include <span>
#include <vector>

namespace muster {

/// All its lists are sorted, and hold only monitored members.
class ControlProbes {
public:
    ControlProbes(const CoreState& core, const PeerLinks& links, HeartbeatMonitor& heartbeats,
                  const LocalHealth& health) noexcept
        : core_(core), links_(links), heartbeats_(heartbeats), health_(health) {}

    /// True if the last control has replied, so that records may be due.
    bool on_link(const UniqueAddress& peer, LinkEvent event);
    /// Before records are written: finds the suspects, and begins or ends a round of probes.
    /// `disputed`: members about which a second opinion is wanted. For them one reply of a control is enough.
    void look(std::span<const UniqueAddress> disputed, const Now& now, Effects& out);
    /// The suspects that must not be accused, as of look().
    const std::vector<UniqueAddress>& withheld() const noexcept { return withheld_; }

private:
    struct Round {
        Instant ends;
        std::vector<UniqueAddress> suspects;   ///< when it began; it says nothing about later ones
        std::vector<UniqueAddress> unanswered; ///< controls
        bool has_reply = false;
    };

    bool may_lack_connection(const UniqueAddress& node) const;
    std::vector<UniqueAddress> suspects(Instant now) const;
    std::vector<UniqueAddress> controls(Instant now) const;
    void withhold_surplus(Instant now);
    void begin_round(const std::vector<UniqueAddress>& controls, const Now& now, Effects& out);
    void report(std::vector<UniqueAddress> failed, Effects& out);
    bool is_outage() const noexcept { return !heartbeats_.undialable().empty(); }

    const CoreState& core_;
    const PeerLinks& links_;
    HeartbeatMonitor& heartbeats_;
    const LocalHealth& health_;
    std::vector<UniqueAddress> accusable_; ///< suspects for which a round has shown that dials work
    std::vector<UniqueAddress> withheld_;
    std::optional<Round> round_;
    /// After a failed round, the suspects have until then to connect and reply.
    Instant recovers_at_ = Instant::min();
};

} // namespace muster
