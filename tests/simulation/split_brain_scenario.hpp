// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Scenarios that try to leave two clusters, or to get healthy nodes downed: the named and the random ones.
#include "scenario.hpp"

namespace muster::sim {

/// The leader bridges two halves. Just before its decision it is cut off, and the halves meet.
void make_swap(Scenario& scenario);
/// One link is broken. Just before the decision a partition leaves the leader in the minority.
void make_link_split(Scenario& scenario);
/// All links fail until 2 s before stable-after, when TCP's next retransmission is 7 s away.
void make_blackout(Scenario& scenario);
/// All nodes freeze for 45 s, one after the other.
void make_staggered_freeze(Scenario& scenario);
/// A supervisor restarts a downed minority, which includes the first seed, during the partition.
void make_supervised_restart(Scenario& scenario);
/// Both seeds are replaced in turn, and each one's DNS entry is stale for 10 s.
void make_stale_dns(Scenario& scenario);

/// Replaces the faults of a drawn scenario for one seed in 8. Leaves other seeds, and load, unchanged.
Scenario with_drawn_split_brain(Scenario scenario);

} // namespace muster::sim
