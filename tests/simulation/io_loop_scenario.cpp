// SPDX-License-Identifier: Apache-2.0
#include "io_loop_scenario.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <muster/sim/random.hpp>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

/// No seed of tests/sim/recorded_seeds.hpp or tests/mutants draws I/O loops with it.
constexpr std::uint64_t io_loops_salt = 0x6c6f6f700781a80bULL;

Duration draw_whole_milliseconds(Random& random, Duration low, Duration high) {
    return 1ms * random.between(low / 1ms, high / 1ms);
}

/// A stall that is brief, long enough to be noticed, or lasts until the faults end. It mostly begins within
/// two seconds of another fault.
Fault draw_io_loop_stall(const Scenario& s, Random& random) {
    Fault stall{.kind = Fault::Kind::Pause, .nodes = {random.below(s.nodes)}, .others = {}};
    stall.io_loop = random.below(s.io_loops);

    stall.at = draw_whole_milliseconds(random, 0s, s.fault_time);
    if (!s.faults.empty() && random.chance(3, 4)) {
        const Fault& other = s.faults[random.below(s.faults.size())];
        stall.at = other.at + draw_whole_milliseconds(random, -2s, 2s);
        if (random.chance(1, 3)) stall.nodes = {other.nodes[random.below(other.nodes.size())]};
    }
    stall.at = std::clamp(stall.at, Duration{}, s.fault_time - 1ms);

    const Duration rest = s.fault_time - stall.at;
    switch (random.below(3)) {
    case 0: stall.length = std::min(rest, draw_whole_milliseconds(random, 1ms, 1500ms)); break;
    case 1: stall.length = std::min(rest, draw_whole_milliseconds(random, 1500ms, 15s)); break;
    default: stall.length = rest;
    }
    return stall;
}

} // namespace

void draw_io_loops(Scenario& s, IoLoopDraw what) {
    Random random(s.seed ^ io_loops_salt);
    if (what == IoLoopDraw::Never || !random.chance(1, 4)) return;
    s.io_loops = 1 + random.below(4);
    for (Fault& fault : s.faults)
        if (fault.kind == Fault::Kind::Pause && random.chance(1, 2)) fault.io_loop = random.below(s.io_loops);

    // A further fault weakens what a scenario promises, so half of them stay as they are.
    if (what != IoLoopDraw::WithFurtherStall || !random.chance(1, 2)) return;
    s.faults.push_back(draw_io_loop_stall(s, random));
    std::ranges::stable_sort(s.faults, {}, &Fault::at);
}

/// The brief stall must cost nobody, and the long one only the first node.
void make_stalled_io_loop(Scenario& s) {
    s.io_loops = 3;
    s.faults = {
        {.at = 20s, .kind = Fault::Kind::Pause, .nodes = {1}, .others = {}, .length = 1s, .io_loop = 0},
        {.at = 40s, .kind = Fault::Kind::Pause, .nodes = {0}, .others = {}, .length = 60s, .io_loop = 1}};
}

} // namespace muster::sim
