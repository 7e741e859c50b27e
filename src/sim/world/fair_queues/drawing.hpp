// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Which runs and processes have fair-queues (muster-sim.md, Fair queues).
#include <muster/sim/world.hpp>
#include <muster/sim/world/scenario.hpp>

namespace muster::sim {

/// Whether a workload fills a queue between two nodes.
bool has_backlog(const Scenario& scenario);
/// The last step of a drawing. It has its own random numbers.
void draw_fair_queues(Scenario& scenario);
/// After that, for a generated scenario.
void draw_slow_recipients(Scenario& scenario);
/// Of the latest process on `node`.
bool has_fair_queues(const Scenario& scenario, const World::Node& node);
/// Likewise.
bool has_bounded_backlogs(const Scenario& scenario, const World::Node& node);

} // namespace muster::sim
