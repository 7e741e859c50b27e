// SPDX-License-Identifier: Apache-2.0
/// What a program that was ported from atomr-cluster passes to a daemon: strategy objects, and its mistakes.
#include "node/common/dependent_settings.hpp"
#include "node/common/downing.hpp"
#include "node/node_internals.hpp"
#include "world.hpp"
#include <gmock/gmock.h>
#include <muster/atomr_cluster.hpp>
#include <muster/node/ownership_lease.hpp>

namespace muster::test {
namespace {

struct RenamedMajority final : KeepMajorityStrategy {
    std::string_view name() const noexcept override { return "renamed"; }
};

TEST(StrategyObjects, EachBuiltInOneBecomesTheSettingsThatDescribeIt) {
    const RoleWeights weights{{{"db", 3}}, 2};
    const std::vector<std::shared_ptr<const DowningStrategy>> objects{
        std::make_shared<KeepMajorityStrategy>("db", weights),
        std::make_shared<StaticQuorumStrategy>(4, "db", weights),
        std::make_shared<KeepOldestStrategy>(false, "db"),
        std::make_shared<KeepReferee>(Address::remote("akka", "test", "referee", 1), 3),
        std::make_shared<DownAllStrategy>(),
        std::make_shared<LeaseMajorityStrategy>(7s, "db"),
        std::make_shared<RoleWeightedQuorum>(weights, 5)};
    ASSERT_EQ(objects.size(), sbr_strategy_names().size());
    for (const auto& object : objects)
        for (const bool is_in_resolver : {false, true}) {
            DaemonConfig config;
            if (is_in_resolver)
                config.downing_provider = std::make_shared<SplitBrainResolver>(object, SbrSettings{});
            else
                config.downing_strategy = object;
            ASSERT_TRUE(resolve_dependent_settings(config));
            ASSERT_TRUE(config.sbr && !config.downing_strategy && !config.downing_provider);
            config.sbr->lease_implementation = "memory";
            EXPECT_EQ(config.sbr->make_strategy().value()->describe(), object->describe());
        }
}

TEST(StrategyObjects, ASubclassStaysACustomStrategyAlsoInAResolver) {
    const auto custom = std::make_shared<RenamedMajority>();
    DaemonConfig config;
    config.downing_provider = std::make_shared<SplitBrainResolver>(custom, SbrSettings{});
    EXPECT_TRUE(config.validate());
    ASSERT_TRUE(resolve_dependent_settings(config));
    EXPECT_EQ(config.downing_strategy, custom);
    EXPECT_FALSE(keeps_electorate(config));
}

TEST(StrategyObjects, SettingsThatContradictOneAreRefusedByName) {
    DaemonConfig config;
    config.downing_strategy = std::make_shared<KeepOldestStrategy>();
    config.sbr.emplace().strategy = "keep-oldest";
    EXPECT_TRUE(config.validate());
    config.sbr->role = "db";
    EXPECT_EQ(config.validate().error().subject, "setting split-brain-resolver.role");
    config.sbr.emplace().strategy = "down-all";
    EXPECT_EQ(config.validate().error().subject, "setting split-brain-resolver.active-strategy");

    config.downing_strategy = nullptr;
    config.downing_provider = std::make_shared<SplitBrainResolver>(SplitBrainResolver::make({}).value());
    EXPECT_THAT(config.validate().error().advice, testing::HasSubstr("leave out DaemonConfig::sbr"));
    config.sbr.emplace();
    EXPECT_TRUE(config.validate());
}

TEST(StrategyObjects, GetTheAutomaticTimesAndTheLeaveTimeoutOfTheirSettings) {
    DaemonConfig config = RemoteAdapterConfig{}.daemon;
    DaemonConfig bare;
    bare.downing_strategy = config.downing_strategy = std::make_shared<KeepMajorityStrategy>();
    config.restarts_when_downed = true;
    ASSERT_TRUE(resolve_dependent_settings(config));
    EXPECT_EQ(config.sbr->failover_after, 3s);
    EXPECT_EQ(bare.leave_timeout_min(), config.leave_timeout_min());
}

TEST(StrategyObjects, FormOneClusterWithSettingsAndKeepTheElectorateAndItsLeases) {
    World world;
    for (std::size_t i = 0; i < 3; ++i) world.add_host();
    world.start(0);
    auto with_strategy = world.config(1);
    with_strategy.daemon.downing_strategy = std::make_shared<KeepMajorityStrategy>();
    world.start(1, with_strategy);
    auto with_resolver = world.config(2);
    with_resolver.daemon.downing_provider =
        std::make_shared<SplitBrainResolver>(SplitBrainResolver::make(*with_resolver.daemon.sbr).value());
    with_resolver.daemon.sbr.reset();
    world.start(2, with_resolver);
    ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
    for (SimNode* const node : world.all())
        EXPECT_TRUE(keeps_electorate(NodeInternals{node->daemon()}.config()));

    const OwnershipLease lease{world[1].daemon()};
    world.cut({world.hosts[0]}, {world.hosts[1], world.hosts[2]});
    EXPECT_TRUE(world.run_until([&] {
        return world[0].stopped && world.agree({&world[1], &world[2]}) && lease.is_valid();
    }));
}

class PortedProgram : public testing::Test {
protected:
    PortedProgram() {
        net::RuntimeOptions options;
        options.log_sink = log;
        runtime = network.make_runtime(network.add_host("host"), options);
    }
    static Address at(std::uint16_t port) { return Address::remote("akka", "test", "node", port); }
    std::shared_ptr<InProcessClusterTransport> transport_at(const Address& address) {
        return InProcessClusterTransport::create(registry, *runtime, {address, Uid{1}}).value();
    }

    std::shared_ptr<MemoryLogSink> log = std::make_shared<MemoryLogSink>();
    std::shared_ptr<InProcessRegistry> registry = InProcessRegistry::create();
    sim::Network network;
    std::unique_ptr<sim::Runtime> runtime;
};

TEST_F(PortedProgram, GetsAnErrorForANullTransportOrAnAddressWithoutAHost) {
    EXPECT_EQ(spawn_daemon(*runtime, nullptr, {}).error().subject, "transport");
    EXPECT_EQ(spawn_daemon_with_sbr(*runtime, nullptr, {}, {}).error().subject, "transport");
    EXPECT_EQ(InProcessClusterTransport::create(nullptr, *runtime, {at(1), Uid{1}}).error().subject,
              "registry");
    EXPECT_THAT(spawn_daemon(*runtime, transport_at(Address::local("akka", "test")), {}).error().advice,
                testing::HasSubstr("use Address::remote"));
}

TEST_F(PortedProgram, GetsAnErrorForAnAddressThatPeersCouldNotRead) {
    for (const Address& self : {Address{"akka", "test", "node", std::nullopt}, Address::local("akka", "a b")})
        EXPECT_EQ(InProcessClusterTransport::create(registry, *runtime, {self, Uid{1}}).error(),
                  Errc::invalid_argument);
}

TEST_F(PortedProgram, GetsAnErrorForARefereeObjectOfAnotherCluster) {
    DaemonConfig config;
    config.downing_strategy = std::make_shared<KeepReferee>(Address::remote("akka", "other", "node", 1));
    EXPECT_THAT(spawn_daemon(*runtime, transport_at(at(1)), config).error().advice,
                testing::HasSubstr("an address of this cluster"));
}

TEST_F(PortedProgram, IsWarnedIfAMemberJoinsANodeOutsideItsCluster) {
    auto first = spawn_daemon(*runtime, transport_at(at(1)), {}).value();
    auto second = spawn_daemon(*runtime, transport_at(at(2)), {}).value();
    const auto warnings = [&] {
        network.run_for(30s);
        return log->count("cluster.join.separate_cluster");
    };
    first.join(at(1));
    second.join(at(1));
    EXPECT_EQ(warnings(), 0U);
    first.join(at(1));
    first.join(at(2));
    first.join_seed_nodes({at(3), at(2)});
    EXPECT_EQ(warnings(), 0U);
    first.join(at(3));
    EXPECT_EQ(warnings(), 1U);
    first.join_seed_nodes({at(1), at(4)});
    EXPECT_EQ(warnings(), 2U);
}

TEST_F(PortedProgram, ExchangesGossipAndTellsWithoutADaemon) {
    const auto a = transport_at(Address::local("akka", "a"));
    const auto b = transport_at(Address::local("akka", "b"));
    const auto sink = std::make_shared<RecordingSink>();
    std::vector<GossipPdu> inbox;
    const Address to = b->self().address();
    a->send_pdu(to, GossipStatus{a->self(), b->self(), {}, {}, {}});
    EXPECT_FALSE(b->start_with_inbox({}, sink));
    ASSERT_TRUE(b->start_with_inbox([&](GossipPdu pdu) { inbox.push_back(std::move(pdu)); }, sink));
    a->send_pdu(to, GossipEnvelope{a->self(), b->self(), std::make_shared<const Gossip>()});
    a->send(to, InitJoinNack{a->self().address()});
    EXPECT_EQ(a->send_remote(to, {.target_path = "/user/a"}), TellResult::Queued);
    network.run_for(1s);

    ASSERT_EQ(inbox.size(), 2U);
    EXPECT_TRUE(std::holds_alternative<GossipStatus>(inbox[0]) &&
                std::holds_alternative<GossipEnvelope>(inbox[1]));
    EXPECT_EQ(sink->count(), 1U);
    EXPECT_EQ(runtime->metrics().value("transport.messages.dropped.no_daemon"), 1);
}

TEST_F(PortedProgram, IsToldThatADaemonStartsItsOwnTransport) {
    const auto shared = transport_at(at(1));
    const auto daemon = spawn_daemon(*runtime, shared, {}).value();
    EXPECT_TRUE(shared->start_with_inbox(daemon.gossip_inbox(), nullptr));
    network.run_for(1s);
    EXPECT_EQ(log->count("transport.inbox.replaced"), 1U);
    EXPECT_FALSE(shared->start_with_inbox(daemon.gossip_inbox(), nullptr));
}

} // namespace
} // namespace muster::test
