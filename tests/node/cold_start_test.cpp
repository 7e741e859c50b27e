// SPDX-License-Identifier: Apache-2.0
// How whole nodes form a cluster again, by themselves or for an operator (protocol.md §5.3, §5.12, §5.13).
#include "bootstrap_support.hpp"

#include "node/node_internals.hpp"
#include <muster/node/discovery.hpp>
#include <optional>

namespace muster::test {
namespace {

struct ListOfPods final : Discovery {
    std::string name() const override { return "pods"; }
    net::Task<Nodes> lookup(net::Runtime&, Address, Instant) override { co_return answer; }
    DiscoveryCoverage node_coverage() const noexcept override { return coverage; }
    std::string advice_on_awaited_nodes(const std::vector<BootstrapHold>&) const override { return advice; }

    std::string advice;
    Nodes answer = std::vector<DiscoveredNode>{};
    DiscoveryCoverage coverage = DiscoveryCoverage::CompleteAndCurrent;
};

struct ColdStart : Bootstrap {
    void use_pods(RemoteAdapterConfig& config) const {
        config.daemon.cluster.seed_nodes.clear();
        config.daemon.cluster.bootstrap_expect_all = true;
        config.daemon.discovery = pods;
    }
    SimNode& start_pod(std::size_t host, const std::function<void(RemoteAdapterConfig&)>& change = {}) {
        return start(host, [&](RemoteAdapterConfig& config) {
            use_pods(config);
            if (change) change(config);
        });
    }
    void list(const std::vector<std::size_t>& hosts) {
        std::vector<DiscoveredNode> nodes;
        nodes.reserve(hosts.size());
        for (const std::size_t host : hosts) nodes.push_back({*world.address_of(host).host, World::port});
        pods->answer = nodes;
    }
    result<ForcedBootstrap> force(SimNode& node, std::vector<Address> confirmed_off) {
        std::optional<result<ForcedBootstrap>> outcome;
        node.daemon().force_bootstrap(std::move(confirmed_off),
                                      [&](result<ForcedBootstrap> one) { outcome.emplace(std::move(one)); });
        EXPECT_TRUE(world.run_until([&] { return outcome.has_value(); }, 11s));
        return outcome.value_or(Error{Errc::io, "no outcome", {}, {}});
    }

    const std::shared_ptr<ListOfPods> pods = std::make_shared<ListOfPods>();
};

TEST_F(ColdStart, PodsWaitForEveryListedOneAndSayWhich) {
    list({0, 1, 2, 3});
    const std::vector<SimNode*> nodes{&start_pod(0), &start_pod(1), &start_pod(2)};
    run_for(30s);
    for (SimNode* node : nodes) {
        const JoinWait wait = node->daemon().join_wait().value();
        EXPECT_EQ(wait.cause, JoinWaitCause::Nodes);
        ASSERT_EQ(wait.nodes.size(), 1U);
        EXPECT_EQ(wait.nodes[0].node, world.address_of(3));
        EXPECT_TRUE(wait.nodes[0].is_silent && wait.can_force_bootstrap);
    }
    list({0, 1, 2});
    EXPECT_TRUE(agree(nodes, 2s));
    EXPECT_FALSE(nodes[0]->daemon().join_wait());
}

TEST_F(ColdStart, TheAdviceOfTheSourceReplacesTheGeneralOne) {
    list({0, 1});
    SimNode& node = start_pod(0);
    run_for(5s);
    EXPECT_TRUE(node.daemon().join_wait().value().advice.starts_with("repair the network"));
    EXPECT_TRUE(node.daemon().join_wait().value().advice.ends_with("with kubectl delete pod NAME"));
    pods->advice = "delete it";
    run_for(2s);
    EXPECT_EQ(node.daemon().join_wait().value().advice, "delete it");
}

TEST_F(ColdStart, APodThatHasNeverStartedHoldsNothingBackAndDoesNotJoin) {
    list({0, 1});
    pods->answer->front().has_never_started = true;
    SimNode& member = start_pod(1);
    ASSERT_TRUE(agree({&member}, 2s));
    SimNode& late = start_pod(0);
    run_for(10s);
    EXPECT_EQ(late.daemon().join_wait().value().cause, JoinWaitCause::NotListed);
    list({0, 1});
    EXPECT_TRUE(agree({&member, &late}, 2s));
}

TEST_F(ColdStart, WithoutAllAPodThatHasNeverStartedIsListed) {
    list({0, 1});
    pods->answer->front().has_never_started = true;
    const auto expect_two = [](RemoteAdapterConfig& config) {
        config.daemon.cluster.bootstrap_expect_all = false;
        config.daemon.cluster.bootstrap_expect = 2;
    };
    EXPECT_TRUE(agree({&start_pod(0, expect_two), &start_pod(1, expect_two)}, 5s));
}

TEST_F(ColdStart, AnOutageDuringAJoinStopsTheJoinerTooSoThatAllReturn) {
    list({0, 1, 2});
    std::vector<SimNode*> nodes{&start_pod(0), &start_pod(1), &start_pod(2)};
    ASSERT_TRUE(agree(nodes));
    list({0, 1, 2, 3});
    SimNode& joiner = *nodes.emplace_back(&start_pod(3));
    ASSERT_TRUE(world.run_until([&] { return joiner.snapshot().joined; }));
    for (const std::size_t host : {0, 1, 2}) cut({host});
    run_for(1s);
    ASSERT_EQ(joiner.snapshot().self_status(), MemberStatus::Joining);

    for (std::size_t host = 0; host < nodes.size(); ++host) {
        ASSERT_TRUE(world.run_until([&] { return nodes[host]->stopped.has_value(); }, 30s)) << host;
        const auto former = NodeInternals{*nodes[host]->node}.former_cluster();
        nodes[host]->kill();
        nodes[host] =
            &start_pod(host, [&](RemoteAdapterConfig& config) { config.daemon.former_cluster = former; });
    }
    world.heal();
    EXPECT_TRUE(agree(nodes, 30s));
}

TEST_F(ColdStart, ABootstrapDoesNotWaitForTheLookupInterval) {
    list({0, 1});
    const auto rarely = [](RemoteAdapterConfig& config) { config.daemon.discovery_join_interval = 10s; };
    EXPECT_TRUE(agree({&start_pod(0, rarely), &start_pod(1, rarely)}, 2s));
}

TEST_F(ColdStart, ANonVotingPodSharesTheSettingAndHoldsNothingBack) {
    list({0, 1, 2});
    SimNode& gateway =
        start_pod(0, [](RemoteAdapterConfig& config) { config.daemon.cluster.voting = false; });
    EXPECT_TRUE(agree({&gateway, &start_pod(1), &start_pod(2)}, 3s));
}

TEST_F(ColdStart, PodsMayBeListedUnderNames) {
    pods->answer = std::vector<DiscoveredNode>{{*named("one", {0}).host, World::port},
                                               {*named("two", {1}).host, World::port}};
    EXPECT_TRUE(agree({&start_pod(0), &start_pod(1)}, 3s));
}

TEST_F(ColdStart, AJoinCommandWaitsUntilThePodIsListed) {
    list({0});
    SimNode& member = start_pod(0);
    ASSERT_TRUE(agree({&member}));
    SimNode& late = start_pod(1);
    late.daemon().join(member.address());
    run_for(10s);
    EXPECT_EQ(late.daemon().join_wait().value().cause, JoinWaitCause::NotListed);
    list({0, 1});
    EXPECT_TRUE(agree({&member, &late}, 2s));
}

TEST_F(ColdStart, AllNeedsASourceThatIsComplete) {
    RemoteAdapterConfig config = world.config(0);
    use_pods(config);
    EXPECT_TRUE(config.daemon.validate());
    pods->coverage = DiscoveryCoverage::Partial;
    EXPECT_NE(config.daemon.validate().error().advice.find("pods may omit some"), std::string::npos);
    config.daemon.discovery = nullptr;
    EXPECT_NE(config.daemon.validate().error().advice.find("needs discovery"), std::string::npos);
}

TEST_F(ColdStart, AnOperatorFormsAClusterWithoutTheMachineThatStaysOff) {
    expect = 3;
    seeds = {world.address_of(0), world.address_of(1), world.address_of(2)};
    std::vector<SimNode*> nodes{&start(1), &start(2)};
    run_for(10s);
    const ForcedBootstrap asked = force(*nodes[1], {}).value();
    EXPECT_FALSE(asked.is_formed);
    ASSERT_EQ(asked.silent.size(), 1U);

    EXPECT_TRUE(force(*nodes[1], {asked.silent[0].node}).value().is_formed);
    EXPECT_TRUE(agree(nodes, 2s));
    nodes.push_back(&start(0));
    EXPECT_TRUE(agree(nodes, 2s));
}

TEST_F(ColdStart, AForcedBootstrapSaysWhyItIsRefused) {
    list({0, 1, 2});
    SimNode& node = start_pod(0);
    SimNode& gateway =
        start_pod(1, [](RemoteAdapterConfig& config) { config.daemon.cluster.voting = false; });
    SimNode& unlisted = start_pod(3);
    run_for(1s);
    EXPECT_EQ(force(gateway, {}).error(), Errc::invalid_argument);
    EXPECT_EQ(force(unlisted, {}).error(), Errc::invalid_argument);
    EXPECT_EQ(force(node, {node.address()}).error(), Errc::invalid_argument);
    EXPECT_EQ(force(node, {Address::local("akka", "test")}).error(), Errc::invalid_argument);

    pods->answer = Error{Errc::refused, "API server", {}, {}};
    EXPECT_EQ(force(node, {world.address_of(2)}).error(), Errc::unreachable);
    run_for(1s);
    EXPECT_EQ(node.daemon().join_wait().value().cause, JoinWaitCause::DiscoveryFailed);
    EXPECT_EQ(metric(node, "cluster.join.self"), 0);
}

TEST_F(ColdStart, AForcedBootstrapEndsWithItsNode) {
    expect = 2;
    SimNode& node = start(1);
    run_for(1s);
    std::optional<result<ForcedBootstrap>> outcome;
    node.daemon().force_bootstrap({world.address_of(0)},
                                  [&](result<ForcedBootstrap> one) { outcome.emplace(std::move(one)); });
    run_for(1s);
    node.daemon().shutdown();
    ASSERT_TRUE(world.run_until([&] { return outcome.has_value(); }, 10s));
    EXPECT_EQ(outcome->error(), Errc::closed);
    EXPECT_FALSE(node.daemon().join_wait());
}

TEST_F(ColdStart, SeedsThatListEachOtherUnderNamesFormOneCluster) {
    expect = 3;
    const std::vector<Address> names{named("n0", {0}), named("n1", {1}), named("n2", {2})};
    for (std::size_t host = 0; host < names.size(); ++host) {
        seeds = names;
        std::erase(seeds, names[host]);
        start(host,
              [&](RemoteAdapterConfig& config) { config.transport.advertised_host = *names[host].host; });
    }
    EXPECT_TRUE(agree(world.all(), 4s));
}

} // namespace
} // namespace muster::test
