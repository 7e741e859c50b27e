// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the failure detectors say becomes this node's rows (protocol.md §12.4).
#include "cluster/failure/heartbeat_monitor.hpp"
#include "core_state.hpp"
#include <cstdint>
#include <muster/cluster/protocol/effects.hpp>
#include <optional>
#include <span>

namespace muster {

/// The table to install as a local change, with who is newly accused or taken back by `self`, counted and
/// logged. nullopt: nothing changed. For a member that is not alone. The members in `withheld`, which is
/// sorted, get no new record.
std::optional<Reachability> reap(const CoreState& core, const HeartbeatMonitor& heartbeats, const Now& now,
                                 Effects& out, std::span<const UniqueAddress> withheld = {});

/// A node that has stalled has heard from nobody, so its next reaper round would accuse everybody.
class ReaperGrace {
public:
    /// Whether the round that is due is left out, which it counts and logs.
    bool skips(const LocalHealth& health, Effects& out);

private:
    Duration stalled_{};   ///< as of the last round
    unsigned skipped_ = 0; ///< in a row
};

} // namespace muster
