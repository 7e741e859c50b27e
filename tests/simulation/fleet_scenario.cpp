// SPDX-License-Identifier: Apache-2.0
#include "fleet_scenario.hpp"

#include "fleet_workload.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <muster/sim/random.hpp>
#include <numeric>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t fleet_salt = 0x666c656574ULL;

std::vector<std::size_t> nodes_from(std::size_t first, const Scenario& s) {
    std::vector<std::size_t> nodes(s.nodes - first);
    std::iota(nodes.begin(), nodes.end(), first);
    return nodes;
}

/// The two lowest addresses: the leader and the relays of the lease. Node 0 also runs the coordinators.
/// Hosts compare as text, so 10.0.0.10 follows 10.0.0.1.
std::vector<std::size_t> busiest_nodes(const Scenario& s) { return {0, s.nodes >= 10 ? 9U : 1U}; }

Fault draw_disturbance(const Scenario& s, Duration at, Random& random) {
    Fault fault{.at = at, .kind = Fault::Kind::SlowCpu, .nodes = busiest_nodes(s), .others = {}};
    switch (random.below(4)) {
    case 0:
        fault.kind = Fault::Kind::Pause;
        fault.length = 1ms * random.between(2000, fleet_pause_max / 1ms);
        break;
    case 1:
        fault.length = 1ms * random.between(3000, 8000);
        fault.amount = random.between(10, 40);
        break;
    case 2:
        fault.nodes = nodes_from(0, s);
        fault.length = 1ms * random.between(3000, 8000);
        fault.amount = random.between(3, 8);
        break;
    default: fault.kind = Fault::Kind::Leave; fault.nodes = {random.chance(1, 2) ? 0 : random.below(s.nodes)};
    }
    return fault;
}

} // namespace

void draw_fleet(Scenario& s) {
    Random random(s.seed ^ fleet_salt);
    s.seed_nodes = 3;
    s.stable_after = 20s;
    s.unstable_guard = true;
    s.tells_per_second = 0;

    Scenario::Fleet& fleet = s.fleet.emplace(Scenario::Fleet{});
    fleet.types = 1 + random.below(5);
    fleet.shards = std::min<std::size_t>(10 * s.nodes, 1000);
    fleet.cores = std::size_t{1} << random.below(3);
    // The idle traffic takes this share of the cores, so a small fleet is as short of CPU as a large one.
    const std::int64_t idle_percent = random.between(25, 50);
    const Duration budget = 10ms * idle_percent * static_cast<std::int64_t>(fleet.cores);
    const Duration cost = budget / (2 * idle_segments_per_second * static_cast<std::int64_t>(s.nodes));
    fleet.segment_cost = std::chrono::floor<std::chrono::microseconds>(std::min<Duration>(cost, 1ms));

    // Otherwise the nodes start 50 ms apart.
    if (random.chance(2, 3)) s.faults.push_back({0s, Fault::Kind::Start, nodes_from(0, s), {}, {}, 0});
    const Fault& disturbance =
        s.faults.emplace_back(draw_disturbance(s, 1ms * random.between(15'000, 30'000), random));
    s.fault_time = disturbance.at + disturbance.length + 1s;
    s.quiet = 1s;
}

} // namespace muster::sim
