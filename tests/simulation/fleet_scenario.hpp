// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Many nodes with entity types on a few shared cores, and a short disturbance (muster-sim.md, Fleets).
#include "scenario.hpp"

namespace muster::sim {

/// Data segments per second of an idle node with entity types, whatever the size of its cluster.
inline constexpr std::int64_t idle_segments_per_second = 46;

void draw_fleet(Scenario& scenario);

} // namespace muster::sim
