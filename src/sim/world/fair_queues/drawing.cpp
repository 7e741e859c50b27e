// SPDX-License-Identifier: Apache-2.0
#include "drawing.hpp"

#include "../defaults/scenario_defaults.hpp"
#include <algorithm>
#include <muster/sim/random.hpp>

namespace muster::sim {
namespace {

/// No seed of tests/sim/recorded_seeds.hpp, found.md or tests/mutants draws the setting with it.
constexpr std::uint64_t fair_queues_salt = 0x66616980902b901dULL;

} // namespace

bool has_backlog(const Scenario& s) {
    return s.topics || (s.actors && s.actors->has_drills) ||
           std::ranges::count(s.faults, Fault::Kind::Saturate, &Fault::kind) != 0;
}

void draw_fair_queues(Scenario& s) {
    if (!s.defaults.empty()) return;
    Random random(s.seed ^ fair_queues_salt);
    s.fair_queues = random.chance(has_backlog(s) ? 8 : 1, 16);
    s.fair_queues_mixed = s.fair_queues && random.chance(1, 3);
}

/// Not beside shards, whose messages a lane without the setting would delay beyond their checks.
void draw_slow_recipients(Scenario& s) {
    if (!s.fair_queues || has_backlog(s) || s.shards != 0 || s.corrupts()) return;
    s.slow_recipients = true;
    s.association_bytes_max = std::size_t{64} << 10U; // so that a burst ends within one hang
    if (s.workers == 0) s.workers = Random(s.seed ^ ~fair_queues_salt).below(3);
}

bool has_fair_queues(const Scenario& s, const World::Node& node) {
    return s.fair_queues && !omits_defaults(s, node) &&
           (!s.fair_queues_mixed || (s.seed + node.index + node.lives) % 3 != 0);
}

bool has_bounded_backlogs(const Scenario& s, const World::Node& node) {
    return s.bounded_backlogs && !omits_defaults(s, node) &&
           (!s.bounded_backlogs_mixed || (s.seed + node.index + node.lives) % 3 != 1);
}

} // namespace muster::sim
