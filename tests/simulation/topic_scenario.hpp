// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Scenarios with a hung subscriber and joins beside healthy publications (muster-sim.md, Topics).
#include "scenario.hpp"

namespace muster::sim {

/// Nodes 0 and 1 subscribe, and run from the start to the end.
inline constexpr std::size_t topic_subscribing_nodes = 2;

/// At most `s.nodes` nodes.
void draw_topic_traffic(Scenario& s);

} // namespace muster::sim
