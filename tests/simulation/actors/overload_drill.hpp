// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The drill in which entities recover from overload and from trouble with their store
/// (internals/muster-sim.md, Actors).
#include "drill_ground.hpp"

namespace muster::sim::drills {

void run_overload_drill(Ground& ground);

} // namespace muster::sim::drills
