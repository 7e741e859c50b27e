// SPDX-License-Identifier: Apache-2.0
/// Early suspicion among whole nodes with default settings (protocol.md §12.13).
#include "sim/shared_cpu.hpp"
#include <algorithm>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <muster/metrics.hpp>
#include <muster/sim/world.hpp>

namespace muster::sim::suspicion_test {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;

/// Answers asks at /user/echo and never those at /user/mute, and notes its node's suspicions.
struct Program {
    explicit Program(ClusterRemoteAdapter& node)
        : echo(node.receive("/user/echo", [](const Delivery& ask) { ask.reply(text("ok")); }).value()),
          mute(node.receive("/user/mute", [](const Delivery&) {}).value()),
          subscription(node.events().subscribe(EventCategory::Suspicion, [this](const SuspicionEvent& event) {
              events.emplace_back(std::holds_alternative<MemberSuspected>(event) ? "suspected"
                                                                                 : "responsive");
          })) {}

    std::vector<std::string> events;
    Registration echo;
    Registration mute;
    SubscriptionHandle subscription;
};

struct Cluster {
    explicit Cluster(std::size_t size, std::uint64_t seed = 1, Duration delay = 100us, bool check = true)
        : world({.seed = seed,
                 .nodes = size,
                 .seed_nodes = 3,
                 .application = each_runs<Program>(),
                 .links = {.delay = {.min = delay}},
                 .check = check}) {
        world.start_all();
        EXPECT_TRUE(world.run_until_agreed(30s)) << world.disagreement();
        world.run_for(10s);
    }

    std::int64_t sum(std::string_view counter) {
        std::int64_t all = 0;
        for (const std::size_t node : world.running()) all += world[node].runtime->metrics().value(counter);
        return all;
    }
    std::int64_t growth_of(std::string_view counter, Duration length) {
        const std::int64_t before = sum(counter);
        world.run_for(length);
        return sum(counter) - before;
    }
    Duration time_until_growth_of(std::string_view counter) {
        const Instant began = world.now();
        while (world.now() < began + 5s && growth_of(counter, 1ms) == 0) {
        }
        return world.now() - began;
    }
    /// The first member that node 0 monitors, or the first that it does not.
    std::size_t member(bool is_neighbour) {
        const auto neighbours = world[0].daemon().monitored();
        std::size_t node = 1;
        while ((std::ranges::count(neighbours, world[node].identity.value()) != 0) != is_neighbour) ++node;
        return node;
    }
    void ask(std::size_t from, std::size_t to, std::string_view path) {
        const auto note = [this](const result<Answer>& reply) {
            outcome = reply ? std::string_view{"ok"} : to_string(reply.error().code);
        };
        world[from].node->async_ask(ActorAddress::of(world[to].address, path).value(), text("?"), 1min,
                                    {.fail_if_suspected = true}, note);
    }
    /// Empty if the ask of node 0 still waits.
    std::string outcome_within(Duration limit, std::size_t to) {
        outcome.clear();
        ask(0, to, "/user/echo");
        world.run_until([this] { return !outcome.empty(); }, limit);
        return outcome;
    }

    std::string outcome;
    World world;
};

TEST(EarlySuspicion, FindsAnyFrozenMemberOfTenWithinTwoTurns) {
    Cluster cluster{10};
    std::vector<Duration> times;
    for (std::size_t trial = 0; trial < 20; ++trial) {
        cluster.world.pause(trial % 10, 1s); // a shorter pause would raise the grace
        times.push_back(cluster.time_until_growth_of("cluster.suspicions"));
        cluster.world.run_for(10'009ms - times.back()); // the next pause has another phase in its turn
    }
    std::ranges::sort(times);
    EXPECT_LE(times[10], 50ms);
    EXPECT_LE(times.back(), 110ms);
}

TEST(EarlySuspicion, CostsAnIdleNodeTwentyHeartbeatsASecondAndNoSuspicion) {
    for (const std::size_t size : {10, 30}) {
        Cluster cluster{size};
        const std::int64_t suspicions = cluster.sum("cluster.suspicions");
        EXPECT_LE(cluster.growth_of("cluster.heartbeat.sent", 9s), static_cast<std::int64_t>(size) * 181);
        EXPECT_EQ(cluster.sum("cluster.suspicions"), suspicions);
    }
}

TEST(EarlySuspicion, ChangesOnlyTheResponsiveMembers) {
    Cluster cluster{5};
    World& world = cluster.world;
    world[0].program<Program>().events.clear();
    const std::size_t events_before = world[0].events.size();
    const DaemonSnapshot before = world[0].snapshot();
    world.pause(3, 300ms);
    world.run_for(250ms);
    EXPECT_EQ(world[0].snapshot().suspected, std::vector{world[3].identity.value()});
    EXPECT_EQ(world[0].snapshot().responsive_members().size(), 4U);
    EXPECT_EQ(world[0].snapshot().available_members().size(), 5U);
    EXPECT_EQ(cluster.outcome_within(1ms, 3), "unreachable");

    world.run_for(2s);
    EXPECT_THAT(world[0].program<Program>().events, ElementsAre("suspected", "responsive"));
    EXPECT_EQ(cluster.outcome_within(10ms, 3), "ok");
    EXPECT_EQ(world[0].events.size(), events_before);
    EXPECT_EQ(world[0].snapshot().state->latest().version_id(), before.state->latest().version_id());
}

TEST(EarlySuspicion, OfMoreThanHalfLeavesAllMembersResponsive) {
    Cluster cluster{5};
    for (const std::size_t node : {1, 2, 3}) cluster.world.pause(node, 300ms);
    cluster.world.run_for(250ms);
    EXPECT_EQ(cluster.world[0].snapshot().suspected.size(), 3U);
    EXPECT_EQ(cluster.world[0].snapshot().responsive_members().size(), 5U);
}

TEST(EarlySuspicion, EndsWithTheRemovalOfItsMemberWhichIsNotCalledResponsive) {
    Cluster cluster{5};
    cluster.world[0].program<Program>().events.clear();
    cluster.world.power_off(3);
    ASSERT_TRUE(cluster.world.run_until_agreed(30s));
    EXPECT_TRUE(cluster.world[0].snapshot().suspected.empty());
    EXPECT_THAT(cluster.world[0].program<Program>().events, ElementsAre("suspected"));
}

TEST(EarlySuspicion, EndsAnAskToAnyFrozenMemberWithinSixtyMilliseconds) {
    Cluster cluster{20};
    for (const bool is_neighbour : {true, false}) {
        const std::size_t victim = cluster.member(is_neighbour);
        cluster.world.pause(victim, 1s);
        EXPECT_EQ(cluster.outcome_within(60ms, victim), "reset") << is_neighbour;
        cluster.world.run_for(5s);
        EXPECT_EQ(cluster.outcome_within(10ms, victim), "ok") << is_neighbour;
    }
}

TEST(EarlySuspicion, OfANonNeighbourEndsThoughThePingWasLost) {
    Cluster cluster{20};
    const std::size_t peer = cluster.member(false);
    ASSERT_EQ(cluster.outcome_within(1s, peer), "ok");
    cluster.world.links().cut(std::vector{cluster.world.host(0)}, std::vector{cluster.world.host(peer)});
    ASSERT_EQ(cluster.outcome_within(60ms, peer), "reset");
    cluster.world.reset_connections(0, peer);
    cluster.world.heal();
    cluster.world.run_for(2s);
    EXPECT_TRUE(cluster.world[0].snapshot().suspected.empty());
}

TEST(EarlySuspicion, SparesAsksOverLongLinks) {
    Cluster cluster{20, 1, 30ms};
    for (const bool is_neighbour : {true, false})
        EXPECT_EQ(cluster.outcome_within(2s, cluster.member(is_neighbour)), "ok") << is_neighbour;
}

TEST(EarlySuspicion, SparesALongAskToAHealthyMember) {
    Cluster cluster{5};
    cluster.ask(0, 1, "/user/mute");
    cluster.world.run_for(5s);
    EXPECT_EQ(cluster.outcome, "");
}

TEST(EarlySuspicion, ItsPingsDoNotDelayTheRecord) {
    Cluster cluster{10};
    for (std::size_t node = 0; node < 9; ++node) cluster.ask(node, 9, "/user/mute");
    cluster.world.run_for(90ms);
    cluster.world.pause(9, 2s);
    EXPECT_LE(cluster.time_until_growth_of("cluster.reaper.unreachable"), 700ms);
}

TEST(EarlySuspicion, CostsNoneOfTwentyFourNodesWithHalfOfTheirIdleCpu) {
    for (const std::uint64_t seed : {1, 2, 3}) {
        // An idle member sends and receives about 46 segments a second, so all need 4 cores at this slowdown.
        constexpr std::int64_t slowdown = 33;
        SharedCpu cpu{2, 110us};
        Cluster cluster{24, seed, 100us, false}; // the checker does not know of the shortage
        World& world = cluster.world;
        for (const std::size_t node : world.running()) {
            run_on(cpu, *world[node].runtime);
            cpu.set_slowdown(world.host(node), slowdown, world.now() + 1min);
        }
        EXPECT_GT(cluster.growth_of("cluster.heartbeat.strained", 1min), 0) << seed;
        EXPECT_TRUE(world.run_until_agreed(1min)) << seed << ": " << world.disagreement();
        EXPECT_EQ(world.running().size(), 24U) << seed;
    }
}

} // namespace
} // namespace muster::sim::suspicion_test
