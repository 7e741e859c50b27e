// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Scenarios in which the application runs on workers.
#include "scenario.hpp"

namespace muster::sim {

/// A stall up to this long reaches no timeout, so it excuses nothing.
inline constexpr Duration tolerated_worker_stall = std::chrono::seconds(3);

/// Gives the nodes workers, and stalls some of these at about the time of other faults.
void add_workers(Scenario& scenario);
/// Adds workers to some of the scenarios that have tells or shards.
Scenario with_drawn_workers(Scenario scenario);

void make_stalled_worker(Scenario& scenario);

} // namespace muster::sim
