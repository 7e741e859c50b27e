// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Scenarios that judge the instability guard with default settings (protocol.md §15.5): a quorum survives a
/// bad minute, and a minority stops in time although its view keeps changing.
#include "scenario.hpp"

namespace muster::sim {

/// From 3 to `scenario.nodes` members, and up to three more that join. For a minute nodes die, leave,
/// restart, pause and are cut off, as far as is_survivable_unrest() holds.
void draw_survival(Scenario& scenario);
/// From 3 to `scenario.nodes` members. A minority may fail again and again, and is then cut off. Its own
/// links keep failing.
void draw_flapping_minority(Scenario& scenario);

/// Turns the guard on, as users get it, in 9 of 10 scenarios in which it spares a quorum. Pekko's guard stays
/// as drawn, because a scenario with it can promise little.
void draw_default_guard(Scenario& scenario);

} // namespace muster::sim
