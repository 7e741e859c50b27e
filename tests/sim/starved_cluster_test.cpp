// SPDX-License-Identifier: Apache-2.0
/// A wave of faults in a cluster with default settings that uses half of its cores when idle.
#include "../support/behind_proxy.hpp"
#include "sim/shared_cpu.hpp"
#include <algorithm>
#include <gtest/gtest.h>
#include <muster/metrics.hpp>
#include <muster/sim/world.hpp>
#include <set>

namespace muster::sim::test {
namespace {

using namespace std::chrono_literals;

class StarvedCluster : public ::testing::TestWithParam<std::uint64_t> {
protected:
    static constexpr std::size_t size = 200;

    static WorldOptions options() {
        return {.seed = GetParam(), .nodes = size, .seed_nodes = 3, .keep_events = false, .check = false};
    }
    void SetUp() override {
        for (std::size_t i = 0; i < size; ++i) {
            world.start(i);
            world.run_for(5ms);
        }
        world.run_for(4s);
        ASSERT_TRUE(world.agreed()) << world.disagreement();
        for (const std::size_t i : world.running()) run_on(cpu, *world[i].runtime);
        run(1s);
    }
    /// Runs, and notes who is accused.
    void run(Duration length) {
        for (const Instant end = world.now() + length; world.now() < end;) {
            world.run_for(100ms);
            for (const std::size_t i : world.running())
                for (const std::size_t subject : unreachable_for(i)) accused.insert(subject);
        }
    }
    std::set<std::size_t> unreachable_for(std::size_t viewer) {
        std::set<std::size_t> nodes;
        const auto state = world[viewer].snapshot().state;
        for (const UniqueAddress& node : state->latest().reachability().all_unreachable_or_terminated())
            nodes.insert(world.find(node.address()).value());
        return nodes;
    }
    bool are_all_victims_known() {
        return std::ranges::all_of(world.running(), [this](std::size_t i) {
            return victims.contains(i) || std::ranges::includes(unreachable_for(i), victims);
        });
    }

    /// An idle member sends and receives about 46 segments a second.
    SharedCpu cpu{2, 110us};
    World world{options()};
    std::set<std::size_t> victims;
    std::set<std::size_t> accused;
};

TEST_P(StarvedCluster, TakesSixFaultsAndTheirReplacementWithoutAFalseAccusation) {
    for (std::size_t i = 1; i <= 6; ++i) {
        run(300ms);
        victims.insert(30 * i);
        i % 3 == 1 ? muster::test::crash_behind_proxy(world, 30 * i) : world.pause(30 * i, 1h);
    }
    const Instant last_fault = world.now();
    while (!are_all_victims_known() && world.now() < last_fault + 10s) run(100ms);
    EXPECT_LE(world.now() - last_fault, 2s);

    for (const std::size_t victim : victims) {
        world.crash(victim);
        world[0].node->down(world[victim].address);
        run_on(cpu, *world.start(world.add_node()).runtime);
    }
    const Instant replaced = world.now();
    while (!world.agreed() && world.now() < replaced + 10s) run(100ms);
    EXPECT_TRUE(world.agreed()) << world.disagreement();
    EXPECT_EQ(world.running().size(), size);
    EXPECT_EQ(accused, victims);
}

INSTANTIATE_TEST_SUITE_P(Seeds, StarvedCluster, ::testing::Range<std::uint64_t>(1, 5));

} // namespace
} // namespace muster::sim::test
