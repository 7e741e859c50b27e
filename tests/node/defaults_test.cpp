// SPDX-License-Identifier: Apache-2.0
/// What each way to start a node in code gives it without a setting. The nodes run without a sim::World,
/// which would count as restarting them and would choose a rule for the bootstrap.
#include "node/node_internals.hpp"
#include <gmock/gmock.h>
#include <muster/atomr_cluster.hpp>
#include <muster/node/remote_adapter.hpp>
#include <muster/sim/runtime.hpp>
#include <string>
#include <vector>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

class NodeDefaults : public testing::Test {
protected:
    static constexpr std::size_t machines = 5;
    static constexpr std::uint16_t port = 2551;

    NodeDefaults() {
        for (std::size_t i = 0; i < machines; ++i) {
            hosts.push_back(network.add_host("node-" + std::to_string(i)));
            net::RuntimeOptions options;
            options.log_sink = logs.emplace_back(std::make_shared<MemoryLogSink>());
            runtimes.push_back(network.make_runtime(hosts.back(), options));
        }
        config.transport.cluster_name = "test";
        config.daemon.cluster.seed_nodes = {address(0)};
    }
    std::string host_port(std::size_t i) { return network.address(hosts.at(i), port).to_string(); }
    Address address(std::size_t i) { return Address::parse("akka.tcp://test@" + host_port(i)).value(); }
    result<Node> start(std::size_t i) {
        config.transport.listen_host = address(i).host.value();
        config.transport.listen_port = port;
        config.daemon.random_seed = i + 1;
        return Node::start(*runtimes.at(i), config);
    }
    std::shared_ptr<ClusterTransport> in_process(std::size_t i) {
        return InProcessClusterTransport::create(registry, *runtimes.at(i), {address(i), Uid{1}}).value();
    }
    void form(std::size_t count) {
        for (std::size_t i = 0; i < count; ++i) nodes.push_back(start(i).value());
        network.run_for(30s);
        ASSERT_EQ(up(), count);
    }
    std::size_t up() const { return nodes.front().snapshot().up_members().size(); }
    /// Until the last node is no longer Up; at most ten minutes.
    Duration time_to_remove_a_frozen_node() {
        runtimes.at(nodes.size() - 1)->pause();
        const Instant began = network.now();
        network.run_until([this] { return up() < nodes.size(); }, began + 10min);
        return network.now() - began;
    }
    static std::optional<SbrSettings> resolver_of(const ClusterDaemonHandle& node) {
        return NodeInternals{node}.config().sbr;
    }

    sim::Network network;
    std::vector<sim::HostId> hosts;
    std::vector<std::shared_ptr<MemoryLogSink>> logs;
    std::vector<std::unique_ptr<sim::Runtime>> runtimes;
    std::shared_ptr<InProcessRegistry> registry = InProcessRegistry::create();
    RemoteAdapterConfig config;
    std::vector<ClusterDaemonHandle> nodes;
};

TEST_F(NodeDefaults, RemoveAFrozenMemberAfterStableAfter) {
    ASSERT_NO_FATAL_FAILURE(form(3));
    EXPECT_THAT(time_to_remove_a_frozen_node(), testing::AllOf(testing::Ge(20s), testing::Lt(25s)));
}

TEST_F(NodeDefaults, ReachADaemonConfigThatReplacesTheFirstOneButNotOneWithoutItsResolver) {
    config.daemon.sbr.reset();
    EXPECT_FALSE(resolver_of(start(0).value()));
    config.daemon = {.cluster = config.daemon.cluster};
    EXPECT_EQ(resolver_of(start(1).value()).value().strategy, "keep-majority");
}

TEST_F(NodeDefaults, LetNodesThatNothingRestartsSurvivePausesOfFiveSeconds) {
    ASSERT_NO_FATAL_FAILURE(form(5));
    for (std::size_t i = 4; i > 0; --i) {
        runtimes[i]->pause();
        network.run_for(5s);
        runtimes[i]->resume();
        network.run_for(60s);
        ASSERT_EQ(up(), 5U) << "after the pause of node " << i;
    }
    EXPECT_EQ(resolver_of(nodes[0]).value().failover_after, 0s);
    EXPECT_EQ(resolver_of(nodes[0]).value().crash_after, 0s);
}

TEST_F(NodeDefaults, TurnOnBothTimesForNodesThatAreRestarted) {
    config.daemon.restarts_when_downed = true;
    ASSERT_NO_FATAL_FAILURE(form(3));
    EXPECT_EQ(resolver_of(nodes[0]).value().failover_after, 3s);
    EXPECT_EQ(resolver_of(nodes[0]).value().crash_after, 4s);
    EXPECT_LT(time_to_remove_a_frozen_node(), 5s);
}

TEST_F(NodeDefaults, YieldToATimeThatIsGivenWhetherOrNotTheNodeIsRestarted) {
    std::size_t machine = 0;
    for (const bool restarts : {false, true})
        for (const std::chrono::milliseconds given : {0s, 7s}) {
            config.daemon.restarts_when_downed = restarts;
            config.daemon.sbr.value().failover_after = config.daemon.sbr.value().crash_after = given;
            const SbrSettings used = resolver_of(start(machine++).value()).value();
            EXPECT_EQ(used.failover_after, given) << restarts;
            EXPECT_EQ(used.crash_after, given) << restarts;
        }
}

TEST_F(NodeDefaults, LeaveATimeOffThatTheOtherSettingsRuleOut) {
    config.daemon.restarts_when_downed = true;
    config.daemon.sbr.value().stable_after = 3500ms;
    const SbrSettings used = resolver_of(start(0).value()).value();
    EXPECT_EQ(used.failover_after, 3s);
    EXPECT_EQ(used.crash_after, 0s);

    config.daemon.sbr.value().crash_after = 4s;
    EXPECT_THAT(start(1).error().subject, testing::HasSubstr("crash-after"));
}

TEST_F(NodeDefaults, RefuseSeveralSeedsWithoutARuleInEveryWayToStart) {
    const std::string subject = "setting bootstrap-expect";
    config.daemon.cluster.seed_nodes = {address(0), address(1)};
    const DaemonConfig bare{.cluster = config.daemon.cluster};
    EXPECT_EQ(config.validate().error().subject, subject);
    EXPECT_EQ(start(0).error().subject, subject);
    EXPECT_EQ(spawn_daemon(*runtimes[1], in_process(1), bare).error().subject, subject);
    EXPECT_EQ(spawn_daemon_with_sbr(*runtimes[2], in_process(2), bare, {}).error().subject, subject);
}

TEST_F(NodeDefaults, AcceptSeveralSeedsWithARuleOrOnANodeThatCannotBootstrap) {
    ClusterSettings& cluster = config.daemon.cluster;
    cluster.seed_nodes = {address(0), address(1)};
    const ClusterSettings without_rule = cluster;
    for (const std::size_t expected : {0U, 2U}) {
        cluster.bootstrap_expect = expected;
        EXPECT_TRUE(config.validate()) << expected;
    }
    cluster = without_rule;
    cluster.bootstrap = false;
    EXPECT_TRUE(config.validate());
    cluster = without_rule;
    cluster.voting = false;
    EXPECT_TRUE(config.validate());
    cluster = without_rule;
    cluster.seed_nodes = {address(0), address(0)};
    EXPECT_TRUE(config.validate()) << "that is one seed";
}

TEST_F(NodeDefaults, LetStartNodeWaitForAllOfItsSeeds) {
    const std::vector<std::string> seeds{host_port(0), host_port(1), host_port(2), host_port(1)};
    for (std::size_t i = 0; i < 3; ++i) {
        for (const ClusterDaemonHandle& node : nodes) EXPECT_FALSE(node.snapshot().joined) << i;
        nodes.push_back(start_node(*runtimes[i], "test", host_port(i), seeds).value());
        network.run_for(60s);
    }
    EXPECT_EQ(up(), 3U);
    EXPECT_LT(time_to_remove_a_frozen_node(), 25s);
}

struct IdleProvider final : DowningProvider {
    std::string_view name() const noexcept override { return "idle"; }
    std::chrono::milliseconds down_removal_margin(std::chrono::milliseconds) const noexcept override {
        return 1s;
    }
    DowningDecision decide(const MembershipState&) const override { return DowningDecision::Stay; }
};

TEST_F(NodeDefaults, LetAProviderReplaceOnlyAnUntouchedResolver) {
    config.daemon.downing_provider = std::make_shared<IdleProvider>();
    config.daemon.restarts_when_downed = true;
    EXPECT_FALSE(resolver_of(start(0).value()));

    std::vector<SbrSettings> touched(4);
    touched[0].strategy = "keep-oldest";
    touched[1].stable_after = 30s;
    touched[2].failover_after = 0s;
    touched[3].dry_run = true;
    for (const SbrSettings& resolver : touched) {
        config.daemon.sbr = resolver;
        EXPECT_THAT(start(1).error().message(), testing::HasSubstr("or the provider, not both"));
    }
}

TEST_F(NodeDefaults, GiveSpawnDaemonNoResolver) {
    DaemonConfig bare{.cluster = config.daemon.cluster};
    bare.restarts_when_downed = true;
    for (std::size_t i = 0; i < 3; ++i)
        nodes.push_back(spawn_daemon(*runtimes[i], in_process(i), bare).value());
    network.run_for(30s);
    ASSERT_EQ(up(), 3U);
    EXPECT_GE(time_to_remove_a_frozen_node(), 10min);
}

} // namespace
} // namespace muster::test
