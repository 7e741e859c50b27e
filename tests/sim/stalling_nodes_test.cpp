// SPDX-License-Identifier: Apache-2.0
/// Nodes that keep stalling for seconds (protocol.md §12.9, Starved nodes).
#include "../simulation/scenario.hpp"
#include "../support/behind_proxy.hpp"
#include <algorithm>
#include <gtest/gtest.h>
#include <muster/metrics.hpp>
#include <muster/sim/world.hpp>
#include <muster/sim/world/checker.hpp>
#include <numeric>

namespace muster::sim::stalling_nodes_test {
namespace {

using namespace std::chrono_literals;
using Nodes = std::vector<std::size_t>;

// The times of guarantees.md and split-brain.md, for stalls of `stall_time`.
constexpr Duration stall_time = 2s;
constexpr Duration patience = 32 * stall_time;
constexpr Duration roll_call_deadline = 35s;
/// Three stalls are excused, and the detection may end within another one.
Duration detection_without_patience() {
    return 4 * (stall_time + 100ms) + FailureDetectorSettings::lan().detection_max();
}

Nodes first(std::size_t count) {
    Nodes nodes(count);
    std::iota(nodes.begin(), nodes.end(), std::size_t{0});
    return nodes;
}

struct Cluster {
    explicit Cluster(std::size_t size, const SbrSettings& resolver = {}) : Cluster(options(size, resolver)) {}
    explicit Cluster(WorldOptions chosen) : world(std::move(chosen)) {
        world.checker().expect_one_survivor();
        world.start_all();
        EXPECT_TRUE(world.run_until_agreed(20s)) << world.disagreement();
        world.run_for(5s);
    }
    static WorldOptions options(std::size_t size, const SbrSettings& resolver) {
        WorldOptions o{.nodes = size, .seed_nodes = 3};
        o.links.delay.min = 1ms;
        o.config.daemon.sbr = resolver;
        return o;
    }

    /// From now on the nodes run for 100 ms between stalls, each at a phase of its own.
    void starve(const Nodes& nodes, Duration length) {
        for (const std::size_t node : nodes) {
            const Duration phase = length * static_cast<int>(node) / std::ssize(nodes);
            world.pause(node, phase + 1ms);
            world.after(phase + 100ms, [=, this] { stall(node, length); });
        }
        world.run_for(8 * length);
    }
    void stall(std::size_t node, Duration length) {
        if (has_cpu || !world[node].running()) return;
        world.pause(node, length);
        world.after(length + 100ms, [=, this] { stall(node, length); });
    }

    std::int64_t sum(std::string_view counter) {
        std::int64_t all = 0;
        for (const std::size_t node : world.running()) all += world[node].runtime->metrics().value(counter);
        return all;
    }
    Duration time_until(const std::function<bool()>& done) {
        const Instant began = world.now();
        while (!done() && world.now() < began + 3min) world.run_for(100ms);
        return world.now() - began;
    }
    bool accuses(std::size_t node, const UniqueAddress& subject) {
        const auto state = world[node].snapshot().state;
        return !state->latest().reachability().is_reachable(state->self, subject);
    }
    Duration time_to_accuse(std::size_t victim, const Nodes& monitors) {
        const UniqueAddress subject = world[victim].identity.value();
        world.power_off(victim);
        return time_until([&] {
            return std::ranges::any_of(monitors, [&](std::size_t node) { return accuses(node, subject); });
        });
    }
    Duration time_to_stop(const Nodes& minority) {
        world.partition(minority);
        return time_until([&] {
            return std::ranges::none_of(minority, [this](std::size_t node) { return world[node].running(); });
        });
    }

    bool has_cpu = false;
    World world;
};

TEST(StallingNodes, DoNotAccuseAMemberThatWaitsLongerForTheCpu) {
    Cluster cluster{12};
    cluster.starve(first(12), stall_time);
    const std::int64_t before = cluster.sum("cluster.reaper.unreachable");
    cluster.world.pause(5, 18s);
    cluster.world.run_for(40s);
    EXPECT_EQ(cluster.sum("cluster.reaper.unreachable"), before);
    EXPECT_EQ(cluster.world.running().size(), 12U);
}

TEST(StallingNodes, AccuseADeadMemberInTheEnd) {
    Cluster cluster{5};
    cluster.starve(first(5), stall_time);
    const Duration accused = cluster.time_to_accuse(4, first(4));
    EXPECT_GE(accused, patience / 2);
    EXPECT_LE(accused, patience + detection_without_patience());
    cluster.has_cpu = true;
    EXPECT_TRUE(cluster.world.run_until_agreed(1min)) << cluster.world.disagreement();
    EXPECT_EQ(cluster.world.running(), first(4));
}

TEST(StallingNodes, AccuseInTheUsualTimeOnceTheyHaveCpuAgain) {
    Cluster cluster{5};
    cluster.starve(first(5), stall_time);
    cluster.world.after(15s, [&] { cluster.has_cpu = true; });
    EXPECT_LE(cluster.time_to_accuse(4, first(4)),
              15s + stall_time + FailureDetectorSettings::lan().detection_max());
}

TEST(StallingNodes, DoNotDelayAPunctualMonitor) {
    Cluster cluster{5};
    cluster.starve(first(3), stall_time);
    const Duration accused = cluster.time_to_accuse(4, {3});
    EXPECT_LE(accused, FailureDetectorSettings::lan().detection_max() + 1s);
}

TEST(StallingNodes, ArePatientOnlyIfEveryMinorityStops) {
    const auto is_patient = [](const std::function<void(SbrSettings&)>& change) {
        SbrSettings resolver;
        change(resolver);
        Cluster cluster{5, resolver};
        cluster.starve(first(5), stall_time);
        return cluster.time_to_accuse(4, first(4)) > detection_without_patience();
    };
    EXPECT_TRUE(is_patient([](SbrSettings& s) {
        s.strategy = "static-quorum";
        s.quorum_size = 3;
    }));
    EXPECT_FALSE(is_patient([](SbrSettings& s) { s.strategy = "keep-oldest"; }));
    EXPECT_FALSE(is_patient([](SbrSettings& s) { s.down_all_when_unstable = SbrSettings::Unstable::off(); }));
}

TEST(StallingNodes, InAMinorityStopByTheDeadlineOfTheRollCall) {
    for (const auto& [size, cut_off] : {std::pair{5U, 2U}, {11U, 5U}, {21U, 9U}}) {
        Cluster cluster{size};
        cluster.starve(first(cut_off), stall_time);
        const Duration stopped = cluster.time_to_stop(first(cut_off));
        EXPECT_LE(stopped, detection_without_patience() + roll_call_deadline) << size;
        EXPECT_EQ(cluster.world.running().size(), size - cut_off);
    }
}

TEST(StallingNodes, InAMinorityStopWithinTheMarginIfTheyStallOnlyUntilTheCut) {
    for (const auto& [size, cut_off] : {std::pair{5U, 2U}, {18U, 7U}}) {
        Cluster cluster{size};
        cluster.world.checker().expect_removal_margin();
        cluster.starve(first(cut_off), 800ms);
        cluster.has_cpu = true;
        EXPECT_LE(cluster.time_to_stop(first(cut_off)), 2 * SbrSettings{}.stable_after) << size;
        EXPECT_EQ(cluster.world.running().size(), size - cut_off);
    }
}

TEST(StallingNodes, WithSlowHeartbeatsNoticeACutInTimeDespiteShortStalls) {
    WorldOptions options = Cluster::options(5, {});
    FailureDetectorSettings& detector = options.config.daemon.cluster.failure_detector;
    detector = FailureDetectorSettings::wan();
    detector.fast_heartbeat_interval = 2s;
    Cluster cluster{options};
    cluster.world.checker().expect_removal_margin();
    cluster.starve({4}, 950ms);
    cluster.world.run_for(30s);
    cluster.has_cpu = true;
    for (int stall = 1; stall <= 6; ++stall)
        cluster.world.after(stall * 3500ms, [&cluster] { cluster.world.pause(4, 950ms); });

    cluster.world.partition({4});
    const UniqueAddress peer = cluster.world[0].identity.value();
    EXPECT_LE(cluster.time_until([&] { return cluster.accuses(4, peer); }), detector.detection_max() + 3s);
    cluster.world.run_for(1min);
    EXPECT_EQ(cluster.world.running(), first(4));
}

TEST(StallingNodes, LeaveTheSpreadingOfRecordsToTheLeaderAndTheRounds) {
    Cluster cluster{24};
    cluster.starve(first(24), stall_time);
    for (const std::size_t victim : {21U, 22U, 23U}) muster::test::crash_behind_proxy(cluster.world, victim);
    cluster.world.run_for(1min);
    EXPECT_GT(cluster.sum("cluster.eager.skipped"), 0);
    for (const std::size_t node : cluster.world.running())
        EXPECT_EQ(cluster.world[node].snapshot().state->latest().reachability().all_unreachable().size(), 3U);
    cluster.has_cpu = true;
    EXPECT_TRUE(cluster.world.run_until_agreed(1min)) << cluster.world.disagreement();
    EXPECT_EQ(cluster.world.running(), first(21));
}

TEST(StallingNodes, ThatHaveAllStoppedFormOneClusterAgainWithTheSettingsOfRunService) {
    Scenario s;
    s.nodes = s.bootstrap_expect = 7;
    s.seed_nodes = 3;
    s.stable_after = 20s;
    s.crash_after = 4s;
    s.failover_after = 1500ms;
    s.supervisor = 2s;
    s.orchestrated = s.unstable_guard = s.rejoin = s.singleton = true;
    s.tells_per_second = 0;
    s.fault_time = 260s;
    s.quiet = 1s;
    for (const std::size_t node : first(s.nodes)) {
        const Duration stall = 30s + 2s * static_cast<int>(node);
        s.faults.push_back({15s, Fault::Kind::Stutter, {node}, {}, 200s, stall.count()});
    }
    s.faults.push_back({15s, Fault::Kind::Overload, first(s.nodes), {}, 200s, Duration{100ms}.count()});

    std::uint64_t restarts_max = 0;
    for (s.seed = 1; s.seed <= 2; ++s.seed) {
        const Outcome outcome = run(s);
        EXPECT_EQ(outcome.broken, std::nullopt) << outcome.detail;
        restarts_max = std::max(restarts_max, outcome.restarts);
    }
    EXPECT_GE(restarts_max, s.nodes);
}

} // namespace
} // namespace muster::sim::stalling_nodes_test
