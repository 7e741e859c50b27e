// SPDX-License-Identifier: Apache-2.0
/// The defaults in code and in the simulator.
#include "../support/behind_proxy.hpp"
#include <functional>
#include <gtest/gtest.h>
#include <muster/sharding/topics.hpp>
#include <muster/sim/world/entity_kit.hpp>

namespace muster::sim::defaults_test {
namespace {

using namespace std::chrono_literals;

struct Knock {
    static constexpr auto manifest = "knock";
    using Reply = long;
};

struct Door : Actor<Door, Knock> {
    long on(Knock) { return ++state; }
    long state = 0;
};

class DownsNobody final : public DowningProvider {
public:
    std::string_view name() const noexcept override { return "downs-nobody"; }
    std::chrono::milliseconds down_removal_margin(std::chrono::milliseconds margin) const noexcept override {
        return margin;
    }
    DowningDecision decide(const MembershipState&) const override { return DowningDecision::Stay; }
};

WorldOptions three_nodes() {
    WorldOptions options{.nodes = 3};
    options.links.delay = {.min = 1ms};
    return options;
}

/// A minute if node 2 is not removed after `fault`.
Duration time_to_removal(WorldOptions options, const std::function<void(World&, std::size_t)>& fault) {
    EntityKit kit{std::move(options)};
    kit.advance(10s);
    World& world = kit.world();
    const Instant began = world.now();
    fault(world, 2);
    return world.run_until_agreed(1min) ? world.now() - began : Duration{1min};
}

TEST(DefaultsInCode, RequireARuleForTheBootstrapWithSeveralSeeds) {
    DaemonConfig config = RemoteAdapterConfig{}.daemon;
    EXPECT_TRUE(config.validate());
    config.cluster.seed_nodes = {Address::remote("muster", "c", "127.0.0.1", 1),
                                 Address::remote("muster", "c", "127.0.0.1", 2)};
    EXPECT_EQ(config.validate().error().subject, "setting bootstrap-expect");
    config.cluster.bootstrap_expect = 0;
    EXPECT_TRUE(config.validate());
}

TEST(DefaultsInCode, ServeAsksAndSubscriptionsInTimeAfterAPowerLoss) {
    EntityKit kit{three_nodes()};
    kit.start<Door>({.name = "doors"});
    const auto topics = kit.on_each_node([](Node& node) { return Topics::start(node).value(); });
    std::string key = "k";
    while (kit.host_of<Door>(key) != 2) key += 'k';
    kit.advance(10s);

    kit.world().power_off(2);
    const auto subscription = kit.on(0, topics).subscribe("news", [](const Delivery&) {}).value();
    bool is_subscribed = false;
    kit.on(0, topics).async_subscribed("news", ask_timeout,
                                       [&](const result<void>& known) { is_subscribed = known.has_value(); });
    kit.advance(1s); // an ask that was sent to the lost node is not repeated
    EXPECT_TRUE(kit.ask<Door>(key, Knock{}, {.timeout = ask_timeout - 1s}));
    kit.advance(ask_timeout);
    EXPECT_TRUE(is_subscribed);
}

TEST(DefaultsInCode, TolerateAPauseOfTwoAndAHalfSecondsButNotOfSix) {
    EntityKit kit{three_nodes()};
    for (const Duration pause : {Duration{2500ms}, Duration{6s}}) {
        kit.advance(10s);
        kit.world().pause(2, pause);
        kit.advance(20s);
        EXPECT_EQ(kit.world()[2].running(), pause < 3s);
    }
}

TEST(DefaultsInCode, KeepTheOtherTimesOfRunServiceWithoutTheFailover) {
    WorldOptions options = three_nodes();
    options.config.daemon.sbr.value().failover_after = 0ms;
    EXPECT_NEAR(time_to_removal(options, &World::power_off) / 1.0s, 21, 1.5);
    EXPECT_NEAR(time_to_removal(options, muster::test::crash_behind_proxy) / 1.0s, 5, 1.5);
    EXPECT_LT(time_to_removal(options, &World::crash), 200ms);
}

TEST(DefaultsInCode, YieldToAShortStableAfter) {
    WorldOptions options = three_nodes();
    options.config.daemon.sbr.value().stable_after = 2s;
    options.log_level = LogLevel::Info;
    EntityKit kit{options};
    EXPECT_EQ(kit.world()[0].log->count("node.failover.off"), 1U);
}

TEST(DefaultsInCode, YieldToAProviderAndToNoResolver) {
    WorldOptions options = three_nodes();
    options.config.daemon.downing_provider = std::make_shared<DownsNobody>();
    EXPECT_TRUE(options.config.daemon.validate());
    EXPECT_EQ(time_to_removal(options, &World::power_off), 1min);
    options.config.daemon.sbr.value().strategy = "keep-oldest";
    EXPECT_FALSE(options.config.daemon.validate());

    options = three_nodes();
    options.config.daemon.sbr.reset();
    EXPECT_EQ(time_to_removal(options, &World::power_off), 1min);
}

TEST(DefaultsInCode, LetATestStartItsMachinesOneByOne) {
    World world{three_nodes()};
    for (std::size_t node = 0; node < world.size(); ++node) {
        world.start(node);
        EXPECT_TRUE(world.run_until_agreed(30s)) << world.disagreement();
    }
}

TEST(DefaultsInCode, FormNoSecondClusterOfRestartedSeeds) {
    EntityKit kit{three_nodes()};
    World& world = kit.world();
    world.leave(0);
    world.leave(1);
    world.run_for(30s);
    world.partition({0, 1});
    world.start(0);
    world.start(1);
    world.run_for(40s);
    EXPECT_NE(world[0].snapshot().self_status(), MemberStatus::Up);
    world.heal();
    EXPECT_TRUE(world.run_until_agreed(60s)) << world.disagreement();
}

TEST(DefaultsInCode, FormTheClusterAgainAfterAMachineWasReplaced) {
    EntityKit kit{three_nodes()};
    World& world = kit.world();
    world.power_off(2);
    world.start(world.add_node());
    world.run_for(20s);
    for (const std::size_t node : world.running()) world.start(node);
    EXPECT_TRUE(world.run_until_agreed(60s)) << world.disagreement();
    EXPECT_EQ(world.running().size(), 3U);
}

TEST(DefaultsInCode, FormTheClusterAgainAfterAllHaveLeft) {
    EntityKit kit{three_nodes()};
    World& world = kit.world();
    for (const std::size_t node : world.running()) world.leave(node);
    world.run_for(30s);
    ASSERT_TRUE(world.running().empty());
    world.start_all();
    EXPECT_TRUE(world.run_until_agreed(60s)) << world.disagreement();
}

} // namespace
} // namespace muster::sim::defaults_test
