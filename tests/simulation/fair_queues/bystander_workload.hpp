// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Sends a small tell to an idle handler beside each backlog (muster-sim.md, Fair queues).
#include "../workload.hpp"

namespace muster::sim {

std::unique_ptr<Workload> make_bystander_workload(World& world, const Scenario& scenario);

} // namespace muster::sim
