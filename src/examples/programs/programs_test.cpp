// SPDX-License-Identifier: Apache-2.0
// The programs beside this file as real processes: how a user tests his own.
#include <csignal>
#include <gtest/gtest.h>
#include <muster/testing/process.hpp>

using muster::testing::Process;

/// Two processes of one program; the second joins the first.
struct Pair {
    explicit Pair(const std::string& name)
        : ada_at("127.0.0.1:" + std::to_string(muster::testing::free_port())),
          bob_at("127.0.0.1:" + std::to_string(muster::testing::free_port())),
          ada(Process::start({muster::testing::beside_this_program(name), ada_at}).value()),
          bob(Process::start({muster::testing::beside_this_program(name), bob_at, ada_at}).value()) {}
    std::string ada_at, bob_at;
    Process ada, bob;
};

TEST(Chat, BothHearWhatOneSays) {
    Pair room{"chat"};
    ASSERT_TRUE(room.ada.prints("MemberUp " + room.bob_at)) << room.ada.output();
    ASSERT_TRUE(room.bob.prints("MemberUp " + room.bob_at)) << room.bob.output();
    room.bob.say("good morning");
    EXPECT_TRUE(room.ada.prints(room.bob_at + ": good morning")) << room.ada.output();
    EXPECT_TRUE(room.bob.prints(room.bob_at + ": good morning")) << room.bob.output();
}

TEST(Registry, OneFindsWhatTheOtherHasSet) {
    Pair registry{"registry"};
    for (const std::string name : {"a", "b", "c", "d"}) { // some are kept by either
        registry.bob.say("set " + name + " of " + name);
        ASSERT_TRUE(registry.bob.prints(name + ": of " + name)) << registry.bob.output();
        registry.ada.say("get " + name);
        EXPECT_TRUE(registry.ada.prints(name + ": of " + name)) << registry.ada.output();
    }
    registry.ada.say("get nothing");
    EXPECT_TRUE(registry.ada.prints("the name is not set")) << registry.ada.output();
}

TEST(Shards, MoveWithTheirCountsWhenANodeLeaves) {
    Pair shards{"shards"};
    ASSERT_TRUE(shards.bob.prints("begin")) << shards.ada.output();
    shards.ada.say("");
    ASSERT_TRUE(shards.ada.prints("counted")) << shards.ada.output();
    shards.ada.close_input();
    EXPECT_EQ(shards.ada.ends(), 0) << shards.ada.output();
    EXPECT_TRUE(shards.bob.prints("at 1")) << shards.bob.output();
}

TEST(OwnLoop, SeesWhoLeavesAndWhoIsKilled) {
    Pair loop{"own_loop"};
    ASSERT_TRUE(loop.ada.prints("MemberUp " + loop.bob_at)) << loop.ada.output();
    loop.bob.signal(SIGTERM);
    EXPECT_TRUE(loop.bob.prints("stopped: ")) << loop.bob.output();
    EXPECT_EQ(loop.bob.ends(), 0);
    ASSERT_TRUE(loop.ada.prints("MemberRemoved " + loop.bob_at)) << loop.ada.output();

    loop.bob =
        Process::start({muster::testing::beside_this_program("own_loop"), loop.bob_at, loop.ada_at}).value();
    ASSERT_TRUE(loop.ada.prints("MemberUp " + loop.bob_at)) << loop.ada.output();
    loop.bob.kill();
    EXPECT_TRUE(loop.ada.prints("UnreachableMember " + loop.bob_at)) << loop.ada.output();
}
