// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Scenarios with failover-after (protocol.md §15.11).
#include "scenario.hpp"

namespace muster::sim {

/// Gives the setting to one in six of the scenarios that allow it.
Scenario with_drawn_failover_after(Scenario s);
/// Any generated scenario, or one with shards or actors, and always with the setting.
void make_early_verdicts(Scenario& s);

} // namespace muster::sim
