// SPDX-License-Identifier: Apache-2.0
#include "topic_scenario.hpp"

#include "topic_workload.hpp"
#include <algorithm>
#include <muster/sim/random.hpp>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t topic_scenario_salt = 0x746f70696373ULL;
constexpr std::size_t drawn_topic_nodes_max = 8;

/// Node 1 freezes just before a join, so that the joiner has to wait for its subscriptions.
void add_pause_at_join(Scenario& s, Random& random, Duration join) {
    const Duration at = join - 1ms * random.between(0, 100);
    const Duration length = 1ms * random.between(200, topic_pause_max / 1ms);
    s.faults.push_back({at, Fault::Kind::Pause, {1}, {}, length, 0});
}

} // namespace

void draw_topic_traffic(Scenario& s) {
    Random random(s.seed ^ topic_scenario_salt);
    s.nodes = 3 + random.below(std::min(s.nodes, drawn_topic_nodes_max) - 2);
    s.stable_after = topic_stable_after;
    s.fault_time = 60s;
    s.quiet = 10s;
    if (random.chance(1, 2)) s.distance = Scenario::Distance::Metro;

    Scenario::TopicTraffic& traffic = s.topics.emplace(Scenario::TopicTraffic{});
    traffic.hung_topics = 1 + random.below(random.chance(1, 4) ? 10 : 2000);
    traffic.shares_mailbox = random.chance(1, 2);

    for (std::size_t node = topic_subscribing_nodes; node < s.nodes; ++node) {
        const Duration join = 1ms * random.between(10'000, 30'000);
        s.faults.push_back({join, Fault::Kind::Start, {node}, {}, {}, 0});
        if (node == topic_subscribing_nodes && random.chance(1, 2)) add_pause_at_join(s, random, join);
        if (random.chance(1, 3))
            s.faults.push_back({join + 1ms * random.between(0, 300), Fault::Kind::Reset, {node}, {}, {}, 0});
        if (random.chance(1, 2))
            s.faults.push_back({1ms * random.between(42'000, 50'000), Fault::Kind::Leave, {node}, {}, 1s, 0});
    }
    traffic.uses_filters = random.chance(1, 2);
}

} // namespace muster::sim
