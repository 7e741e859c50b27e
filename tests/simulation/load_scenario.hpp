// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Scenarios with load: the named ones, the random ones, and how much load a cluster must tolerate.
#include "scenario.hpp"

namespace muster::sim {

/// 1 Mbit/s.
inline constexpr std::int64_t tolerated_bytes_per_second = 125'000;

/// Three nodes saturate each other's handlers.
void make_busy_handlers(Scenario& scenario);
/// Three nodes saturate the 1 Mbit/s links between them.
void make_saturated_links(Scenario& scenario);
/// A connection is reset repeatedly while its receiver has a backlog.
void make_reset_under_load(Scenario& scenario);

/// Replaces the faults of a drawn scenario with load for one seed in 16. Leaves other seeds unchanged.
Scenario with_drawn_load(Scenario scenario);

} // namespace muster::sim
