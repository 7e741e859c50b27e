// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Which guarantees against a split brain apply to a scenario.
#include <muster/sim/world/checker.hpp>
#include <muster/sim/world/scenario.hpp>

namespace muster::sim {

/// By this time the nodes that start at once have formed their cluster.
inline constexpr Duration formed_by = std::chrono::seconds(15);
inline constexpr Duration brief_outage_max = std::chrono::seconds(3);
/// An outage costs no member if it ends this long before stable-after.
inline constexpr Duration outage_headroom = std::chrono::seconds(2);

/// Whether the resolver's decisions need a quorum's vote.
bool votes(const Scenario& scenario);
/// Whether the resolver downs only members that have failed for stable-after, and its guard spares a quorum.
bool spares_quorum(const Scenario& scenario);
/// Whether Pekko's instability guard is on, which downs all members.
bool has_down_all_guard(const Scenario& scenario);
/// Whether one node is paused or cut off, for at most brief_outage_max.
bool is_brief_outage(const Fault& fault);
/// Whether the time of a fault is still unknown.
bool is_aimed(const Scenario& scenario);
/// Whether the only fault is one that every node must survive: a short outage, or a freeze of all nodes.
bool is_one_survivable_outage(const Scenario& scenario);
/// Enables each optional invariant of checker/split_brain.cpp whose assumptions the scenario meets.
void expect_split_brain_promises(const Scenario& scenario, Checker& checker);

} // namespace muster::sim
