// SPDX-License-Identifier: Apache-2.0
#pragma once
#include "../workload.hpp"

namespace muster::sim {

/// Every process has a handler that is a coroutine, and gets bursts of tells and asks (muster-sim.md,
/// Coroutine handlers).
std::unique_ptr<Workload> make_coroutine_workload(World& world, const Scenario& scenario);

} // namespace muster::sim
