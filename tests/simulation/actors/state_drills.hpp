// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Drills in which no state may be lost without an error (internals/muster-sim.md, Actors).
#include "drill_ground.hpp"

namespace muster::sim::drills {

/// In the last one all hosts leave.
void run_state_drills(Ground& ground);

} // namespace muster::sim::drills
