// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Handlers that await tells to themselves and to each other (muster-sim.md, Fair queues).
#include "../workload.hpp"

namespace muster::sim {

std::unique_ptr<Workload> make_cycle_workload(World& world, const Scenario& scenario);

} // namespace muster::sim
