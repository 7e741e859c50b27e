// SPDX-License-Identifier: Apache-2.0
// Discovery with whole nodes and a scripted source (protocol.md §5.8).
#include "bootstrap_support.hpp"

#include "cluster/core/core.hpp"
#include "cluster/core/join_process.hpp"
#include <map>
#include <muster/node/discovery.hpp>
#include <stdexcept>

namespace muster::test {
namespace {

struct ScriptedDiscovery final : Discovery {
    std::string name() const override { return deployment; }
    net::Task<Nodes> lookup(net::Runtime& runtime, Address self, Instant) override {
        const auto own = answer_for.find(self);
        Nodes nodes = own != answer_for.end() ? own->second : answer;
        if (throws) throw std::runtime_error("broken source");
        const auto slept = co_await runtime.sleep_for(delay);
        if (!slept) co_return slept.error();
        co_return nodes;
    }

    std::string deployment = "scripted";
    Nodes answer = std::vector<DiscoveredNode>{};
    std::map<Address, Nodes> answer_for;
    Duration delay = 1ms;
    bool throws = false;
};

struct Discovered : Bootstrap {
    Discovered() { expect = 3; }

    ConvergenceReport report_of(SimNode& node) {
        std::optional<ConvergenceReport> report;
        node.daemon().not_converged_report([&](ConvergenceReport one) { report = std::move(one); });
        EXPECT_TRUE(world.run_until([&] { return report.has_value(); }));
        return report.value_or(ConvergenceReport{});
    }
    SimNode& start(std::size_t host, const std::function<void(RemoteAdapterConfig&)>& change = {}) {
        return Bootstrap::start(host, [&](RemoteAdapterConfig& config) {
            config.daemon.cluster.seed_nodes.clear();
            config.daemon.discovery = source;
            config.daemon.cluster.discovery_terminating_timeout = terminating_timeout;
            if (change) change(config);
        });
    }
    std::vector<SimNode*> start_each(const std::vector<std::size_t>& hosts) {
        std::vector<SimNode*> nodes;
        nodes.reserve(hosts.size());
        for (const std::size_t host : hosts) nodes.push_back(&start(host));
        return nodes;
    }
    std::vector<DiscoveredNode> listing(const std::vector<std::size_t>& hosts) const {
        std::vector<DiscoveredNode> nodes;
        nodes.reserve(hosts.size());
        for (const std::size_t host : hosts) nodes.push_back({*world.address_of(host).host, World::port});
        return nodes;
    }
    std::int64_t total(std::string_view name) {
        std::int64_t sum = 0;
        for (SimNode* node : world.all()) sum += node->runtime ? metric(*node, name) : 0;
        return sum;
    }
    std::int64_t bootstraps() { return total("cluster.join.self"); }
    static std::ptrdiff_t logged(const SimNode& node, std::string_view text) {
        return std::ranges::count_if(node.log->records(), [&](const LogRecord& record) {
            return record.to_line().find(text) != std::string::npos;
        });
    }

    std::optional<std::chrono::milliseconds> terminating_timeout;
    const Error outage{Errc::refused, "name server", {}, {}};
    const std::shared_ptr<ScriptedDiscovery> source = std::make_shared<ScriptedDiscovery>();
};

TEST_F(Discovered, TheClusterIsUpWithinTwoSecondsOfTheLastExpectedNodeBeingListed) {
    expect = 5;
    source->answer = listing({0, 1, 2, 3});
    start_each({0, 1, 2, 3, 4});
    run_for(10s);
    EXPECT_EQ(bootstraps(), 0);
    EXPECT_GT(logged(world[4], "does not list this node"), 0);
    source->answer = listing({0, 1, 2, 3, 4});
    EXPECT_TRUE(agree(world.all(), 2s));
    EXPECT_EQ(bootstraps(), 1);
}

TEST_F(Discovered, AnEmptyFailedOrLateAnswerPermitsNoBootstrapEvenOfOneExpectedNode) {
    expect = 1;
    start(0);
    run_for(12s);
    source->answer = outage;
    run_for(12s);
    source->answer = listing({0});
    source->delay = 6s;
    run_for(20s);
    EXPECT_EQ(bootstraps(), 0);
    source->delay = 1ms;
    EXPECT_TRUE(agree(world.all()));
}

TEST_F(Discovered, AFailureRevokesWhatTheLastAnswerPermitted) {
    source->answer = listing({0, 1, 2});
    start_each({0, 1});
    run_for(3s);
    for (const std::size_t failing : {0, 1}) {
        source->answer_for = {{world.address_of(failing), outage}};
        run_for(5s);
        SimNode& third = start(2);
        run_for(10s);
        EXPECT_EQ(bootstraps(), 0) << failing;
        third.kill();
    }
    source->answer_for.clear();
    EXPECT_TRUE(agree({&world[0], &world[1], &start(2)}));
}

TEST_F(Discovered, ATerminatingNodeThatDoesNotAnswerHoldsBackTheBootstrap) {
    auto nodes = listing({0, 1, 2, 3});
    nodes.back().is_terminating = true;
    source->answer = nodes;
    start_each({0, 1, 2});
    run_for(70s); // it refuses connections
    cut({3});
    run_for(70s);
    EXPECT_EQ(bootstraps(), 0);
    EXPECT_GT(logged(world[0], "it is terminating and does not reply"), 0);
    source->answer = listing({0, 1, 2});
    EXPECT_TRUE(agree(world.all(), 2s));
}

TEST_F(Discovered, TheLogAndTheReportNameATerminatingNodeAndTheCure) {
    auto nodes = listing({0, 1, 2, 3});
    nodes.back().is_terminating = true;
    source->answer = nodes;
    start_each({0, 1, 2});
    run_for(7s);
    const std::string cure = source->advice_on_terminating(world.address_of(3));
    for (SimNode* node : world.all()) {
        EXPECT_EQ(logged(*node, cure), 1);
        const ConvergenceReport report = report_of(*node);
        ASSERT_EQ(report.bootstrap_holds.size(), 1U);
        EXPECT_EQ(report.bootstrap_holds[0].node, world.address_of(3));
        EXPECT_NE(report.to_string().find(cure + "; discovery-terminating-timeout"), std::string::npos);
    }
    source->answer = listing({0, 1, 2});
    ASSERT_TRUE(agree(world.all(), 2s));
    EXPECT_EQ(report_of(world[0]).to_string().find("bootstrap"), std::string::npos);
}

TEST_F(Discovered, TheReportSaysHowManyNodesHaveCommitted) {
    source->answer = listing({0, 1});
    start_each({0, 1});
    run_for(3s);
    EXPECT_EQ(report_of(world[0]).bootstrap_waits_for, "2 of the 3 nodes of bootstrap-expect have committed");
    EXPECT_NE(report_of(world[1]).bootstrap_waits_for.find(world.address_of(0).host_port()),
              std::string::npos);
}

TEST_F(Discovered, TheTerminatingTimeoutEndsTheHoldWithAWarning) {
    terminating_timeout = 30s;
    auto nodes = listing({0, 1, 2, 3});
    nodes.back().is_terminating = true;
    source->answer = nodes;
    cut({3});
    start_each({0, 1, 2});
    run_for(29s);
    EXPECT_EQ(bootstraps(), 0);
    EXPECT_TRUE(agree(world.all(), 3s));
    EXPECT_EQ(bootstraps(), 1);
    EXPECT_EQ(total("cluster.join.bootstrap_in_doubt"), 1);
}

TEST_F(Discovered, TheTerminatingTimeoutAlsoEndsACommitmentToThatNode) {
    terminating_timeout = 30s;
    source->answer = listing({0, 1});
    start_each({0, 1});
    run_for(3s);
    cut({0});
    auto listed = listing({0, 1, 2, 3});
    listed.front().is_terminating = true;
    source->answer = listed;
    run_for(1s);
    auto nodes = start_each({2, 3});
    nodes.push_back(&world[1]);
    run_for(29s);
    EXPECT_EQ(bootstraps(), 0);
    EXPECT_TRUE(agree(nodes, 15s));
}

TEST_F(Discovered, ATerminatingNodeThatAnswersHoldsNothingBackAndDoesNotCount) {
    auto nodes = listing({0, 1, 2, 3});
    nodes.front().is_terminating = true;
    source->answer = nodes;
    start_each({0, 1, 2});
    run_for(10s);
    EXPECT_EQ(bootstraps(), 0);
    start(3);
    EXPECT_TRUE(agree(world.all(), 2s));
}

TEST_F(Discovered, AStaleLowestAddressDelaysTheBootstrapOnlyByTheSeedTimeout) {
    source->answer = listing({0, 1, 2, 3});
    cut({0});
    start_each({1, 2, 3});
    run_for(4s);
    EXPECT_EQ(bootstraps(), 0);
    EXPECT_TRUE(agree(world.all(), 2s));
}

TEST_F(Discovered, ACommitmentToASilentProposerEndsAfterItHasBeenUnlistedForTenSeconds) {
    source->answer = listing({0, 1});
    start_each({0, 1});
    run_for(3s);
    cut({0});
    source->answer = listing({0, 1, 2, 3});
    run_for(1s);
    auto nodes = start_each({2, 3});
    nodes.push_back(&world[1]);
    run_for(20s);
    source->answer = listing({1, 2, 3});
    run_for(9s);
    EXPECT_EQ(bootstraps(), 0);
    EXPECT_TRUE(agree(nodes, 3s));
}

TEST_F(Discovered, APartialAnswerDoesNotLiftAHold) {
    seeds = {world.address_of(3)};
    expect = 0;
    // A member whose answers go astray, because its name leads elsewhere.
    const Address member = named("member", {3});
    named("astray", {4});
    Bootstrap::start(3, [&](RemoteAdapterConfig& config) {
        config.transport.advertised_host = "member";
        config.daemon.cluster.seed_nodes = {member};
    });
    run_for(1s);
    expect = 1;
    source->answer = std::vector<DiscoveredNode>{{"astray", World::port}, {"member", World::port}};
    SimNode& node =
        start(0, [](RemoteAdapterConfig& config) { config.transport.advertised_host = "astray"; });
    run_for(3s);
    source->answer = std::vector<DiscoveredNode>{{"astray", World::port}};
    run_for(30s);
    EXPECT_EQ(metric(node, "cluster.join.self"), 0);
}

TEST_F(Discovered, AnAddressThatKeepsObjectingHoldsForAMinuteAfterItWasLastListed) {
    const std::vector self{world.address_of(0)};
    const Address other = world.address_of(1);
    const std::vector both{self[0], other};
    const std::vector<std::function<void(SeedProcess&, Instant)>> objections{
        [&](SeedProcess& process, Instant now) { process.on_handshake_refused(other, "TLS", now); },
        [&](SeedProcess& process, Instant) { process.on_connected(other); },
        [&](SeedProcess& process, Instant now) {
            process.on_connected(other);
            process.on_disconnected(other, now);
        }};
    for (const auto& object : objections) {
        SeedProcess process(SeedChoice::FirstSeed, self[0], both, {.is_discovered = true});
        process.start({});
        int second = 0;
        for (; second < 600; ++second) {
            const Instant now{std::chrono::seconds{second}};
            object(process, now);
            process.relist(second < 100 || second == 130 ? both : self, {}, now);
            if (process.tick(now).join) break;
        }
        EXPECT_EQ(second, 191);
    }
}

TEST_F(Discovered, NodesRecogniseThemselvesAndEachOtherUnderOtherNames) {
    std::vector<DiscoveredNode> names;
    for (std::size_t i = 0; i < 3; ++i)
        names.push_back({*named("pod-" + std::to_string(i), {i}).host, World::port});
    source->answer = names;
    start_each({0, 1, 2});
    EXPECT_TRUE(agree(world.all(), 2s));
    EXPECT_EQ(bootstraps(), 1);
}

TEST_F(Discovered, AProcessThatAdvertisesTheSameAddressIsNotTakenForThisNode) {
    const auto as_pod = [](RemoteAdapterConfig& config) { config.transport.advertised_host = "pod"; };
    seeds = {named("pod", {0})};
    expect = 0;
    SimNode& predecessor = Bootstrap::start(1, as_pod);
    expect = 1;
    source->answer = listing({0, 1});
    SimNode& node = start(0, as_pod);
    run_for(30s);
    EXPECT_FALSE(node.snapshot().joined);
    EXPECT_GT(logged(node, "another process advertises this node's address"), 0);
    predecessor.kill();
    EXPECT_TRUE(agree({&node}));
}

TEST_F(Discovered, ANewNodeJoinsThroughAnyMemberAlsoWithBootstrapOff) {
    source->answer = listing({1, 2, 3});
    auto nodes = start_each({1, 2, 3});
    ASSERT_TRUE(agree(nodes));
    source->answer = listing({3});
    nodes.push_back(&start(0, [](RemoteAdapterConfig& config) {
        config.daemon.cluster.bootstrap = false;
        config.daemon.cluster.bootstrap_expect = 0;
    }));
    EXPECT_TRUE(agree(nodes, 1s));
}

TEST_F(Discovered, ANodeWithBootstrapOffNeverBootstraps) {
    expect = 0;
    source->answer = listing({0});
    start(0, [](RemoteAdapterConfig& config) { config.daemon.cluster.bootstrap = false; });
    run_for(12s);
    EXPECT_EQ(bootstraps(), 0);
    EXPECT_GT(total("cluster.join.seeds_silent"), 0);
}

TEST_F(Discovered, MembersBringInANodeWhoseOwnLookupsFail) {
    source->answer = listing({0, 1, 2});
    start_each({0, 1, 2});
    ASSERT_TRUE(agree(world.all()));
    source->answer = listing({0, 1, 2, 3});
    source->answer_for = {{world.address_of(3), outage}};
    start(3);
    EXPECT_TRUE(agree(world.all(), 7s));
}

struct TwoDiscoveredClusters : Discovered {
    void form_apart(const std::string& second_deployment) {
        expect = 2;
        source->answer = listing({0, 1});
        older = start_each({0, 1});
        ASSERT_TRUE(agree(older));
        source->deployment = second_deployment;
        for (const std::size_t host : {2, 3})
            source->answer_for.emplace(world.address_of(host), listing({2, 3}));
        younger = start_each({2, 3});
        ASSERT_TRUE(agree(younger));
        run_for(3s);
        source->answer = listing({0, 1, 2, 3});
        run_for(15s);
    }
    std::vector<SimNode*> older;
    std::vector<SimNode*> younger;
};

TEST_F(TwoDiscoveredClusters, TheYoungerYieldsOnceOneFindsTheOther) {
    form_apart(source->deployment);
    for (const SimNode* node : younger) EXPECT_EQ(node->stopped, ShutdownReason::Downed);
    EXPECT_TRUE(world.agree(older));
}

TEST_F(TwoDiscoveredClusters, BothStayIfTheirSourcesDiffer) {
    form_apart("another");
    EXPECT_TRUE(world.agree(younger));
    EXPECT_TRUE(world.agree(older));
}

TEST_F(Discovered, AnOutageCostsAHealthyClusterOneWarningAndAMetric) {
    source->answer = listing({0, 1, 2});
    start_each({0, 1, 2});
    ASSERT_TRUE(agree(world.all()));
    run_for(1s);
    const auto warnings = logged(world[0], "WARNING");
    const auto events = world[0].events.size();
    source->answer = outage;
    run_for(60s);
    EXPECT_EQ(logged(world[0], "WARNING"), warnings + 1);
    EXPECT_EQ(logged(world[0], "node.discovery.failed"), 1);
    EXPECT_EQ(total("node.discovery.failing"), 3);
    source->answer = listing({0, 1, 2});
    run_for(6s);
    EXPECT_EQ(total("node.discovery.failing"), 0);
    EXPECT_EQ(world[0].events.size(), events);
}

TEST_F(Discovered, AnInvalidAnswerOrAnExceptionIsAFailedLookup) {
    expect = 1;
    const DiscoveredNode self = listing({0}).front();
    source->throws = true;
    SimNode& node = start(0);
    run_for(1s);
    EXPECT_EQ(logged(node, "broken source"), 1);
    source->throws = false;
    for (const auto& [answer, cause] :
         {std::pair{std::vector<DiscoveredNode>{self, {"a b", 1}}, "invalid character"},
          std::pair{std::vector<DiscoveredNode>{self, {"a", 0}}, "use a port above 0"},
          std::pair{std::vector(Discovery::nodes_max + 1, self), "list at most 4096"}}) {
        source->answer = answer;
        run_for(2s);
        EXPECT_EQ(logged(node, cause), 1) << cause;
    }
    EXPECT_EQ(bootstraps(), 0);
}

TEST_F(Discovered, ALookupThatHangsDoesNotDelayTheShutdown) {
    source->delay = 1h;
    SimNode& node = start(0);
    run_for(1s);
    node.daemon().shutdown();
    EXPECT_TRUE(world.run_until([&] { return node.stopped.has_value(); }, 1s));
}

TEST_F(Discovered, FortyNodesFormOneClusterWithoutAskingEachOtherAll) {
    std::vector<std::size_t> hosts;
    while (world.hosts.size() < 40) world.add_host();
    for (std::size_t i = 0; i < 40; ++i) hosts.push_back(i);
    expect = 21;
    source->answer = listing(hosts);
    start_each(hosts);
    EXPECT_TRUE(agree(world.all(), 2s));
    EXPECT_EQ(bootstraps(), 1);
    EXPECT_LT(total("transport.links.outbound"), 40 * 39 / 2);
}

TEST_F(Discovered, ASupporterThatManyNodesAskDoesNotFloodItsProposer) {
    ClusterSettings settings;
    settings.bootstrap_expect = 3;
    const UniqueAddress proposer{world.address_of(0), Uid{1}};
    ClusterCore core({world.address_of(1), Uid{2}}, settings, [] { return std::uint64_t{1}; });
    const Now now{world.network.now(), world.network.wall_now()};
    Effects out;
    core.join_by_discovery("scripted", DiscoveryCoverage::Partial, now, out);
    core.on_discovered({proposer.address(), core.self().address()}, {}, now, out);
    core.on_message(BootstrapRequest{proposer, 1}, now.monotonic, now, out);
    for (int i = 0; i < 100; ++i) core.on_message(InitJoin{world.address_of(2), {}}, now.monotonic, now, out);
    const auto is_commit = [](const Effect& effect) {
        const auto* sent = std::get_if<effect::Send>(&effect);
        return sent != nullptr && std::holds_alternative<BootstrapCommit>(sent->message);
    };
    EXPECT_EQ(std::ranges::count_if(out, is_commit), 2);
}

TEST_F(Discovered, SeedsGivenDuringOrAfterTheStartAreIgnoredWithAWarning) {
    expect = 1;
    SimNode& node = start(0);
    for (const std::size_t warnings : {1U, 2U}) {
        node.daemon().join_seed_nodes({node.address()});
        run_for(10s);
        EXPECT_EQ(node.log->count("cluster.join.seeds_ignored"), warnings);
        EXPECT_EQ(bootstraps(), 0);
    }
    source->answer = listing({0});
    EXPECT_TRUE(agree(world.all()));
    EXPECT_EQ(node.log->count("cluster.join.seeds_ignored"), 2U);
}

TEST_F(Discovered, NeedsBootstrapExpectAndExcludesSeeds) {
    DaemonConfig config;
    config.discovery = source;
    EXPECT_EQ(config.validate().error().subject, "setting discovery");
    config.cluster.bootstrap_expect = 3;
    EXPECT_TRUE(config.validate().has_value());
    config.discovery_join_interval = 0ms;
    EXPECT_EQ(config.validate().error().subject, "setting discovery-join-interval");
    config.discovery_join_interval = 1ms;
    config.cluster.seed_nodes = {world.address_of(0)};
    EXPECT_EQ(config.validate().error().advice, "use either discovery or seed-nodes");
}

} // namespace
} // namespace muster::test
