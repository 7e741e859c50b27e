// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The drills of a DurableActor: its tells outlast a long outage of the store, and neither its sends nor its
/// asks starve the others (internals/muster-sim.md, Actors).
#include "drill_ground.hpp"

namespace muster::sim::drills {

void run_durable_drills(Ground& ground);

} // namespace muster::sim::drills
