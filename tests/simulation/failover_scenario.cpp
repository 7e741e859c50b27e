// SPDX-License-Identifier: Apache-2.0
#include "failover_scenario.hpp"

#include "promises.hpp"
#include "random_scenario.hpp"
#include "shards/drawing.hpp"
#include <muster/sim/random.hpp>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

/// With it, none of the recorded seeds draws the setting.
constexpr std::uint64_t failover_after_salt = 0x656172713a313a2c;

bool try_failover_after(Scenario& s, Random& random) {
    s.failover_after = random.chance(2, 3) ? 1500ms : 100ms * random.between(10, 40);
    if (!allows_failover_after(s)) s.failover_after = {};
    s.failover_mixed = s.failover_after != 0s && random.chance(1, 4);
    return s.failover_after != 0s;
}

} // namespace

Scenario with_drawn_failover_after(Scenario s) {
    if (Random random(s.seed ^ failover_after_salt); random.below(6) == 0) try_failover_after(s, random);
    return s;
}

void make_early_verdicts(Scenario& s) {
    const Scenario given = s;
    Random random(s.seed ^ failover_after_salt);
    do {
        s = given;
        s.seed = random.next() >> 1U;
        switch (given.seed % 6) {
        case 1: draw_shards(s); break;
        case 2: draw_shard_moves(s); break;
        case 3: draw_actors(s); break;
        default: s = draw_without_io_loops(s.seed);
        }
    } while (!try_failover_after(s, random));
    s.name = given.name;
    s.seed = given.seed;
}

} // namespace muster::sim
