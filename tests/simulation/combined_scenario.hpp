// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The scenario that draws workloads, conditions and settings independently (muster-sim.md, The combined
/// scenario). A new feature adds a workload or a condition to it.
#include "scenario.hpp"

namespace muster::sim {

/// With the conditions that are on in CI. It begins with 3 to `scenario.nodes` nodes, or as many as a
/// condition needs.
void draw_combined(Scenario& scenario);
/// The same with the conditions in a list with commas. Error: not_found, listing the names.
result<Scenario> with_combined_conditions(Scenario scenario, std::string_view list);

} // namespace muster::sim
