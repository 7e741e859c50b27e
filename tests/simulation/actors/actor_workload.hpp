// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Drives the Actors of a running scenario, and feeds their checker.
#include "../workload.hpp"

namespace muster::sim {

std::unique_ptr<Workload> make_actor_workload(World& world, const Scenario& scenario);

} // namespace muster::sim
