// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Faults aimed at the moment of a resolver's decision (Fault::lead).
#include "scenario.hpp"
#include <functional>
#include <muster/sim/world.hpp>
#include <optional>

namespace muster::sim {

/// Runs a scenario without aimed faults, and returns the time of its first decision after `from`.
using Rehearse = std::function<std::optional<Duration>(const Scenario& rehearsal, Duration from)>;

/// Replaces each lead by a time. Faults with the same `at` aim at the same decision. A rehearsal includes the
/// faults that were aimed earlier.
Scenario resolve_aims(Scenario scenario, const Rehearse& rehearse);

/// Returns the first time between `from` and `until` at which a node marks a member Down that no node had
/// marked Down at `from`.
std::optional<Duration> run_to_decision(World& world, Duration from, Duration until);

} // namespace muster::sim
