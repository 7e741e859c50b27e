// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Which runs have slow recipients or cycles (muster-sim.md, Fair queues).
#include "../scenario.hpp"

namespace muster::sim {

/// Gives them to one seed in `one_in`, unless another workload fills a queue between two nodes. The last step
/// of a drawing. It has its own random numbers.
void draw_slow_recipients(Scenario& scenario, std::uint64_t one_in);
/// The same for cycles, after draw_slow_recipients().
void draw_cycles(Scenario& scenario, std::uint64_t one_in);

} // namespace muster::sim
