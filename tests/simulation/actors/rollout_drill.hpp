// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A drill in which two builds of one durable type replace each other (internals/muster-sim.md, Actors).
#include "drill_ground.hpp"

namespace muster::sim::drills {

/// The older build may change no list to whose elements the newer one has appended a field, but any other.
/// Requests are repeated across the builds, and their idempotency keys are reused.
void drill_rollout(Ground& ground);

} // namespace muster::sim::drills
