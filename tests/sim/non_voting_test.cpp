// SPDX-License-Identifier: Apache-2.0
/// Hosts and gateways: whole clusters with non-voting members (protocol.md §24).
#include "../simulation/scenario.hpp"
#include "recorded_seeds.hpp"
#include <algorithm>
#include <gtest/gtest.h>
#include <muster/node/ownership_lease.hpp>
#include <muster/sharding/shard_group.hpp>
#include <muster/sim/world.hpp>
#include <muster/sim/world/checker.hpp>
#include <numeric>

namespace muster::sim::test {
namespace {

using namespace std::chrono_literals;
using Nodes = std::vector<std::size_t>;

constexpr std::size_t shard_count = 12;
constexpr std::chrono::seconds stable_after{10};

Nodes nodes_from(std::size_t first, std::size_t end) {
    Nodes nodes(end - first);
    std::iota(nodes.begin(), nodes.end(), first);
    return nodes;
}

ShardHost echo_host() {
    ShardHost host;
    host.begin = [](const ShardStart&) {};
    host.end = [](std::size_t) { return std::string{"state"}; };
    host.receive = [](std::size_t, std::string_view, const Delivery& ask) { ask.reply(text("here")); };
    return host;
}

/// Every node starts the same shard group as a host would.
struct HostsAndGateways {
    HostsAndGateways(std::size_t host_count, std::size_t gateway_count,
                     std::function<void(DaemonConfig&)> adjust = {})
        : hosts(nodes_from(0, host_count)), gateways(nodes_from(host_count, host_count + gateway_count)),
          world(options(std::move(adjust))) {
        world.start_all();
        EXPECT_TRUE(world.run_until_agreed(60s)) << world.disagreement();
        world.run_for(15s);
    }

    WorldOptions options(std::function<void(DaemonConfig&)> adjust) {
        WorldOptions made{.nodes = hosts.size() + gateways.size(),
                          .seed_nodes = std::min<std::size_t>(3, hosts.size())};
        made.configure = [this, adjust = std::move(adjust)](std::size_t node, RemoteAdapterConfig& config) {
            config.daemon.cluster.voting = std::ranges::count(gateways, node) == 0;
            config.daemon.sbr->stable_after = stable_after;
            config.daemon.sbr->down_all_when_unstable = SbrSettings::Unstable::on();
            if (adjust) adjust(config.daemon);
        };
        made.application = [](std::size_t, ClusterRemoteAdapter& node) {
            return std::make_shared<ShardGroup>(
                ShardGroup::start(node.daemon(), {.name = "echo", .count = shard_count}, echo_host())
                    .value());
        };
        return made;
    }

    ShardGroup& group(std::size_t node) { return world[node].program<ShardGroup>(); }
    std::size_t shards_on(const Nodes& nodes) {
        std::size_t sum = 0;
        for (const std::size_t node : nodes) sum += group(node).status().running.size();
        return sum;
    }
    /// Lets `time` pass, in which each of `askers` asks ten times a second.
    void run_asking(const Nodes& askers, Duration time) {
        for (const Instant end = world.now() + time; world.now() < end; world.run_for(100ms))
            for (const std::size_t node : askers)
                group(node).async_ask(++asked % shard_count, "", text("there?"), 500ms,
                                      [this](const result<Answer>& reply) { replied += reply ? 1 : 0; });
        world.run_for(1s);
    }
    void restart_gateways() {
        for (const std::size_t node : gateways) world.start(node);
    }
    bool has_logged(std::size_t node, std::string_view part) {
        return std::ranges::any_of(world[node].log->records(), [&](const LogRecord& record) {
            return record.to_line().find(part) != std::string::npos;
        });
    }
    /// Until the shards of the crashed host 0 run on the others.
    Duration takeover_time() {
        const Instant began = world.now();
        world.crash(0);
        EXPECT_TRUE(world.run_until([this] { return shards_on({1, 2}) == shard_count; }, 60s));
        return world.now() - began;
    }

    Nodes hosts;
    Nodes gateways;
    std::size_t asked = 0;
    std::size_t replied = 0;
    World world;
};

void lose_and_regain_gateways(HostsAndGateways& c) {
    for (const std::size_t node : c.gateways) c.world.crash(node);
    c.run_asking(c.hosts, 2 * stable_after);
    EXPECT_TRUE(c.world.agreed()) << c.world.disagreement();
    c.restart_gateways();
    c.run_asking(c.hosts, 15s);
    EXPECT_EQ(c.world.running().size(), 23U);
    EXPECT_TRUE(c.world.agreed()) << c.world.disagreement();

    c.world.partition(c.gateways);
    c.run_asking(c.hosts, 2 * stable_after);
    EXPECT_EQ(c.world.running(), c.hosts);
    EXPECT_TRUE(c.world.agreed()) << c.world.disagreement();
    EXPECT_EQ(c.world[3].reason, ShutdownReason::Downed);
    EXPECT_TRUE(c.has_logged(3, "no voting member responds"));
    c.world.heal();
    c.restart_gateways();
    c.run_asking(c.hosts, 5s);
    c.run_asking(c.gateways, 1s);
    EXPECT_EQ(c.replied, c.asked);
    for (const std::size_t host : c.hosts) EXPECT_TRUE(c.world[host].daemon().decisions().empty());
}

TEST(Gateways, ThreeHostsLoseAndRegainTwentyWithoutAFailedAsk) {
    HostsAndGateways c{3, 20};
    lose_and_regain_gateways(c);
}

TEST(Gateways, HostNoShardAndGetNoLease) {
    HostsAndGateways c{2, 2};
    const OwnershipLease lease{c.world[2].daemon()};
    c.world.run_for(2s);
    EXPECT_FALSE(lease.is_valid());
    EXPECT_FALSE(c.group(2).status().is_host);
    EXPECT_EQ(c.shards_on(c.hosts), shard_count);
}

TEST(Gateways, KeepNoSideAlive) {
    HostsAndGateways c{3, 6};
    Nodes minority = c.gateways;
    minority.push_back(0);
    c.world.partition(minority);
    c.world.run_for(2 * stable_after);
    EXPECT_EQ(c.world.running(), (Nodes{1, 2}));
}

/// Gossip through them would make the hosts indirectly connected, and so end both halves.
TEST(Gateways, ThatReachBothSidesDoNotChangeTheDecision) {
    HostsAndGateways c{4, 3};
    c.world.partition_one_way({0, 1}, {2, 3});
    c.world.partition_one_way({2, 3}, {0, 1});
    c.world.run_for(4 * stable_after);
    EXPECT_EQ(c.world.running(), (Nodes{0, 1, 4, 5, 6}));
    EXPECT_TRUE(c.world.agreed()) << c.world.disagreement();
}

TEST(Gateways, ABrokenLinkCostsTheGatewayAndNeverTheHost) {
    for (std::size_t host = 0; host < 5; ++host) { // two of them do not monitor it
        HostsAndGateways c{5, 1};
        c.world.partition_one_way({5}, {host});
        for (int i = 0; i < 40 && c.world[5].running(); ++i) {
            c.world[5].daemon().tell(c.world[host].address, {.target_path = "/user/nobody"});
            c.world.run_for(1s);
        }
        EXPECT_EQ(c.world.running(), c.hosts) << host;
    }
}

TEST(Gateways, SurviveAnOutageThatEndsBeforeStableAfter) {
    HostsAndGateways c{3, 4};
    c.world.partition(c.gateways);
    c.world.run_for(stable_after - 2s);
    c.world.heal();
    c.world.run_for(2 * stable_after);
    EXPECT_EQ(c.world.running().size(), 7U);
}

TEST(Gateways, ThatKeepFailingDelayNoTakeover) {
    HostsAndGateways alone{3, 0};
    HostsAndGateways c{3, 12};
    for (const std::size_t node : c.gateways) {
        const Duration at = 2s * static_cast<int>(node - 3);
        c.world.after(at, [&c, node] { node % 2 == 0 ? c.world.power_off(node) : c.world.pause(node, 4s); });
        if (node % 2 == 0) c.world.after(at + 3s, [&c, node] { c.world.start(node); });
    }
    EXPECT_LE(c.takeover_time(), alone.takeover_time() + 500ms); // one tick of the resolver
}

TEST(Gateways, ThatKeepFailingAreNoInstability) {
    HostsAndGateways c{3, 4};
    for (int round = 0; round < 20; ++round) {
        c.world.pause(c.gateways.at(round % 4), 6s);
        c.world.run_for(3s);
    }
    EXPECT_TRUE(c.world.run_until_agreed(stable_after));
    EXPECT_EQ(c.world.running().size(), 7U);
}

TEST(Gateways, ThatAreUnreachableHoldBackNoJoinOrLeave) {
    HostsAndGateways c{3, 4};
    for (const std::size_t node : c.gateways) c.world.power_off(node);
    c.world.run_for(3s);
    const std::size_t joiner = c.world.add_node();
    c.world.start(joiner);
    EXPECT_TRUE(c.world.run_until([&] { return c.shards_on({joiner}) != 0; }, 1s));
    c.world.leave(0);
    EXPECT_TRUE(c.world.run_until([&] { return !c.world[1].snapshot().find(c.world[0].address); }, 1s));
    c.world.run_for(4s); // its transport tries to deliver the last messages
    EXPECT_EQ(c.world[0].reason, ShutdownReason::Leaving);
    EXPECT_EQ(c.shards_on({1, 2, joiner}), shard_count);
}

TEST(Gateways, FailNoAskWhileHostsAreReplaced) {
    HostsAndGateways c{3, 4};
    for (const std::size_t host : c.hosts) {
        c.world.leave(host);
        c.run_asking(c.gateways, 2s);
        c.world.start(host);
        c.run_asking(c.gateways, 2s);
    }
    EXPECT_EQ(c.replied, c.asked);
}

TEST(Gateways, LeaveWhileAHostIsUnreachable) {
    HostsAndGateways c{3, 1};
    c.world.power_off(2);
    c.world.run_for(2s);
    c.world.leave(3);
    EXPECT_TRUE(c.world.run_until([&] { return !c.world[3].running(); }, stable_after - 3s));
    EXPECT_EQ(c.world[3].reason, ShutdownReason::Leaving);
}

TEST(Gateways, AreRemovedWithoutAResolverToo) {
    HostsAndGateways c{2, 1, [](DaemonConfig& config) { config.sbr.reset(); }};
    c.world.power_off(2);
    EXPECT_TRUE(c.world.run_until_agreed(30s)) << c.world.disagreement();
}

TEST(Gateways, StopWhenTheLastHostHasLeft) {
    HostsAndGateways c{2, 3};
    c.world.checker().protect(c.hosts);
    for (const std::size_t host : c.hosts) c.world.leave(host);
    EXPECT_TRUE(c.world.run_until([&] { return c.world.running().empty(); }, 2 * stable_after));
    EXPECT_FALSE(c.has_logged(1, "sharding.leave.incomplete"));
}

TEST(Gateways, WithAnotherLayoutAreRefusedAndRefuseNoHost) {
    HostsAndGateways c{1, 1};
    const auto own = ShardGroup::start_proxy(c.world[1].daemon(), {.name = "other", .count = 5}).value();
    c.world.run_for(1s);
    const auto hosted =
        ShardGroup::start(c.world[0].daemon(), {.name = "other", .count = 6}, echo_host()).value();
    c.world.run_for(1s);
    EXPECT_EQ(hosted.status().running.size(), 6U);
    EXPECT_TRUE(own.status().refusal);
}

TEST(OnlyGateways, FormNoClusterAndStopAfterAMinute) {
    for (const std::size_t seeds : {1U, 3U}) {
        WorldOptions options{.nodes = 3, .seed_nodes = seeds, .check = false};
        options.config.daemon.cluster.voting = false;
        options.config.daemon.cluster.bootstrap_expect = 2;
        World world{std::move(options)};
        world.start_all();
        world.run_for(55s);
        EXPECT_EQ(world.running().size(), seeds == 1 ? 2U : 3U)
            << "a node that is its only seed stops at once";
        world.run_for(10s);
        for (std::size_t node = 0; node < 3; ++node) {
            EXPECT_EQ(world[node].reason, ShutdownReason::JoinUnsuccessful);
            EXPECT_TRUE(std::ranges::any_of(world[node].log->records(), [](const LogRecord& record) {
                return record.to_line().find("cannot form a cluster") != std::string::npos;
            }));
        }
    }
}

TEST(GatewayScenario, IsDrawnButNotByRecordedSeeds) {
    int drawn = 0;
    for (std::uint64_t seed = 1; seed <= 500; ++seed) drawn += Scenario::draw(seed).non_voting != 0 ? 1 : 0;
    EXPECT_GE(drawn, 15);
    for (const std::uint64_t seed : recorded_seeds) EXPECT_EQ(Scenario::draw(seed).non_voting, 0U) << seed;
}

TEST(GatewayScenario, ProtectsTheVotersAndNeedsVotingSeeds) {
    const Scenario s = Scenario::from_json(R"({"nodes": 7, "non_voting": 4, "faults": [{"at_ms": 20000,
        "kind": "crash", "nodes": [3, 4, 5, 6]}]})")
                           .value();
    EXPECT_EQ(s.protected_nodes(), (Nodes{0, 1, 2}));
    EXPECT_EQ(Scenario::from_json(s.to_json()).value(), s);
    EXPECT_EQ(Scenario::from_json(R"({"nodes": 3, "non_voting": 2})").error().subject, "non_voting");
}

TEST(GatewaysAndProxies, OnlyAVoterBesideTwoOthersMustDoubtItself) {
    for (const std::size_t voters : {1, 2, 3})
        for (const auto kind : {Fault::Kind::ProxyRestart, Fault::Kind::ProxyStall}) {
            SCOPED_TRACE(testing::Message() << voters << " voters, " << to_string(kind));
            Scenario s;
            s.nodes = voters + 2;
            s.non_voting = 2;
            s.seed_nodes = 1;
            s.fault_time = 45s;
            s.quiet = 5s;
            s.faults = {{.at = 40s, .kind = kind, .nodes = {0}, .others = {}, .length = 2s}};
            const Outcome outcome = run(s);
            EXPECT_TRUE(outcome.ok()) << *outcome.broken << ": " << outcome.detail;
        }
}

} // namespace
} // namespace muster::sim::test
