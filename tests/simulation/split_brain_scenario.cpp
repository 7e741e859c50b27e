// SPDX-License-Identifier: Apache-2.0
#include "split_brain_scenario.hpp"

#include "promises.hpp"
#include <algorithm>
#include <muster/cluster/sbr/settings.hpp>
#include <muster/sim/random.hpp>
#include <numeric>
#include <utility>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;
using Kind = Fault::Kind;
using Nodes = std::vector<std::size_t>;

/// Chosen so that no seed recorded earlier draws these scenarios (tests/sim/split_brain_test.cpp).
constexpr std::uint64_t split_brain_salt = 0x73706c004bd80000ULL;

Nodes nodes_between(std::size_t first, std::size_t end) {
    Nodes nodes(end - first);
    std::iota(nodes.begin(), nodes.end(), first);
    return nodes;
}

/// A typical one-way delay.
Duration latency_at(Scenario::Distance distance) {
    switch (distance) {
    case Scenario::Distance::Lan: return 100us;
    case Scenario::Distance::Wan: return 40ms;
    default: return 3ms;
    }
}

/// Replaces the nodes in turn, each at a new IP address.
void add_rolling_update(Scenario& s, const Nodes& order, Duration stale, std::int64_t old_address) {
    Duration at = 20s;
    for (const std::size_t node : order) {
        s.faults.push_back({at, Kind::StaleDns, {node}, {}, stale, old_address});
        s.faults.push_back({at, Kind::Leave, {node}, {}, 1s, 0});
        at += stale + 30s;
    }
    s.fault_time = at;
}

class SplitBrainDrawing {
public:
    SplitBrainDrawing(Scenario scenario, Random random) : s_(std::move(scenario)), random_(random) {}

    Scenario draw() {
        s_.faults.clear();
        s_.nodes = std::min<std::size_t>(s_.nodes, 9);
        s_.data_centers = 1;
        s_.certificates = s_.large_tells = false;
        s_.association_bytes_max = 0;
        if (!votes(s_)) s_.strategy = "keep-majority";
        s_.stable_after = random_.chance(1, 4) ? 20s : SbrSettings::recommended_stable_after(s_.nodes);
        s_.unstable_guard = random_.chance(1, 2);
        at_ = between(25s, 35s);
        const auto plan = random_.below(100);
        if (plan < 40) {
            draw_aimed_faults();
        } else if (plan < 52) {
            draw_outage();
        } else if (plan < 64) {
            draw_freeze();
        } else if (plan < 82) {
            draw_supervised_partition();
        } else if (plan < 91) {
            draw_rolling_update();
        } else {
            draw_staggered_start();
        }
        std::ranges::stable_sort(s_.faults, {}, &Fault::at);
        return std::move(s_);
    }

private:
    Duration between(Duration low, Duration high) { return 1ms * random_.between(low / 1ms, high / 1ms); }

    Nodes shuffled() {
        Nodes nodes = nodes_between(0, s_.nodes);
        for (std::size_t i = 0; i + 1 < nodes.size(); ++i)
            std::swap(nodes[i], nodes[i + random_.below(nodes.size() - i)]);
        return nodes;
    }

    /// At most half of the nodes. They often include node 0, the leader and first seed.
    Nodes smaller_side() {
        Nodes nodes = shuffled();
        if (random_.chance(2, 3)) std::iter_swap(nodes.begin(), std::ranges::find(nodes, 0U));
        nodes.resize(1 + random_.below(s_.nodes / 2));
        return nodes;
    }

    /// A partition in `partition_percent` of the cases. Otherwise a broken link, or two groups that a third
    /// node bridges, often the leader. Some cuts fail in one direction only.
    Fault draw_cut(Duration at, std::uint64_t partition_percent) {
        Fault cut{at, random_.chance(1, 6) ? Kind::OneWay : Kind::Partition, {}, {}, s_.fault_time - at, 0};
        if (s_.nodes < 3 || random_.chance(partition_percent, 100)) {
            cut.nodes = smaller_side();
            return cut;
        }
        Nodes order = shuffled();
        if (random_.chance(2, 3)) std::iter_swap(order.end() - 1, std::ranges::find(order, 0U));
        const bool is_link = random_.chance(2, 3);
        const auto middle = order.begin() + (is_link ? 1 : std::ssize(order) / 2);
        cut.nodes.assign(order.begin(), middle);
        cut.others.assign(middle, is_link ? middle + 1 : order.end() - 1);
        return cut;
    }

    /// A vote takes three round trips, so a lead of a few delays falls between its phases.
    Duration draw_lead() {
        const std::int64_t latency_us = latency_at(s_.distance) / 1us;
        if (random_.chance(1, 3)) return between(0s, 1500ms);
        return 1us * random_.between(-2 * latency_us, 7 * latency_us);
    }

    /// A cut, and one or two changes of the topology, each aimed at the next decision.
    void draw_aimed_faults() {
        s_.fault_time = at_ + 5 * s_.stable_after + 45s;
        s_.faults.push_back(draw_cut(at_, 30));
        for (Duration from = at_ + 1s; from <= at_ + 2s; from += 1s) {
            const Duration lead = draw_lead();
            const auto change = random_.below(10);
            if (change < 5)
                s_.faults.push_back({from, Kind::Heal, nodes_between(0, s_.nodes), {}, {}, 0, lead});
            if (change >= 1 && change < 8) {
                s_.faults.push_back(draw_cut(from, 75));
                s_.faults.back().lead = lead;
            } else if (change >= 8) {
                const Kind kind = change == 8 ? Kind::PowerOff : Kind::Pause;
                const Duration length = between(1s, 3 * s_.stable_after);
                s_.faults.push_back({from, kind, {smaller_side().front()}, {}, length, 0, lead});
            }
            if (random_.chance(1, 2)) break;
        }
    }

    /// Ends shortly before stable-after. TCP has backed off by then, so old connections stay silent.
    void draw_outage() {
        s_.fault_time = at_ + 3 * s_.stable_after;
        if (random_.chance(2, 3)) s_.tells_per_second = 0;
        Fault outage = draw_cut(at_, 60);
        if (random_.chance(1, 2)) outage = {at_, Kind::Blackout, nodes_between(0, s_.nodes), {}, {}, 0};
        outage.length = s_.stable_after - outage_headroom;
        if (random_.chance(1, 2)) outage.length -= between(0s, s_.stable_after / 2);
        s_.faults.push_back(std::move(outage));
    }

    void draw_freeze() {
        Fault freeze{at_, Kind::Freeze, shuffled(), {}, {}, 0};
        if (random_.chance(1, 2)) freeze.others = shuffled();
        const auto steps = std::ssize(freeze.nodes) + std::ssize(freeze.others);
        freeze.amount = between(1ms, (s_.stable_after - outage_headroom) / steps).count();
        freeze.length = between(s_.stable_after, 70s);
        s_.fault_time = at_ + freeze.length + 3 * s_.stable_after;
        s_.faults.push_back(std::move(freeze));
    }

    void draw_supervisor() {
        s_.supervisor = between(100ms, 5s);
        s_.seed_nodes = std::min<std::size_t>(2 + random_.below(3), s_.nodes);
        if (random_.chance(1, 2)) return;
        s_.seed_nodes = s_.nodes;
        s_.bootstrap_expect = s_.nodes / 2 + 1;
    }

    void draw_supervised_partition() {
        draw_supervisor();
        const Nodes side = smaller_side();
        if (random_.chance(1, 3))
            s_.faults.push_back({at_ - 10s, Kind::Stutter, side, {}, 9s, between(200ms, 700ms).count()});
        const Duration length = 3 * s_.stable_after + between(20s, 40s);
        s_.faults.push_back({at_, Kind::Partition, side, {}, length, 0});
        s_.fault_time = at_ + length + 20s;
    }

    void draw_rolling_update() {
        draw_supervisor();
        Nodes order = nodes_between(0, std::min<std::size_t>(s_.nodes, 3));
        if (random_.chance(2, 3)) std::ranges::reverse(order);
        const Duration stale = between(2s, 30s);
        add_rolling_update(s_, order, stale, random_.between(0, 2));
    }

    /// The gaps lie on both sides of seed-timeout.
    void draw_staggered_start() {
        draw_supervisor();
        Duration at{};
        for (const std::size_t node : shuffled()) {
            s_.faults.push_back({at, Kind::Start, {node}, {}, {}, 0});
            at += between(0s, random_.chance(1, 2) ? 50ms : 12s);
        }
        s_.fault_time = at + 20s;
    }

    Scenario s_;
    Random random_;
    Duration at_{};
};

} // namespace

void make_swap(Scenario& s) {
    const std::size_t middle = s.nodes / 2 + 1;
    s.stable_after = 7s;
    s.faults = {{30s, Kind::Partition, nodes_between(1, middle), nodes_between(middle, s.nodes), 90s, 0},
                {31s, Kind::Heal, {1}, {}, {}, 0, 200ms},
                {31s, Kind::Partition, {0}, {}, 60s, 0, 200ms}};
}

void make_link_split(Scenario& s) {
    s.stable_after = 7s;
    s.faults = {{30s, Kind::Partition, {s.nodes - 2}, {s.nodes - 1}, 90s, 0},
                {31s, Kind::Partition, nodes_between(0, (s.nodes - 1) / 2), {}, 60s, 0, 200ms}};
}

void make_blackout(Scenario& s) {
    s.stable_after = 20s;
    s.unstable_guard = true;
    s.tells_per_second = 0; // reconnects for tells could hide a slow probe
    s.fault_time = 80s;
    s.faults = {{30s, Kind::Blackout, nodes_between(0, s.nodes), {}, s.stable_after - outage_headroom, 0}};
}

void make_staggered_freeze(Scenario& s) {
    s.stable_after = 20s;
    s.unstable_guard = true;
    const Duration step = 1ms * (3000 / static_cast<std::int64_t>(s.nodes - 1));
    s.faults = {{30s, Kind::Freeze, nodes_between(0, s.nodes), {}, 45s, step.count()}};
}

void make_supervised_restart(Scenario& s) {
    s.stable_after = 7s;
    s.supervisor = 1s;
    s.faults = {{30s, Kind::Partition, nodes_between(0, (s.nodes - 1) / 2), {}, 60s, 0}};
}

void make_stale_dns(Scenario& s) {
    s.supervisor = 1s;
    add_rolling_update(s, {1, 0}, 10s, 0);
}

Scenario with_drawn_split_brain(Scenario scenario) {
    Random random(scenario.seed ^ split_brain_salt);
    if (!random.chance(1, 8) || std::ranges::count(scenario.faults, Kind::Saturate, &Fault::kind) != 0)
        return scenario;
    return SplitBrainDrawing(std::move(scenario), random).draw();
}

} // namespace muster::sim
