// SPDX-License-Identifier: Apache-2.0
/// One broken link, and a pause at each step of a leave. scenario_test.cpp runs the named scenarios.
#include "../simulation/scenario.hpp"
#include "recorded_seeds.hpp"
#include <algorithm>
#include <gtest/gtest.h>
#include <muster/sim/world.hpp>
#include <muster/sim/world/checker.hpp>
#include <set>

namespace muster::sim::test {
namespace {

using namespace std::chrono_literals;

bool is_drawn_link(const Scenario& s) {
    return s.faults.size() == 2 && s.faults[0].kind == Fault::Kind::Flood && s.faults[0].amount == 1;
}

TEST(SimHiccups, AreDrawnButNotByEarlierRecordedSeeds) {
    std::set<std::vector<std::size_t>> links;
    std::set<ShutdownPhase> phases;
    for (std::uint64_t seed = 1; seed <= 6000; ++seed) {
        const Scenario s = Scenario::draw(seed);
        if (s.shards != 0 && s.faults[0].in_phase)
            phases.insert(s.faults[0].in_phase.value_or(ShutdownPhase{}));
        if (!is_drawn_link(s)) continue;
        EXPECT_GE(s.nodes, 12U);
        EXPECT_EQ(s.protected_nodes().size(), s.nodes - 2);
        links.insert(s.faults[0].nodes);
    }
    EXPECT_GE(links.size(), 70U);
    EXPECT_EQ(phases.size(), shutdown_phase_count);
    for (const std::uint64_t seed : recorded_seeds) {
        const Scenario s = Scenario::draw(seed);
        EXPECT_FALSE(s.shards != 0 || is_drawn_link(s)) << seed;
    }
}

TEST(SimHiccups, ANarrowOrDistantLinkBetweenNonNeighboursRaisesNoAlarm) {
    const LinkFaults narrow{.bytes_per_second = 8000};
    const LinkFaults distant{.delay = {DelayDistribution::Shape::Constant, 1s, 1s, {}}};
    for (const LinkFaults& slow : {narrow, distant}) {
        WorldOptions options{.nodes = 6};
        options.config.daemon.cluster.failure_detector.monitored_by_nr_of_members = 2;
        World world(options);
        world.start_all();
        ASSERT_TRUE(world.run_until_agreed(30s));
        const auto neighbours = world[0].daemon().monitored();
        std::size_t peer = 1;
        while (std::ranges::count(neighbours, world[peer].daemon().unique_address()) != 0) ++peer;
        world.links().set(world.host(0), world.host(peer), slow);
        world.links().set(world.host(peer), world.host(0), slow);
        world.checker().expect_reachable(true);
        for (int i = 0; i < 150; ++i) {
            world.checker().tell(0, peer, 4000);
            world.run_for(200ms);
        }
        EXPECT_GT(world[peer].received->count(), 20U);
    }
}

TEST(SimHiccups, APauseInAnyPhaseOfALeaveLosesNothing) {
    for (std::size_t phase = 0; phase < shutdown_phase_count; ++phase) {
        Scenario s = Scenario::named("paused-leave", 3, phase).value();
        s.shard_hooks = 300ms;
        s.faults[0].after_hand_over.reset();
        s.faults[0].in_phase = static_cast<ShutdownPhase>(phase);
        s.faults[0].at = 3s;
        s.faults[1].at = 4s;
        s.faults[1].others = {(s.faults[1].nodes[0] + 1) % s.nodes};
        s.fault_time = 8s;
        const Outcome outcome = run(s);
        EXPECT_TRUE(outcome.ok()) << outcome.broken.value_or("") << ": " << outcome.detail << '\n'
                                  << s.to_json();
    }
}

TEST(SimHiccups, AFaultInAPhaseBeginsOnlyWhenTheNodeGetsThere) {
    Scenario s;
    s.fault_time = 20s;
    s.quiet = 1s;
    s.faults = {{5s, Fault::Kind::Crash, {2}, {}, {}, 0}};
    const std::uint64_t crashed = run(s).tells;
    s.faults[0].in_phase = ShutdownPhase::ClusterExiting;
    EXPECT_GT(run(s).tells, crashed);
    EXPECT_FALSE(Scenario::from_json(R"({"faults": [{"kind": "crash", "nodes": [0], "in_phase": "exit"}]})"));
}

} // namespace
} // namespace muster::sim::test
