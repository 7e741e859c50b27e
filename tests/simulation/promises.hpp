// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Which guarantees of survival and against a split brain apply to a scenario.
#include "scenario.hpp"
#include <muster/sim/world/checker.hpp>

namespace muster::sim {

/// By this time the nodes that start at once have formed their cluster.
inline constexpr Duration formed_by = std::chrono::seconds(15);
inline constexpr Duration brief_outage_max = std::chrono::seconds(3);
/// An outage costs no member if it ends this long before stable-after.
inline constexpr Duration outage_headroom = std::chrono::seconds(2);

/// Whether the resolver's decisions need a quorum's vote.
bool votes(const Scenario& scenario);
/// Whether Pekko's instability guard is on, which downs all members.
bool has_down_all_guard(const Scenario& scenario);
/// Whether one node is paused or cut off, for at most brief_outage_max.
bool is_brief_outage(const Fault& fault);
bool ends_process(const Fault& fault);
bool names_two_nodes(const Fault& fault);
/// Whether the time of a fault is still unknown.
bool is_aimed(const Scenario& scenario);
/// Whether the only fault is one that every node must survive: a short outage, or a freeze of all nodes.
bool is_one_survivable_outage(const Scenario& scenario);
/// Enables each optional invariant of checker/split_brain.cpp whose assumptions the scenario meets.
void expect_split_brain_promises(const Scenario& scenario, Checker& checker);
/// Whether every process rejoins and none is ended, so that each remembers whom it must wait for.
bool remembers_its_cluster(const Scenario& scenario);
/// Whether the nodes accept Scenario::failover_after beside the other settings.
bool allows_failover_after(const Scenario& s);
bool allows_crash_after(const Scenario& s);
/// Of the processes of this replica; zero: off.
Duration crash_after_of(const Scenario& s, std::size_t replica);
/// The longest cut or pause of a minority that leads to no early verdict.
Duration spared_by_early_verdicts(const Scenario& s);

/// The partition of a scenario like make_broken_link()'s, which must cost one of its ends and no other node.
/// Null for any other scenario.
const Fault* the_broken_link(const Scenario& scenario);
/// The time from the break until that end has stopped.
Duration broken_link_decided_within(const Scenario& scenario);

/// The transport cannot interrupt a batch of 16 tells, so slower handlers may delay heartbeats.
inline constexpr Duration tolerated_handler_cost = std::chrono::milliseconds(2);

/// The scenario without its non-voting members and their faults. They must change none of its promises.
Scenario voters_only(Scenario scenario);

/// The time after the last fault of such a scenario, by which the dead members have been removed.
inline constexpr Duration dead_removed_within = std::chrono::seconds(40);
/// Whether the scenario meets the assumptions under which all-guarantees.md promises that a healthy majority
/// never stops. Then only the processes that are killed or told to leave may end.
bool is_survivable_unrest(const Scenario& scenario);
/// The machines whose first process is neither killed nor told to leave, in index order.
std::vector<std::size_t> spared_nodes(const Scenario& scenario);
/// Reports dead-not-removed if a running node still has a member whose process is gone.
void check_dead_are_removed(World& world);

} // namespace muster::sim
