// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Random scenarios for shards and entities.
#include <muster/sim/world/scenario.hpp>

namespace muster::sim {

/// Draws the settings and faults of the scenario "shards" from its seed. `scenario.nodes` is the most nodes.
void draw_shards(Scenario& scenario);

} // namespace muster::sim
