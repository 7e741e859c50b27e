// SPDX-License-Identifier: Apache-2.0
#include "worker_scenario.hpp"

#include <algorithm>
#include <muster/sim/random.hpp>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

/// No seed of tests/sim/found.md or tests/mutants draws workers with it, unless the seed draws load.
constexpr std::uint64_t workers_salt = 0x776f726b00420b00ULL;

Fault draw_stall(const Scenario& s, Random& random) {
    Fault stall{.kind = Fault::Kind::WorkerStall, .nodes = {random.below(s.nodes)}, .others = {}};
    stall.amount = static_cast<std::int64_t>(random.below(s.workers));
    stall.length = std::min(s.fault_time, Duration{1ms * random.between(1, tolerated_worker_stall / 1ms)});
    stall.at = 1ms * random.between(0, s.fault_time / 1ms);
    if (!s.faults.empty()) {
        const Fault& other = s.faults[random.below(s.faults.size())];
        stall.at =
            other.at + 1ms * random.between(-stall.length / 1ms, std::min<Duration>(other.length, 2s) / 1ms);
        if (random.chance(2, 3)) stall.nodes = {other.nodes[random.below(other.nodes.size())]};
    }
    stall.at = std::clamp(stall.at, Duration{}, s.fault_time - stall.length);
    return stall;
}

} // namespace

void add_workers(Scenario& s) {
    Random random(s.seed ^ (workers_salt + 1));
    s.workers = 1 + random.below(4);
    for (std::uint64_t left = random.below(4); left > 0; --left) s.faults.push_back(draw_stall(s, random));
    std::ranges::stable_sort(s.faults, {}, &Fault::at);
}

/// Further faults weaken what a scenario promises, so most of those without load stay as they are.
Scenario with_drawn_workers(Scenario s) {
    const bool has_load = std::ranges::count(s.faults, Fault::Kind::Saturate, &Fault::kind) != 0;
    const bool is_drawn = Random(s.seed ^ workers_salt).chance(1, has_load ? 2 : 16);
    if (is_drawn && (has_load || s.tells_per_second != 0 || s.shards != 0) && !s.corrupts()) add_workers(s);
    return s;
}

void make_stalled_worker(Scenario& s) {
    s.workers = 4;
    s.association_bytes_max = std::size_t{256} << 10U;
    s.faults = {{20s, Fault::Kind::Busy, {0, 1, 2}, {}, 8s, Duration(2ms).count()},
                {20s, Fault::Kind::Saturate, {0, 1, 2}, {}, 8s, 64},
                {22s, Fault::Kind::WorkerStall, {1}, {}, 40s, 1}};
}

} // namespace muster::sim
