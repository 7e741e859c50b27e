// SPDX-License-Identifier: Apache-2.0
#include "metadata_scenario.hpp"

#include "random_scenario.hpp"
#include <algorithm>
#include <muster/sim/random.hpp>
#include <utility>

namespace muster::sim {
namespace {

constexpr std::uint64_t metadata_scenario_salt = 0x6d657461ULL;
/// Of all nodes together. It keeps a run short.
constexpr std::size_t drawn_updates_per_second_max = 120;

/// An overloaded node pays for each message, so updates would change what such a scenario promises.
bool takes_metadata_updates(const Scenario& s) {
    return s.shards == 0 && !s.corrupts() &&
           std::ranges::count(s.faults, Fault::Kind::Overload, &Fault::kind) == 0;
}

} // namespace

void draw_metadata_updates(Scenario& s) {
    Random random(s.seed ^ metadata_scenario_salt);
    // Beyond ten nodes the tree has more than one level, and few generated scenarios are that large.
    const std::size_t nodes_min = s.nodes >= 20 && random.chance(1, 2) ? 11 : 0;
    Scenario drawn = draw_without_io_loops(random.below(UINT32_MAX));
    while (!takes_metadata_updates(drawn) || drawn.nodes > s.nodes || drawn.nodes < nodes_min)
        drawn = draw_without_io_loops(random.below(UINT32_MAX));
    drawn.name = s.name;
    drawn.seed = s.seed;
    s = std::move(drawn);

    Scenario::MetadataUpdates& updates = s.metadata_updates.emplace(Scenario::MetadataUpdates{});
    updates.per_second = static_cast<std::uint32_t>(1 + random.below(drawn_updates_per_second_max / s.nodes));
    if (random.chance(1, 2)) updates.burst_max = static_cast<std::uint32_t>(random.between(2, 20));
}

} // namespace muster::sim
