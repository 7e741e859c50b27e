// SPDX-License-Identifier: Apache-2.0
/// Clusters of more than 100 nodes with default settings, whose leaders are slow or gone.
#include "../simulation/node_cpu.hpp"
#include "../support/behind_proxy.hpp"
#include <algorithm>
#include <gtest/gtest.h>
#include <muster/metrics.hpp>
#include <muster/node/in_memory_lease.hpp>
#include <muster/node/ownership_lease.hpp>
#include <muster/sharding/shard_group.hpp>
#include <muster/sim/world.hpp>

namespace muster::sim::large_cluster_test {
namespace {

using namespace std::chrono_literals;

WorldOptions options_for(std::size_t nodes) {
    WorldOptions options{.nodes = nodes, .seed_nodes = 3, .keep_events = false, .check = false};
    options.network.hash_payloads = false;
    return options;
}

std::int64_t sum_of(World& world, std::string_view counter) {
    std::int64_t sum = 0;
    for (const std::size_t i : world.running()) sum += world[i].runtime->metrics().value(counter);
    return sum;
}

/// The leader and those who would follow it.
std::vector<std::size_t> first_in_line(World& world, std::size_t count) {
    std::vector<std::size_t> nodes = world.running();
    std::ranges::sort(nodes, {}, [&](std::size_t i) { return world[i].address; });
    nodes.resize(count);
    return nodes;
}

bool settles(World& world, std::size_t members, Duration limit) {
    const auto is_settled = [&] { return world.running().size() == members && world.agreed(); };
    for (const Instant end = world.now() + limit; !is_settled() && world.now() < end;) world.run_for(100ms);
    return is_settled();
}

/// Idle traffic alone takes 70 % of the cores.
TEST(LargeCluster, StartsAndGrowsOnFullCoresWithoutLosingANode) {
    constexpr std::size_t size = 200;
    SharedCpu cpu{2, 150us};
    World* running = nullptr;
    WorldOptions options = options_for(size);
    options.seed = 2; // with 1, the model stalls a seed node for a minute (muster-sim.md, Fleets)
    options.application = [&](std::size_t node, ClusterRemoteAdapter& adapter) {
        return std::make_shared<SubscriptionHandle>(run_node_on(cpu, *(*running)[node].runtime, adapter));
    };
    World world{options};
    running = &world;

    for (std::size_t i = 0; i < size; ++i) {
        world.start(i);
        world.run_for(2ms);
    }
    ASSERT_TRUE(settles(world, size, 60s)) << world.disagreement();
    for (int i = 0; i < 20; ++i) world.start(world.add_node());
    EXPECT_TRUE(settles(world, size + 20, 60s)) << world.disagreement();
    EXPECT_GT(sum_of(world, "cluster.heartbeat.starved"), 0);
}

TEST(LargeCluster, SpreadsTheLossOfItsLeaderAndFortySuccessors) {
    constexpr std::size_t size = 130;
    World world{options_for(size)};
    world.start_all();
    ASSERT_TRUE(settles(world, size, 10s));
    world.run_for(2s);

    const std::vector<std::size_t> zone = first_in_line(world, 41);
    world.partition(zone);
    EXPECT_TRUE(settles(world, size - zone.size(), 40s)) << world.disagreement();
    for (const std::size_t i : zone) EXPECT_FALSE(world[i].running());
}

WorldOptions options_with_only_crash_after(std::size_t nodes) {
    WorldOptions options = options_for(nodes);
    options.config.daemon.sbr.value().failover_after = 0s;
    return options;
}

TEST(LargeCluster, RemovesTheKilledRackOfItsLeaderSoonAfterCrashAfter) {
    constexpr std::size_t size = 300;
    constexpr std::size_t rack = 18;
    WorldOptions options = options_with_only_crash_after(size);
    FailureDetectorSettings& detector = options.config.daemon.cluster.failure_detector;
    detector = FailureDetectorSettings::wan();
    detector.fast_heartbeat_interval = 2s;
    World world{options};
    world.start_all();
    ASSERT_TRUE(settles(world, size, 10s));
    world.run_for(12s);

    for (const std::size_t i : first_in_line(world, rack)) muster::test::crash_behind_proxy(world, i);
    EXPECT_TRUE(settles(world, size - rack, 6500ms)) << world.disagreement();
}

/// Some members of the zone lose most of their monitors, and are accused when most others are unreachable.
TEST(LargeCluster, HasANewLeaderSoonAfterTheZoneOfTheOldOneLosesPower) {
    constexpr std::size_t size = 300;
    World world{options_with_only_crash_after(size)};
    world.start_all();
    ASSERT_TRUE(settles(world, size, 10s));
    world.run_for(12s);

    for (const std::size_t i : first_in_line(world, size / 3)) world.power_off(i);
    world.run_for(2s);
    const auto leader = world[first_in_line(world, 1).front()].identity;
    for (const std::size_t i : world.running()) ASSERT_EQ(world[i].snapshot().state->leader(), leader) << i;
}

TEST(LargeCluster, FindsTheCrashOfOneMemberOfAFrozenRack) {
    constexpr std::size_t size = 60;
    constexpr std::size_t rack = 6;
    World world{options_with_only_crash_after(size)};
    world.start_all();
    ASSERT_TRUE(settles(world, size, 10s));
    world.run_for(2s);

    const std::vector<std::size_t> line = first_in_line(world, size);
    for (const std::size_t i : std::span{line}.last(rack)) world.pause(i, 1h);
    world.run_for(5s);
    muster::test::crash_behind_proxy(world, line.back());
    world.run_for(7s);
    EXPECT_EQ(world[line.front()].snapshot().state->members().size(), size - 1);
}

enum class Quorums : std::uint8_t { None, ByStatus, ByElectorate };

WorldOptions options_with(Quorums quorums, std::size_t nodes) {
    WorldOptions options = options_for(nodes);
    DaemonConfig& daemon = options.config.daemon;
    if (quorums == Quorums::ByStatus) {
        daemon.sbr->strategy = "lease-majority";
        daemon.sbr->lease_implementation = "memory";
        const auto store = std::make_shared<InMemoryLeaseStore>([] { return Instant{}; });
        daemon.lease = std::make_shared<InMemoryLease>(store, "unasked", "all");
    }
    if (quorums == Quorums::None) daemon.sbr.reset();
    daemon.cluster.down_removal_margin = 1s;
    daemon.cluster.failure_detector = FailureDetectorSettings::wan();
    daemon.cluster.failure_detector.fast_heartbeat_interval = 2s;
    return options;
}

TEST(LargeCluster, ConvergesOnceForAJoinAndOnceForALeave) {
    constexpr std::size_t size = 110;
    World world{options_with(Quorums::ByElectorate, size)};
    world.start_all();
    ASSERT_TRUE(settles(world, size, 10s));
    world.run_for(2s);
    int convergences = 0;
    const SubscriptionHandle events = world[size / 2].daemon().events().subscribe(
        EventCategory::Convergence, [&](const ClusterEvent& event) {
            const auto* const change = std::get_if<Convergence>(&event);
            if (change != nullptr && change->converged) ++convergences;
        });
    world.run_for(10ms);

    convergences = 0;
    world.start(world.add_node());
    ASSERT_TRUE(settles(world, size + 1, 2s)) << world.disagreement();
    EXPECT_EQ(std::exchange(convergences, 0), 1);
    world.leave(size);
    ASSERT_TRUE(settles(world, size, 2s)) << world.disagreement();
    EXPECT_EQ(convergences, 1);
}

class LargeClusterTakeover : public testing::TestWithParam<Quorums> {};

/// Without a resolver, the second removal makes the takeover count from the convergence of the first.
TEST_P(LargeClusterTakeover, IsNotDelayedBySteadyJoinsAndASlowLeave) {
    constexpr std::size_t size = 150;
    World world{options_with(GetParam(), size)};
    world.start_all();
    ASSERT_TRUE(settles(world, size, 10s));
    const std::vector<std::size_t> line = first_in_line(world, size);
    World::Node& leader = world[line[0]];
    World::Node& heir = world[line[1]];
    const OwnershipLease lease{heir.daemon()};
    const OwnershipLease lost_lease{world[line[100]].daemon()};
    world.run_for(7s);
    ASSERT_TRUE(lost_lease.is_valid());

    world[line[90]].daemon().add_shutdown_task(ShutdownPhase::ClusterExiting, "slow",
                                               [](UniqueFunction<void()>) {});
    world.leave(line[90]);
    for (int i = 0; i < 25; ++i) world.after(i * 300ms, [&world] { world.start(world.add_node()); });
    world.run_for(1s);

    const auto remove = [&](std::size_t node) {
        const UniqueAddress gone = *world[node].identity;
        world.crash(node);
        leader.daemon().down(gone.address());
        return world.run_until([&] { return !heir.snapshot().state->latest().has_member(gone); }, 5s);
    };
    ASSERT_TRUE(remove(line[100]));
    const Instant removed_at = world.now();
    EXPECT_TRUE(world.run_until([&] { return heir.snapshot().converged; }, 2s));
    const Duration until_converged = world.now() - removed_at;
    ASSERT_TRUE(remove(line[101]));

    bool has_taken_over = false;
    const Registration takeover = lease.take_over(0, [&](OwnershipLease::Epoch) { has_taken_over = true; });
    ASSERT_TRUE(world.run_until([&] { return has_taken_over; }, 10s));
    EXPECT_FALSE(lost_lease.is_valid());
    EXPECT_LT(until_converged, 50ms);
    EXPECT_LT(world.now() - removed_at, 5625ms + 50ms);
}

INSTANTIATE_TEST_SUITE_P(Quorums, LargeClusterTakeover,
                         testing::Values(Quorums::None, Quorums::ByStatus, Quorums::ByElectorate));

TEST(LargeCluster, AShardGroupReceivesTheReplyToAGreetingThatHasTimedOut) {
    World world{options_for(3)};
    world.start_all();
    ASSERT_TRUE(settles(world, 3, 10s));

    world.pause(2, 5s);
    ShardHost host{.begin = [](const ShardStart&) {}, .end = [](std::size_t) { return std::string{}; }};
    const auto group =
        ShardGroup::start(world[0].daemon(), {.name = "keys", .count = 1}, std::move(host)).value();
    world.run_for(15s);
    EXPECT_TRUE(group.runs(0));
    EXPECT_EQ(sum_of(world, "node.asks"), 3) << "one greeting each, and one more after 2 s";
    EXPECT_EQ(sum_of(world, "node.asks.answers.unexpected"), 0);
}

TEST(LargeCluster, RemovesAFrozenMemberWithoutARollCall) {
    constexpr std::size_t size = 30;
    World world{options_for(size)};
    world.start_all();
    ASSERT_TRUE(settles(world, size, 10s));
    world.run_for(2s);

    const std::vector<std::size_t> line = first_in_line(world, size);
    const UniqueAddress frozen = world[line.back()].identity.value();
    world.pause(line.back(), 60s);
    const auto is_removed = [&] {
        return !world[line.front()].snapshot().state->latest().has_member(frozen);
    };
    for (int second = 0; second < 40 && !is_removed(); ++second) world.run_for(1s);
    EXPECT_TRUE(is_removed());
    EXPECT_EQ(world.running().size(), size);
    EXPECT_LT(sum_of(world, "cluster.sbr.roll_call.requests"), 10) << "one tick of all members would make 29";
}

TEST(LargeCluster, LearnsOfAnotherDataCenterAlthoughItsLeaderDoesNotGossipAcross) {
    constexpr std::size_t size = 110;
    WorldOptions options = options_for(size + 1);
    options.configure = [](std::size_t node, RemoteAdapterConfig& config) {
        config.daemon.cluster.multi_dc.self_data_center = node < size ? "east" : "west";
    };
    World world{options};
    world.start_all();
    ASSERT_TRUE(settles(world, size + 1, 20s));
    world.leave(0);
    ASSERT_TRUE(settles(world, size, 20s));
    world.start(0);
    ASSERT_TRUE(settles(world, size + 1, 20s));

    const auto knows = [&](std::size_t node) {
        const auto state = world[node].snapshot().state;
        const Member* const leaver = state->latest().find(world[size].identity.value());
        return node != size && (leaver == nullptr || leaver->status() != MemberStatus::Up);
    };
    world.leave(size);
    for (int step = 0; step < 100 && std::ranges::none_of(world.running(), knows); ++step)
        world.run_for(100ms);
    world.run_for(500ms);
    EXPECT_EQ(std::ranges::count_if(world.running(), knows), size);
}

TEST(LargeCluster, AJoinerSparesASeedThatIsLateAndJoinsAsSoonAsItReplies) {
    WorldOptions options = options_for(2);
    options.seed_nodes = 1;
    World world{options};
    world.start(0);
    ASSERT_TRUE(settles(world, 1, 2s));

    world.pause(0, 30s);
    world.start(1);
    world.run_for(30s);
    EXPECT_LT(world[1].turns, 200U) << "ten wake-ups a second would make 300";
    EXPECT_LE(world[1].runtime->metrics().value("transport.handshakes.timed_out"), 3);
    EXPECT_TRUE(settles(world, 2, 2s));
}

} // namespace
} // namespace muster::sim::large_cluster_test
