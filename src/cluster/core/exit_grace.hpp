// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How long the leader keeps an Exiting member that has not confirmed its exit (protocol.md §9.3).
#include "cluster/failure/local_health.hpp"
#include "core_state.hpp"
#include "peer_links.hpp"
#include <map>
#include <muster/cluster/state/events.hpp>
#include <span>

namespace muster {

/// Such a member may still be handing over. Every node keeps the times, because any may become the leader.
/// Spares nobody before begin().
class ExitGrace {
public:
    /// All arguments must live as long as this.
    ExitGrace(const CoreState& core, const PeerLinks& links, const LocalHealth& health) noexcept
        : core_(core), links_(links), health_(health) {}

    void begin(Duration patience) noexcept { patience_ = patience; }

    void on_published(std::span<const ClusterEvent> events, Instant now);
    /// Before each leader tick.
    void tick(Instant now) noexcept { ticked_at_ = without_stalls(now); }

    /// Whether the removal of `node`, which has not confirmed an exit, has to wait.
    bool spares(const UniqueAddress& node) const;

private:
    Instant without_stalls(Instant now) const noexcept { return now - health_.stalled(); }
    bool has_stopped(const UniqueAddress& node) const;
    bool has_own_leader(const Member& foreign) const;

    const CoreState& core_;
    const PeerLinks& links_;
    const LocalHealth& health_;
    Duration patience_{};
    Instant ticked_at_{};
    std::map<UniqueAddress, Instant> unreachable_since_; ///< of members
};

} // namespace muster
