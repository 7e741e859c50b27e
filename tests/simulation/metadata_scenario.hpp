// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Scenarios in which all nodes update their metadata (muster-sim.md, Metadata).
#include "scenario.hpp"

namespace muster::sim {

/// A generated scenario of at most `s.nodes` nodes, with updates.
void draw_metadata_updates(Scenario& s);

} // namespace muster::sim
