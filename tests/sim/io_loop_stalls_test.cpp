// SPDX-License-Identifier: Apache-2.0
/// A node with a stalled I/O loop looks frozen to the others, and not half connected. The settings are the
/// defaults.
#include "../simulation/fair_queues/drawing.hpp"
#include "../simulation/random_scenario.hpp"
#include "../simulation/scenario.hpp"
#include "../support/short_times.hpp"
#include "net/io_loops.hpp"
#include "recorded_seeds.hpp"
#include <algorithm>
#include <gtest/gtest.h>
#include <muster/sim/world.hpp>
#include <muster/sim/world/checker.hpp>

namespace muster::sim::test::io_loop_stalls {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t node_count = 5;
constexpr std::size_t loop_count = 3;

/// Node 0 is the leader and the oldest, and has the lowest address. Its four peers are spread over the loops,
/// so a stalled loop cuts one or two of its links.
class FiveNodes {
public:
    explicit FiveNodes(RemoteAdapterConfig config = {}) : world(options(std::move(config))) {
        world.start_all();
        EXPECT_TRUE(world.run_until_agreed(30s)) << world.disagreement();
        world.run_for(10s);
    }

    /// The checker throws from now on if another node is downed or stops.
    void lose_at_most(const std::vector<std::size_t>& lost) {
        for (std::size_t node = 0; node < node_count; ++node)
            if (std::ranges::find(lost, node) == lost.end()) spared_.push_back(node);
        world.checker().protect(spared_);
    }

    /// Runs for `time`. The node must not accuse the live peers whose heartbeats it cannot read.
    void expect_no_accusation_by(std::size_t node, Duration time) {
        const auto accuses_or_stops = [this, node] {
            if (!world[node].running()) return true;
            const DaemonSnapshot snapshot = world[node].snapshot();
            const auto accused =
                snapshot.state->latest().reachability().all_unreachable_from(snapshot.self());
            return std::ranges::any_of(accused, [this](const UniqueAddress& peer) {
                return world[world.find(peer.address()).value()].running();
            });
        };
        EXPECT_FALSE(world.run_until(accuses_or_stops, time));
    }

    void expect_only_the_spared_remain() {
        for (const std::size_t node : spared_) {
            ASSERT_TRUE(world[node].running()) << node;
            const DaemonSnapshot snapshot = world[node].snapshot();
            EXPECT_EQ(snapshot.members().size(), spared_.size()) << node;
            EXPECT_TRUE(snapshot.converged) << node;
        }
    }

    /// Once the fault has ended.
    void expect_the_removed_stop() {
        EXPECT_TRUE(world.run_until([this] { return world.running() == spared_; }, 60s));
        EXPECT_TRUE(world.run_until_agreed(10s)) << world.disagreement();
    }

    World world;

private:
    static WorldOptions options(RemoteAdapterConfig config) {
        WorldOptions made{.nodes = node_count, .config = std::move(config)};
        made.config.transport.io_loops = loop_count;
        return made;
    }

    std::vector<std::size_t> spared_;
};

void for_each_loop(const std::function<void(std::size_t node, std::size_t loop)>& test) {
    for (std::size_t node = 0; node < node_count; ++node)
        for (std::size_t loop = 0; loop < loop_count; ++loop) {
            SCOPED_TRACE(testing::Message() << "node " << node << ", loop " << loop);
            EXPECT_NO_THROW(test(node, loop));
        }
}

TEST(StalledIoLoop, ThatEndsBeforeStableAfterCostsNobodyAndAccusesNobody) {
    for_each_loop([](std::size_t node, std::size_t loop) {
        FiveNodes cluster{muster::test::without_early_verdicts()};
        cluster.lose_at_most({});
        cluster.world.stall_io_loop(node, loop, 10s);

        cluster.expect_no_accusation_by(node, 9s);
        const DaemonSnapshot other = cluster.world[(node + 1) % node_count].snapshot();
        EXPECT_EQ(other.state->latest().reachability().all_unreachable_or_terminated().size(), 1U);
        cluster.expect_no_accusation_by(node, 6s);
        cluster.world.run_for(30s);
        cluster.expect_only_the_spared_remain();
    });
}

TEST(StalledIoLoop, ThatLastsCostsOnlyItsNode) {
    for_each_loop([](std::size_t node, std::size_t loop) {
        FiveNodes cluster;
        cluster.lose_at_most({node});
        cluster.world.stall_io_loop(node, loop, 70s);

        cluster.expect_no_accusation_by(node, 69s);
        cluster.expect_only_the_spared_remain();
        cluster.expect_the_removed_stop();
    });
}

TEST(StalledIoLoop, ThatLastsBesideACrashCostsOnlyThoseTwoNodes) {
    for_each_loop([](std::size_t node, std::size_t loop) {
        const std::size_t crashed = (node + 1 + loop) % node_count;
        FiveNodes cluster;
        cluster.lose_at_most({node, crashed});
        cluster.world.stall_io_loop(node, loop, 80s);
        cluster.world.run_for(4s * static_cast<int>(loop));
        cluster.world.crash(crashed);

        cluster.expect_no_accusation_by(node, 70s);
        cluster.expect_only_the_spared_remain();
        cluster.expect_the_removed_stop();
    });
}

/// The node's workers go on, so only the ownership lease stops its entities. The run checks their histories.
TEST(StalledIoLoop, ThatLastsLetsNoShardRunTwice) {
    for (std::size_t loop = 0; loop < loop_count; ++loop) {
        const std::size_t node = 2 * loop;
        Scenario scenario;
        scenario.nodes = node_count;
        scenario.io_loops = loop_count;
        scenario.workers = 2;
        scenario.shards = 10;
        scenario.stable_after = SbrSettings{}.stable_after;
        scenario.unstable_guard = true;
        scenario.fault_time = 90s;
        scenario.quiet = 5s;
        scenario.faults = {{.at = 20s,
                            .kind = Fault::Kind::Pause,
                            .nodes = {node},
                            .others = {},
                            .length = 70s,
                            .io_loop = loop}};

        const Outcome outcome = run(scenario);
        EXPECT_TRUE(outcome.ok()) << outcome.detail << '\n' << scenario.to_json();
        EXPECT_EQ(outcome.restarts, 1U) << node;
    }
}

TEST(SimIoLoops, StallsAndPausesOfOneNodeEndEachAtItsOwnTime) {
    FiveNodes cluster;
    World& world = cluster.world;
    const auto is_paused = [&world](std::size_t loop) {
        return dynamic_cast<Runtime&>(*net::io_loop_of(*world[0].runtime, loop).value()).paused();
    };
    EXPECT_THROW(world.stall_io_loop(0, loop_count, 1s), std::out_of_range);
    world.stall_io_loop(0, 0, 3s);
    world.stall_io_loop(0, 1, 500ms);
    world.pause(0, 1s);

    world.run_for(700ms);
    EXPECT_TRUE(is_paused(1));
    world.run_for(1s);
    EXPECT_FALSE(world[0].runtime->paused() || is_paused(1));
    EXPECT_TRUE(world[0].is_frozen() && is_paused(0));
    world.run_for(2s);
    EXPECT_FALSE(world[0].is_frozen() || is_paused(0));
}

TEST(BlockedNodeLoop, BesideRunningIoLoopsIsRemovedLikeAFrozenNode) {
    for (std::size_t node = 0; node < node_count; ++node) {
        SCOPED_TRACE(node);
        FiveNodes cluster;
        cluster.lose_at_most({node});
        cluster.world[node].runtime->spend(70s);

        cluster.world.run_for(69s);
        cluster.expect_only_the_spared_remain();
        cluster.expect_the_removed_stop();
    }
}

TEST(SimIoLoops, AStallInAScenarioHitsOneLoopAndPromisesWhatAPauseDoes) {
    const Scenario stalled = Scenario::named("stalled-io-loop", node_count, 1).value();
    Scenario paused = stalled;
    for (Fault& fault : paused.faults) fault.io_loop.reset();
    EXPECT_EQ(stalled.protected_nodes(), paused.protected_nodes());
    EXPECT_FALSE(stalled.protected_nodes().empty());

    const Outcome outcome = run(stalled);
    EXPECT_TRUE(outcome.ok()) << outcome.detail;
    EXPECT_EQ(outcome.restarts, 1U);
    EXPECT_EQ(outcome.trace_hash, run(stalled).trace_hash);
    EXPECT_NE(outcome.trace_hash, run(paused).trace_hash);
}

/// Whether `drawn` is `plain` with loops, and with at most one further fault, which is a stall.
bool only_adds_io_loops(Scenario drawn, const Scenario& plain) {
    drawn.io_loops = 0;
    std::vector<Fault> stalls;
    for (Fault& fault : drawn.faults)
        if (std::exchange(fault.io_loop, std::nullopt)) stalls.push_back(fault);
    if (drawn.faults.size() > plain.faults.size()) {
        const auto added = std::ranges::mismatch(drawn.faults, plain.faults).in1;
        if (std::ranges::find(stalls, *added) == stalls.end()) return false;
        drawn.faults.erase(added);
    }
    return drawn == plain;
}

TEST(SimIoLoops, AreDrawnByAQuarterOfTheSeedsAndChangeNoOtherDraw) {
    int with_loops = 0;
    int stalls_beside_faults = 0;
    for (std::uint64_t seed = 1; seed <= 400; ++seed) {
        const Scenario scenario = Scenario::draw(seed);
        ASSERT_EQ(Scenario::from_json(scenario.to_json()).value(), scenario) << seed;
        Scenario plain = draw_without_io_loops(seed);
        draw_slow_recipients(plain, 16);
        draw_cycles(plain, 16);
        EXPECT_TRUE(only_adds_io_loops(scenario, plain)) << seed;

        const bool stalls = std::ranges::any_of(scenario.faults,
                                                [](const Fault& fault) { return fault.io_loop.has_value(); });
        with_loops += scenario.io_loops != 0 ? 1 : 0;
        stalls_beside_faults += stalls && scenario.faults.size() > 1 ? 1 : 0;
    }
    EXPECT_NEAR(with_loops, 100, 30);
    EXPECT_GE(stalls_beside_faults, 30);
    for (const std::uint64_t seed : recorded_seeds) EXPECT_EQ(Scenario::draw(seed).io_loops, 0U) << seed;
}

TEST(SimIoLoops, AreDrawnByTheNamedRandomScenarios) {
    for (const char* name :
         {"shards", "shard-moves", "shards-on-workers", "actors", "topics", "survival", "flapping-minority",
          "early-verdicts", "gateways", "gateways-beside-faults", "metadata", "rolling-failover", "fleet"}) {
        int with_loops = 0;
        for (std::uint64_t seed = 1; seed <= 100; ++seed) {
            const Scenario scenario = Scenario::named(name, 7, seed).value();
            EXPECT_TRUE(scenario.validate()) << name << ' ' << seed;
            with_loops += scenario.io_loops != 0 ? 1 : 0;
        }
        EXPECT_NEAR(with_loops, 25, 15) << name;
    }
}

TEST(SimIoLoops, AreAbsentInAnOlderFileAndCheckedInANewerOne) {
    const Scenario older = Scenario::from_json(R"({"faults": [{"kind": "pause", "nodes": [0]}]})").value();
    EXPECT_EQ(older.io_loops, 0U);
    EXPECT_EQ(older.faults.at(0).io_loop, std::nullopt);

    for (const char* text :
         {R"({"io_loops": 17})", R"({"faults": [{"kind": "pause", "nodes": [0], "io_loop": 0}]})",
          R"({"io_loops": 2, "faults": [{"kind": "pause", "nodes": [0], "io_loop": 2}]})",
          R"({"io_loops": 2, "faults": [{"kind": "crash", "nodes": [0], "io_loop": 0}]})"})
        EXPECT_EQ(Scenario::from_json(text).error(), Errc::invalid_argument) << text;
}

} // namespace
} // namespace muster::sim::test::io_loop_stalls
