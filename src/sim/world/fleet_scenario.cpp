// SPDX-License-Identifier: Apache-2.0
#include "fleet_scenario.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <muster/sim/random.hpp>
#include <numeric>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t fleet_salt = 0x666c656574ULL;
constexpr Duration fleet_pause_max = 5s;
constexpr std::int64_t slowdown_max = 100;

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

result<void> validate_fleet(const Scenario& s) {
    const auto wrong = [](std::string subject, std::string advice) {
        return Error{Errc::invalid_argument, std::move(subject), std::move(advice), {}};
    };
    for (std::size_t i = 0; i < s.faults.size(); ++i) {
        const Fault& fault = s.faults[i];
        const std::string subject = fmt::format("faults[{}] ({})", i, to_string(fault.kind));
        const bool is_slow = fault.kind == Fault::Kind::SlowCpu;
        if (is_slow && !s.fleet) return wrong(subject, "this fault requires fleet");
        if (is_slow && (fault.amount < 1 || fault.amount > slowdown_max))
            return wrong(subject, fmt::format("use an amount of 1 to {}", slowdown_max));
        const bool is_survivable = is_slow || fault.kind == Fault::Kind::Start ||
                                   fault.kind == Fault::Kind::Leave ||
                                   (fault.kind == Fault::Kind::Pause && fault.length <= fleet_pause_max);
        if (s.fleet && !is_survivable)
            return wrong(subject, "with fleet, use start, leave, slow-cpu, or a pause of at most 5 s");
    }
    if (!s.fleet) return {};
    if (s.shards != 0 || s.workers != 0 || s.non_voting != 0 || s.data_centers != 1 ||
        s.tells_per_second != 0)
        return wrong("fleet", "use one data center, and no shards, workers, non_voting or tells_per_second");
    if (s.fleet->types > 16) return wrong("fleet.types", "use 0 to 16");
    if (s.fleet->shards < 1 || s.fleet->shards > 4096) return wrong("fleet.shards", "use 1 to 4096");
    if (s.fleet->cores < 1 || s.fleet->cores > Scenario::nodes_max)
        return wrong("fleet.cores", fmt::format("use 1 to {}", Scenario::nodes_max));
    if (s.fleet->segment_cost < 0s || s.fleet->segment_cost > 10ms)
        return wrong("fleet.segment_cost_us", "use 0 to 10000");
    return {};
}

std::vector<std::size_t> staying_nodes(const Scenario& s) {
    std::vector<std::size_t> nodes = nodes_from(0, s);
    for (const Fault& fault : s.faults)
        if (fault.kind == Fault::Kind::Leave)
            for (const std::size_t node : fault.nodes) std::erase(nodes, node);
    return nodes;
}

} // namespace muster::sim
