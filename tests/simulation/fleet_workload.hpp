// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Runs the entity types of a Scenario::Fleet on its cores, and checks that the traffic returns to idle.
#include "workload.hpp"

namespace muster::sim {

inline constexpr Duration fleet_pause_max = std::chrono::seconds(5);

std::unique_ptr<Workload> make_fleet_workload(World& world, const Scenario& scenario);
/// Refuses faults that may cost a node, because a fleet must lose none.
result<void> validate_fleet(const Scenario& scenario);

} // namespace muster::sim
