// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Scenario::defaults. A release's values are copied into the scenario's own fields, so promises and excuses
/// read only those.
#include <muster/sim/world.hpp>
#include <muster/sim/world/scenario.hpp>

namespace muster::sim {

/// Gives half of the seeds the defaults of 0.14 or 0.11. The times that have been drawn already win.
void draw_defaults(Scenario& scenario);
/// Whether Scenario::defaults_mixed leaves out the node's latest process.
bool omits_defaults(const Scenario& scenario, const World::Node& node);
/// Whether the node's latest process has Scenario::withdraw_on_broken_link.
bool withdraws_on_broken_link(const Scenario& scenario, const World::Node& node);
/// Applies Scenario::defaults, if the node's latest process has them.
void apply_defaults_of(const Scenario& scenario, const World::Node& node, RemoteAdapterConfig& config);
result<void> validate_defaults(const Scenario& scenario);

} // namespace muster::sim
