// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Probes of unreachable members over new connections (protocol.md §12.10).
#include "cluster/failure/heartbeat_monitor.hpp"
#include "cluster/failure/local_health.hpp"
#include "core_state.hpp"
#include "dial_budget.hpp"
#include "peer_links.hpp"
#include <cstdint>
#include <map>
#include <muster/cluster/protocol/effects.hpp>
#include <muster/hash.hpp>
#include <optional>
#include <vector>

namespace muster {

/// Dials every member that this node accuses or finds silent, so that a heal does not wait for TCP's
/// back-off, and knows which accusations rest on a fresh failed probe.
class Prober {
public:
    static constexpr Duration interval = std::chrono::seconds{1};
    /// Per interval; further members take turns. The transport allows 64 at a time, of up to 2 s each.
    static constexpr unsigned probes_max = 24;
    /// Per accusation, how often a stall or a reply voids the failed probes. Without a limit a node that is
    /// always late, or a member that accepts connections but sends no heartbeat, would block every decision.
    static constexpr unsigned stalls_max = 5;
    static constexpr unsigned replies_max = 10;

    Prober(const CoreState& core, const PeerLinks& links, const HeartbeatMonitor& heartbeats,
           LocalHealth& health, DialBudget& dials) noexcept
        : core_(core), links_(links), heartbeats_(heartbeats), health_(health), dials_(dials) {}

    void on_link(const UniqueAddress& peer, LinkEvent event, Instant now);
    void on_timer(Instant now, Effects& out);
    /// The detectors may have changed their verdict without a change of the gossip.
    void look_again() noexcept { is_work_left_ = true; }
    /// At the end of each input: sends the probes that are due.
    void look(Instant now, Effects& out);

    /// See ClusterCore::confirmed_unreachable().
    std::vector<UniqueAddress> confirmed(Instant now) const;
    /// See ClusterCore::has_exited().
    bool has_exited(const UniqueAddress& node) const;
    /// See ClusterCore::seems_crashed().
    bool seems_crashed(const UniqueAddress& node, Instant now) const;

private:
    struct Subject {
        Instant next_probe{};
        Instant probed_at = Instant::min();
        std::optional<Instant> unanswered_since; ///< the first probe after the last stall or reply
        bool is_refused = false;                 ///< since the last stall or reply
        std::optional<Instant> refused_since;    ///< the first refusal after the last reply
        unsigned stalls = 0;
        unsigned replies = 0;
    };

    bool is_gone(const UniqueAddress& node) const;
    bool is_witness(const UniqueAddress& node) const;
    bool has_failed_probe(const Member& member, Instant now) const;
    void follow_accusations(Instant now);
    void void_after_stall(Instant now);
    void send_due(Instant now, Effects& out);
    void arm(Instant now, Effects& out);

    const CoreState& core_;
    const PeerLinks& links_;
    const HeartbeatMonitor& heartbeats_;
    LocalHealth& health_;
    DialBudget& dials_;
    std::map<UniqueAddress, Subject> subjects_;
    Hash128 looked_at_{}; ///< version_id
    std::uint64_t stalls_seen_ = 0;
    bool is_work_left_ = false;
    std::optional<Instant> armed_;
    Instant budget_ends_{};
    unsigned budget_ = 0; ///< probes left until then
};

} // namespace muster
