// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Scenarios with non-voting members (protocol.md §24).
#include "scenario.hpp"

namespace muster::sim {

/// Up to three hosts of shards, and non-voting members for the rest. Only those fail.
void make_gateways(Scenario& scenario);
/// A drawn scenario, to which non-voting members are added. They share in its faults, and have their own.
void make_gateways_beside_faults(Scenario& scenario);
/// In some seeds, one of the two above.
Scenario with_drawn_non_voting(Scenario scenario);

} // namespace muster::sim
