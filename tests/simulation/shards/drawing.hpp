// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Random scenarios for shards and entities.
#include "../scenario.hpp"

namespace muster::sim {

/// Draws the settings and faults of the scenario "shards" from its seed. `scenario.nodes` is the most nodes.
void draw_shards(Scenario& scenario);
/// The same for "shard-moves", which has at least five nodes in the runs that check availability.
void draw_shard_moves(Scenario& scenario);
/// The same for "rolling-failover": with failover-after, members fail right after joins and leaves.
void draw_rolling_failover(Scenario& scenario);
/// The same for "actors".
void draw_actors(Scenario& scenario);

} // namespace muster::sim
