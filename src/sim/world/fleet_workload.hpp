// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Runs the entity types of a Scenario::Fleet on its cores, and checks that the traffic returns to idle.
#include "shards/workload.hpp"

namespace muster::sim {

std::unique_ptr<ShardWorkload> make_fleet_workload(World& world, const Scenario& scenario);

} // namespace muster::sim
