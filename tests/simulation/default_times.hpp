// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The resolver's times of a node under config::run_service. They are copied into a scenario's own fields, so
/// promises and excuses read only those, and the scenario's JSON shows each of them.
#include "scenario.hpp"

namespace muster::sim {

/// Sets stable_after and unstable_guard, and then calls use_default_early_verdicts().
void use_default_times(Scenario& scenario);
/// Sets failover_after and crash_after. Each is off unless the other fields allow it.
void use_default_early_verdicts(Scenario& scenario);

/// True for half of the seeds. It has its own random numbers.
bool draws_default_times(std::uint64_t seed);
/// Replaces the times of such a seed's scenario, unless its other settings forbid the defaults, or it would
/// promise less with them.
void draw_default_times(Scenario& scenario);

} // namespace muster::sim
