// SPDX-License-Identifier: Apache-2.0
#include "hiccup_scenario.hpp"

#include "default_times.hpp"
#include <algorithm>
#include <muster/sim/random.hpp>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

/// It replaces no scenario of tests/sim/found.md, and none that tests/mutants needs among the first 500.
constexpr std::uint64_t hiccup_salt = 0x737465707300435eULL;

std::size_t other_node(Random& random, const Scenario& s, std::size_t node) {
    return (node + 1 + random.below(s.nodes - 1)) % s.nodes;
}

} // namespace

void make_broken_link(Scenario& s) {
    Random random(s.seed ^ (hiccup_salt + 1));
    const std::size_t from = random.below(s.nodes);
    const std::size_t to = other_node(random, s, from);
    static_cast<void>(random.chance(1, 4)); // the recorded seeds depend on this draw
    s.tells_per_second = random.chance(1, 2) ? 0 : 1;
    s.unstable_guard = random.chance(1, 2);
    s.stable_after = 10s;
    if (draws_default_times(s.seed)) use_default_times(s);
    const Fault::Kind kind = random.chance(1, 4) ? Fault::Kind::OneWay : Fault::Kind::Partition;
    const Duration at = 1ms * random.between(30'000, 40'000);
    // The tells find an open connection, or have to dial.
    const Duration tells_at = random.chance(1, 2) ? at - 5s : at;
    const Duration length = s.stable_after + 40s;
    s.faults = {{tells_at, Fault::Kind::Flood, {from, to}, {}, length + 10s, 1},
                {at, kind, {from}, {to}, length, 0}};
}

void make_paused_leave(Scenario& s) {
    Random random(s.seed ^ (hiccup_salt + 2));
    s.stable_after = 20s;
    s.tells_per_second = 0;
    s.shards = 16;
    s.shard_hooks = random.chance(1, 2) ? 300ms : 2ms;
    s.fault_time = 25s;
    s.quiet = 1s;
    const std::size_t leaver = random.below(s.nodes);
    Fault pause{11s, Fault::Kind::Pause, {leaver}, {}, 2s, 0};
    if (random.chance(1, 2))
        pause.in_phase = static_cast<ShutdownPhase>(random.below(shutdown_phase_count));
    else
        pause.after_hand_over = 1us * random.between(0, (s.shard_hooks + 1ms) / 1us);
    Fault leave{12s, Fault::Kind::Leave, {leaver}, {}, {}, 0};
    // Then the node is Exiting before it has handed over.
    if (random.chance(2, 3)) leave.others = {other_node(random, s, leaver)};
    s.faults = {std::move(pause), std::move(leave)};
}

Scenario with_drawn_hiccup(Scenario scenario) {
    Random random(scenario.seed ^ hiccup_salt);
    const std::uint64_t plan = random.below(100);
    if (plan >= 4) return scenario;
    Scenario hiccup;
    hiccup.seed = scenario.seed;
    hiccup.nodes = plan < 2 ? 12 + random.below(9) : 3 + random.below(4);
    if (plan < 2)
        make_broken_link(hiccup);
    else
        make_paused_leave(hiccup);
    return hiccup;
}

} // namespace muster::sim
