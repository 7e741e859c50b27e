// SPDX-License-Identifier: Apache-2.0
/// What a DaemonConfig says about the start and the end of a node: its version, and the phases of its
/// shutdown.
#include "world.hpp"

#include <gmock/gmock.h>

namespace muster::test {
namespace {

using testing::HasSubstr;

std::string refused(const std::function<void(DaemonConfig&)>& change) {
    DaemonConfig config;
    change(config);
    const auto ok = config.validate();
    return ok ? "" : ok.error().message();
}

TEST(StartNode, GivesItsOwnPortToASeedWithoutOne) {
    sim::Network network{sim::NetworkOptions{}};
    const auto of_seed = network.make_runtime(network.add_host("seed"));
    const auto runtime = network.make_runtime(network.add_host("joiner"));
    const auto seed = start_node(*of_seed, "test", "10.0.0.1:7000").value();
    EXPECT_FALSE(start_node(*runtime, "test", "10.0.0.2:0", {"10.0.0.1"}));
    const auto node = start_node(*runtime, "test", "10.0.0.2:7000", {"10.0.0.1"}).value();
    network.run_for(5s);
    EXPECT_EQ(node.snapshot().members().size(), 2U);
}

// --- the application's version (protocol.md §1.7)

TEST(AppVersionLater, NobodyJoinsWithOrThroughANodeBeforeItHasItsVersion) {
    World world;
    world.add_host();
    world.add_host();
    auto config = world.config(0);
    config.daemon.expect_app_version = true;
    auto& first = world.start(0, std::move(config));
    auto& second = world.start(1);
    world.network.run_for(20s);
    EXPECT_FALSE(first.snapshot().joined);
    EXPECT_FALSE(second.snapshot().joined);
    ASSERT_TRUE(first.daemon().app_version(AppVersion::parse("2.1").value()));
    ASSERT_TRUE(first.daemon().app_version(AppVersion::parse("3.0").value())) << "the first one counts";
    ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
    const Member* seen = second.snapshot().state->latest().find(first.unique_address());
    ASSERT_NE(seen, nullptr);
    EXPECT_EQ(seen->app_version(), AppVersion::parse("2.1").value());
}

TEST(AppVersionLater, AJoinAskedForMeanwhileComesThen) {
    World world;
    world.start_all(1);
    ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
    world.add_host();
    auto config = world.config(1);
    config.daemon.cluster.seed_nodes.clear();
    config.daemon.expect_app_version = true;
    auto& late = world.start(1, std::move(config));
    late.daemon().join(world[0].address());
    world.network.run_for(5s);
    EXPECT_FALSE(late.snapshot().joined);
    ASSERT_TRUE(late.daemon().app_version(AppVersion::parse("1.5").value()));
    EXPECT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
}

TEST(AppVersionLater, IsRefusedWhereItCannotCount) {
    World world;
    world.add_host();
    world.add_host();
    auto& fixed = world.start(0);
    const auto unexpected = fixed.daemon().app_version(AppVersion::parse("2.0").value());
    ASSERT_FALSE(unexpected);
    EXPECT_THAT(unexpected.error().message(), HasSubstr("expect_app_version"));
    auto config = world.config(1);
    config.daemon.expect_app_version = true;
    auto& waiting = world.start(1, std::move(config));
    EXPECT_FALSE(waiting.daemon().app_version(AppVersion::parse("1.0-a\nb").value()));
    EXPECT_FALSE(waiting.daemon().app_version(AppVersion::parse("1.0-" + std::string(255, 'x')).value()));
    EXPECT_THAT(refused([](auto& c) {
                    c.expect_app_version = true;
                    c.cluster.app_version = AppVersion::parse("1.2").value();
                }),
                HasSubstr("app-version"));
}

// --- phases of coordinated shutdown (protocol.md §17)

/// A node with a stuck task in its first phases.
struct Stuck {
    explicit Stuck(const std::function<void(DaemonConfig&)>& change) {
        world.add_host();
        world.add_host();
        world.start(0);
        auto config = world.config(1);
        change(config.daemon);
        world.start(1, std::move(config));
        EXPECT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
        world[1].daemon().add_shutdown_task(ShutdownPhase::ServiceStop, "stuck",
                                            [this](UniqueFunction<void()> done) {
                                                began = world.network.now();
                                                never = std::move(done);
                                            });
        world[1].daemon().add_shutdown_task(ShutdownPhase::BeforeClusterShutdown, "next",
                                            [this](UniqueFunction<void()> done) {
                                                next = world.network.now();
                                                done();
                                            });
        gone = world[1].unique_address();
        world[1].daemon().shutdown();
        EXPECT_TRUE(world.run_until([&] { return world[1].stopped.has_value(); }));
    }
    World world;
    UniqueAddress gone;
    std::optional<Instant> began, next;
    UniqueFunction<void()> never;
};

TEST(ShutdownPhases, APhaseIsCutOffAfterItsConfiguredTime) {
    const Stuck node([](auto& c) { c.shutdown_phase(ShutdownPhase::ServiceStop).timeout = 700ms; });
    ASSERT_TRUE(node.began && node.next);
    EXPECT_EQ(*node.next - *node.began, 700ms);
}

TEST(ShutdownPhases, APhaseThatIsOffRunsNoneOfItsTasks) {
    const Stuck node([](auto& c) { c.shutdown_phase(ShutdownPhase::ServiceStop).enabled = false; });
    EXPECT_FALSE(node.began);
    EXPECT_TRUE(node.next);
}

TEST(ShutdownPhases, AFailureWithoutRecoverEndsTheNodeAtOnceWithoutLeaving) {
    Stuck node([](auto& c) { c.shutdown_phase(ShutdownPhase::ServiceStop).recover = false; });
    EXPECT_TRUE(node.began);
    EXPECT_FALSE(node.next);
    EXPECT_EQ(node.world[1].log->count("node.shutdown.cut_short"), 1U);
    EXPECT_FALSE(node.world[0].saw<MemberLeft>(node.gone));
    // The transport is closed nevertheless, so another process can take the address.
    sim::Network& network = node.world.network;
    const sim::HostId host = node.world[1].host;
    const auto other = network.make_runtime(host);
    EXPECT_TRUE(other->listen(network.address(host, World::port), net::ListenOptions{}).has_value());
    EXPECT_EQ(node.world[1].runtime->leak_counter()->balance().streams, 0U);
    node.world[1].kill();
    node.world.start(1);
    const std::vector<SimNode*> now{&node.world[0], &node.world[2]};
    EXPECT_TRUE(node.world.run_until([&] { return node.world.agree(now); }, 120s));
}

TEST(ShutdownPhases, ASettingThatCannotWorkIsRefusedByName) {
    const auto refusal = [](ShutdownPhase phase, const std::function<void(ShutdownPhaseSettings&)>& change) {
        return refused([&](DaemonConfig& c) { change(c.shutdown_phase(phase)); });
    };
    EXPECT_THAT(refusal(ShutdownPhase::ServiceStop, [](auto& p) { p.timeout = 0ms; }),
                HasSubstr("coordinated-shutdown.phases.service-stop.timeout"));
    EXPECT_THAT(refusal(ShutdownPhase::ServiceStop, [](auto& p) { p.timeout = 8761h; }),
                HasSubstr("service-stop.timeout"));
    EXPECT_THAT(refusal(ShutdownPhase::ClusterLeave, [](auto& p) { p.enabled = false; }),
                HasSubstr("cluster-leave.enabled"));
    EXPECT_THAT(refusal(ShutdownPhase::ActorSystemTerminate, [](auto& p) { p.enabled = false; }),
                HasSubstr("actor-system-terminate.enabled"));
    EXPECT_THAT(refusal(ShutdownPhase::ClusterLeave, [](auto& p) { p.timeout = 1min; }),
                HasSubstr("leave-timeout"));
    EXPECT_EQ(refusal(ShutdownPhase::ClusterExiting, [](auto& p) { p.timeout = 1min; }), "");
    EXPECT_THAT(refusal(ShutdownPhase::ActorSystemTerminate, [](auto& p) { p.timeout = 1s; }),
                HasSubstr("transport-shutdown-timeout"));
    EXPECT_EQ(refusal(ShutdownPhase::ServiceStop, [](auto& p) { p.timeout = 30s; }), "");
}

TEST(ShutdownPhases, AHandOverHasTheTimeoutOfClusterExitingBeyondThatOfTheLeave) {
    World world;
    world.add_host();
    auto config = world.config(0);
    const auto before = config.daemon.shutdown_time_max();
    config.daemon.shutdown_phase(ShutdownPhase::ClusterExiting).timeout = 40s;
    EXPECT_EQ(config.daemon.shutdown_time_max(), before + 30s);
    auto& node = world.start(0, config);
    ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
    UniqueFunction<void()> never;
    node.daemon().add_shutdown_task(ShutdownPhase::ClusterExiting, "stuck",
                                    [&](UniqueFunction<void()> done) { never = std::move(done); });
    node.daemon().shutdown();
    world.network.run_for(config.daemon.leave_timeout_min() + 39s);
    EXPECT_EQ(node.log->count("node.shutdown.phase_timeout"), 0U);
    world.network.run_for(4s);
    EXPECT_EQ(node.log->count("node.shutdown.phase_timeout"), 1U);
}

TEST(ShutdownPhases, TheLongestShutdownFollowsThem) {
    DaemonConfig config;
    config.sbr.emplace();
    const auto before = config.shutdown_time_max();
    EXPECT_EQ(before, 120s);
    config.shutdown_phase(ShutdownPhase::ClusterExitingDone).timeout += 4s;
    config.shutdown_phase(ShutdownPhase::ClusterShardingShutdownRegion).timeout += 30s;
    config.shutdown_phase(ShutdownPhase::ServiceStop).timeout += 1s;
    config.shutdown_phase(ShutdownPhase::ServiceUnbind).enabled = false;
    EXPECT_EQ(config.shutdown_time_max(), before + 4s + 30s + 1s - 5s);
}

} // namespace
} // namespace muster::test
