// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Drives the entities of a running scenario, and feeds their checker.
#include "../workload.hpp"

namespace muster::sim {

/// With Entities that count their messages.
std::unique_ptr<Workload> make_counter_workload(World& world, const Scenario& scenario);

} // namespace muster::sim
