// SPDX-License-Identifier: Apache-2.0
// What the registry promises: some seconds after any fault, every node finds exactly the names of those who
// are there.
#include "registry.hpp"
#include <gtest/gtest.h>
#include <muster/sim/world.hpp>
#include <optional>

using namespace std::chrono_literals;

class RegistryOfFive : public testing::Test {
protected:
    void SetUp() override {
        world.start_all();
        ASSERT_TRUE(world.run_until_agreed(30s)) << world.disagreement();
        for (const std::size_t node : world.running()) publish(node);
        world.run_for(1s);
    }
    void publish(std::size_t node) {
        const auto actor = world[node].node->actor("/user/worker");
        for (int i = 0; i < 4; ++i) registry(node).publish(name(node, i), actor);
    }
    static std::string name(std::size_t node, int i) {
        return std::to_string(node) + "-" + std::to_string(i);
    }
    example::Registry& registry(std::size_t node) { return world[node].program<example::Registry>(); }
    /// Everybody looks for all names.
    void expect_the_names_of_the_running() {
        for (const std::size_t asker : world.running())
            for (std::size_t node = 0; node < world.size(); ++node)
                for (int i = 0; i < 4; ++i) {
                    std::optional<std::string> found;
                    registry(asker).find(name(node, i), [&](muster::result<example::Found> answer) {
                        found = answer ? answer->actor : answer.error().message();
                    });
                    ASSERT_TRUE(world.run_until([&] { return found.has_value(); }, 2s));
                    const std::string expected =
                        world[node].running() ? world[node].address.to_string() + "/user/worker" : "";
                    EXPECT_EQ(*found, expected) << asker << " looks for " << name(node, i);
                }
    }
    muster::sim::World world{
        {.seed = 5, .nodes = 5, .application = muster::sim::each_runs<example::Registry>()}};
};

TEST_F(RegistryOfFive, EveryNodeFindsEveryName) { expect_the_names_of_the_running(); }

TEST_F(RegistryOfFive, ForgetsTheDeadAndKeepsWhatTheyKeptForOthers) {
    world.crash(4);
    ASSERT_TRUE(world.run_until_agreed(60s)) << world.disagreement();
    world.run_for(2s);
    expect_the_names_of_the_running();
}

TEST_F(RegistryOfFive, IsWholeAgainWhenAMinorityWasCutOff) {
    world.partition({0, 1});
    ASSERT_TRUE(world.run_until([&] { return world.running().size() == 3; }, 60s));
    ASSERT_TRUE(world.run_until_agreed(60s)) << world.disagreement();
    world.run_for(2s);
    expect_the_names_of_the_running();
}

TEST_F(RegistryOfFive, SurvivesARollingRestart) {
    for (std::size_t node = 0; node < world.size(); ++node) {
        world.leave(node);
        ASSERT_TRUE(world.run_until([&] { return !world[node].running(); }, 60s));
        world.start(node);
        ASSERT_TRUE(world.run_until_agreed(60s)) << world.disagreement();
        publish(node);
    }
    world.run_for(2s);
    expect_the_names_of_the_running();
}
