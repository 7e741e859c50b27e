// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Scenarios whose nodes have I/O loops (muster-sim.md, I/O loops).
#include "scenario.hpp"

namespace muster::sim {

/// What a kind of scenario draws.
enum class IoLoopDraw : std::uint8_t {
    Never,
    /// Loops, and stalls only in place of its own pauses, because a further fault would void its promise.
    WithoutFurtherStall,
    WithFurtherStall,
};

/// Gives a quarter of the seeds I/O loops. Half of their pauses then stall only one loop. It has a generator
/// of its own and comes last, so it changes no other draw.
void draw_io_loops(Scenario& scenario, IoLoopDraw what);

void make_stalled_io_loop(Scenario& scenario);

} // namespace muster::sim
