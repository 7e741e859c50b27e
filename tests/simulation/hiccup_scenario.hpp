// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Faults that a healthy cluster must survive: one broken link, and a pause during a leave (protocol.md §9.3,
/// §12.11).
#include "scenario.hpp"

namespace muster::sim {

/// The link between any two nodes breaks, while one of them sends tells to the other.
void make_broken_link(Scenario& scenario);
/// A host of shards leaves, and pauses at one step of its leave.
void make_paused_leave(Scenario& scenario);
/// Replaces 2 % of the drawn scenarios by each of them. The link breaks among 12 to 20 nodes.
Scenario with_drawn_hiccup(Scenario scenario);

} // namespace muster::sim
