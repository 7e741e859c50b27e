// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Many nodes with entity types on a few shared cores, and a short disturbance (muster-sim.md, Fleets).
#include <muster/sim/world/scenario.hpp>

namespace muster::sim {

/// Data segments per second of an idle node with entity types, whatever the size of its cluster.
inline constexpr std::int64_t idle_segments_per_second = 46;

void draw_fleet(Scenario& scenario);
/// Refuses faults that may cost a node, because a fleet must lose none.
result<void> validate_fleet(const Scenario& scenario);
/// All that never leave.
std::vector<std::size_t> staying_nodes(const Scenario& scenario);

} // namespace muster::sim
