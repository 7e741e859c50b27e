// SPDX-License-Identifier: Apache-2.0
#include "drawing.hpp"

#include <algorithm>
#include <muster/sim/random.hpp>

namespace muster::sim {
namespace {

constexpr std::uint64_t slow_recipients_salt = 0x66616980902b901dULL;
constexpr std::uint64_t cycles_salt = 0x6379636c6573a7b5ULL;

bool has_backlog(const Scenario& s) {
    return s.topics || (s.actors && s.actors->has_drills) ||
           std::ranges::count(s.faults, Fault::Kind::Saturate, &Fault::kind) != 0;
}

} // namespace

/// Not beside shards, whose checks allow for no paused lane.
void draw_slow_recipients(Scenario& s, std::uint64_t one_in) {
    if (has_backlog(s) || s.shards != 0 || s.corrupts()) return;
    if (!Random(s.seed ^ slow_recipients_salt).chance(1, one_in)) return;
    s.slow_recipients = true;
    s.association_bytes_max = std::size_t{64} << 10U; // so that a burst ends within one hang
    if (s.workers == 0) s.workers = Random(s.seed ^ ~slow_recipients_salt).below(3);
}

void draw_cycles(Scenario& s, std::uint64_t one_in) {
    if (has_backlog(s) || s.slow_recipients || s.shards != 0 || s.corrupts()) return;
    s.cycles = Random(s.seed ^ cycles_salt).chance(1, one_in);
}

} // namespace muster::sim
