// SPDX-License-Identifier: Apache-2.0
/// fast-failover (protocol.md §15.9) on whole nodes: a killed process goes at once, what looks like one goes
/// alone, and silence is left to the resolver.
#include "../support/short_times.hpp"
#include "recorded_seeds.hpp"
#include "sim/world/default_times.hpp"
#include <algorithm>
#include <gtest/gtest.h>
#include <muster/sim/world.hpp>
#include <muster/sim/world/checker.hpp>
#include <muster/sim/world/scenario.hpp>
#include <optional>
#include <string>
#include <vector>

namespace muster::sim::test {
namespace {

using namespace std::chrono_literals;

WorldOptions options(std::size_t nodes, bool is_fast = true) {
    WorldOptions o{.seed = 3, .nodes = nodes};
    o.config = muster::test::with_short_stable_after();
    o.config.daemon.sbr->fast_failover = is_fast;
    return o;
}

struct FastFailoverWorld : World {
    explicit FastFailoverWorld(std::size_t nodes, bool is_fast = true) : World(options(nodes, is_fast)) {
        start_all();
        EXPECT_TRUE(run_until_agreed(60s)) << disagreement();
        run_for(20s);
    }
    bool is_gone_for(std::size_t node, std::size_t viewer) {
        return !(*this)[viewer].snapshot().state->latest().has_member(*(*this)[node].identity);
    }
    /// Until all others have removed it; nullopt: not within `limit`.
    std::optional<Duration> removed_after(std::size_t node, Duration limit) {
        const Instant before = now();
        const bool done = run_until(
            [&] {
                return std::ranges::all_of(running(),
                                           [&](std::size_t n) { return n == node || is_gone_for(node, n); });
            },
            limit);
        return done ? std::optional(now() - before) : std::nullopt;
    }
};

TEST(FastFailover, RemovesAKilledProcessWithinSomeRoundTrips) {
    FastFailoverWorld world(5);
    world.crash(4);
    const auto removed = world.removed_after(4, 1s);
    ASSERT_TRUE(removed);
    EXPECT_LT(*removed, 60ms);
    EXPECT_EQ(world.running().size(), 4U);
    EXPECT_TRUE(world.run_until_agreed(1s));
}

TEST(FastFailover, RemovesTheLeaderAsFast) {
    FastFailoverWorld world(5);
    const auto leader = world.find(world[0].snapshot().leader->address());
    ASSERT_TRUE(leader);
    world.crash(*leader);
    const auto removed = world.removed_after(*leader, 1s);
    ASSERT_TRUE(removed);
    EXPECT_LT(*removed, 80ms);
}

TEST(FastFailover, RemovesOneOfFifty) {
    FastFailoverWorld world(50);
    world.crash(20);
    const auto removed = world.removed_after(20, 1s);
    ASSERT_TRUE(removed) << "more than half have no connection with it and find out by themselves";
    EXPECT_LT(*removed, 150ms);
}

TEST(FastFailover, IsNoneUnlessItIsSet) {
    FastFailoverWorld world(5, false);
    world.crash(4);
    EXPECT_FALSE(world.removed_after(4, 2500ms));
}

TEST(FastFailover, RemovesOneBehindAProxyThatRestartsAndNobodyElse) {
    FastFailoverWorld world(5);
    world.set_proxy(2, Proxy::Refuses);
    ASSERT_TRUE(world.removed_after(2, 1s));
    EXPECT_TRUE(world[2].running()) << "it has not heard of it";
    world.set_proxy(2, Proxy::Transparent);
    world.run_for(40s);
    for (const std::size_t n : {0, 1, 3, 4}) {
        EXPECT_TRUE(world[n].running());
        EXPECT_EQ(world[n].snapshot().members().size(), 4U);
    }
    EXPECT_FALSE(world[2].running());
}

TEST(FastFailover, KeepsTheLargerSideOfAFirewallThatRejects) {
    FastFailoverWorld world(5);
    const std::vector<HostId> left{world.host(0), world.host(1)};
    const std::vector<HostId> right{world.host(2), world.host(3), world.host(4)};
    world.links().reject(left, right);
    world.run_for(40s);
    EXPECT_EQ(world.running(), (std::vector<std::size_t>{2, 3, 4}));
    EXPECT_TRUE(world.agreed()) << world.disagreement();
}

TEST(FastFailover, LeavesSilenceToTheResolver) {
    FastFailoverWorld world(5);
    world.power_off(4);
    EXPECT_FALSE(world.removed_after(4, 3s)); // stable-after
    EXPECT_TRUE(world.removed_after(4, 10s));
}

TEST(FastFailover, WaitsInAClusterOfTwo) {
    FastFailoverWorld world(2);
    world.crash(1);
    EXPECT_FALSE(world.removed_after(1, 2900ms));
}

TEST(FastFailover, SaysHowLongWhoIsRemovedMayLiveOn) {
    FastFailoverWorld world(3);
    world.crash(2);
    ASSERT_TRUE(world.removed_after(2, 1s));
    world.run_for(10ms);
    const auto removed = std::ranges::find_if(
        world[0].events, [](const ClusterEvent& e) { return std::holds_alternative<MemberRemoved>(e); });
    ASSERT_NE(removed, world[0].events.end());
    // Detection 6 s, twice the 3 s of stable-after, a tick, five looks.
    EXPECT_EQ(std::get<MemberRemoved>(*removed).removal_margin, 18s);
    EXPECT_FALSE(std::get<MemberRemoved>(*removed).process_ended);
}

TEST(FailoverAfter, IsDrawnAloneAndMixedButNotByRecordedSeeds) {
    int alone = 0;
    int mixed = 0;
    for (std::uint64_t seed = 1; seed <= 1000; ++seed) // half of them run the default times instead
        if (const Scenario s = Scenario::draw(seed); s.failover_after != 0s && s.crash_after == 0s)
            ++(s.failover_mixed ? mixed : alone);
    EXPECT_GE(alone, 15);
    EXPECT_GE(mixed, 3);
    for (const std::uint64_t seed : recorded_seeds)
        EXPECT_TRUE(draws_default_times(seed) || Scenario::draw(seed).failover_after == 0s) << seed;
}

} // namespace
} // namespace muster::sim::test
