// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The decrees by which the electorate follows the membership (protocol.md §15.12). Pure functions.
#include "blame.hpp"
#include "cluster/protocol/electorate.hpp"
#include <muster/cluster/sbr/settings.hpp>
#include <muster/cluster/sbr/strategy.hpp>
#include <muster/cluster/state/membership.hpp>
#include <optional>
#include <span>
#include <vector>

namespace muster {

/// A member that pauses for this long keeps its vote. The time counts from the accusation, so the member has
/// the detection time to be heard again.
inline constexpr Duration elector_pause_max = std::chrono::seconds{3};

/// What the leader knows at one moment. `model` is that of `state` and `electorate`. The lists are sorted.
struct DecreeBasis {
    const SbrSettings& settings;
    const DowningStrategy& strategy;
    const SbrModel& model;
    const MembershipState& state;
    const SbrElectorate& electorate;
    /// The members without an entry that have reported this version; joiners only if they have reached their
    /// monitors.
    std::vector<UniqueAddress> ready{};
    /// The members that keep no electorate, and are neither Down nor Exiting.
    std::vector<UniqueAddress> incompatible{};
    /// Removed members, whose tombstones may have expired.
    std::vector<UniqueAddress> removed{};
    std::vector<UniqueAddress> departed{};
    /// Members have been unreachable for so long that leavers no longer wait for them.
    bool is_unrest_lasting = false;
    /// The reachability records that are not taken for a pause (FailureHistory::records_beyond).
    std::span<const Suspicion> old_accusations{};
    /// The unreachable electors whose vote a joiner would have taken, had they been silent for longer then.
    std::span<const UniqueAddress> replaced{};
    /// The members that have only just become Up (FailureHistory::new_members).
    std::span<const UniqueAddress> new_members{};
};

/// Whether an incompatible member keeps the electorate suspended. Until it is Down or Exiting, no decree
/// puts the electorate in force, so the leader may act on convergence alone (protocol.md §9.3).
bool stays_suspended(const DecreeBasis& basis);

/// Nothing if the electorate needs no change, or if the change has to wait.
std::optional<SbrDecree> next_decree(const DecreeBasis& basis);

/// The members that may choose a decree unanimously, in place of a quorum. Empty unless they have converged,
/// and every other elector is known to have ended.
std::vector<UniqueAddress> unanimous_voters(const DecreeBasis& basis);

/// `nodes` are sorted.
SbrDecree decree_downing(const UniqueAddress& author, std::span<const UniqueAddress> nodes);

} // namespace muster
