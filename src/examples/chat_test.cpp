// SPDX-License-Identifier: Apache-2.0
// What the chat promises: a speaker's lines come in order, none comes twice, and none is lost between nodes
// that stay connected.
#include "chat.hpp"
#include <gtest/gtest.h>
#include <map>
#include <muster/sim/world.hpp>

using namespace std::chrono_literals;

class ChatOfFour : public testing::Test {
protected:
    void SetUp() override {
        world.start_all();
        ASSERT_TRUE(world.run_until_agreed(30s)) << world.disagreement();
    }
    example::Chat& chat(std::size_t node) { return world[node].program<example::Chat>(); }
    /// Every running node says its next number.
    void all_speak() {
        ++last;
        for (const std::size_t node : world.running()) chat(node).say(std::to_string(last));
        world.run_for(100ms);
    }
    /// The numbers that `node` has heard of `speaker`; they have to rise.
    std::vector<int> heard(std::size_t node, std::size_t speaker) {
        std::vector<int> numbers;
        for (const auto& line : chat(node).lines()) {
            if (line.speaker != world[speaker].address) continue;
            const int number = std::stoi(line.text);
            if (!numbers.empty()) EXPECT_LT(numbers.back(), number) << "twice, or out of order";
            numbers.push_back(number);
        }
        return numbers;
    }
    int last = 0;
    muster::sim::World world{{.seed = 3, .nodes = 4, .application = muster::sim::each_runs<example::Chat>()}};
};

TEST_F(ChatOfFour, EverybodyHearsEverythingInOrder) {
    for (int i = 0; i < 20; ++i) all_speak();
    for (std::size_t node = 0; node < 4; ++node)
        for (std::size_t speaker = 0; speaker < 4; ++speaker) EXPECT_EQ(heard(node, speaker).size(), 20U);
}

TEST_F(ChatOfFour, WhoStaysConnectedMissesNothingWhileOthersAreCutOffOrDie) {
    world.partition({3});
    for (int i = 0; i < 20; ++i) all_speak();
    world.crash(2);
    for (int i = 0; i < 20; ++i) all_speak();
    EXPECT_EQ(heard(0, 1).size(), 40U);
    EXPECT_EQ(heard(1, 0).size(), 40U);
    EXPECT_LE(heard(0, 2).size(), 20U);
}

TEST_F(ChatOfFour, ARollingRestartLosesNoLineOfWhoStays) {
    for (const std::size_t node : {1U, 2U, 3U}) {
        world.leave(node);
        ASSERT_TRUE(world.run_until([&] { return !world[node].running(); }, 60s));
        all_speak();
        world.start(node);
        ASSERT_TRUE(world.run_until_agreed(60s)) << world.disagreement();
        all_speak();
        EXPECT_EQ(heard(node, 0), (std::vector{last})) << "who comes hears what is said from then on";
    }
    EXPECT_EQ(heard(0, 0).size(), 6U);
}
