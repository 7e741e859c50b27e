// SPDX-License-Identifier: Apache-2.0
#include "entity_fixture.hpp"
#include "node/node_internals.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <gmock/gmock.h>

namespace muster::test {
namespace {

using testing::HasSubstr;

TEST_F(EntityNodes, StartOnTheFirstMessageOnceAndAnswerEveryNode) {
    form(3);
    EXPECT_EQ(held(), 0U);
    for (std::size_t node = 0; node < 3; ++node)
        EXPECT_EQ(ask(node, "alice", "x"), std::string(node + 1, 'x'));
    EXPECT_EQ(ask(0, "bob", "y"), "y");
    EXPECT_EQ(origins["alice"], std::vector{StateOrigin::First});
    EXPECT_EQ(held(), 2U);
    EXPECT_EQ(total("sharding.entities.held"), 2);
    EXPECT_EQ(total("sharding.entities.started"), 2);
}

TEST_F(EntityNodes, TakeAnyBytesAsKeyUpToTheLimit) {
    form(2);
    for (const std::string& key : {std::string{}, std::string{"\0\xff/", 3}, std::string(1024, 'k')})
        EXPECT_EQ(ask(0, key, "key"), key);
    EXPECT_EQ(types.at(0).tell(std::string(1025, 'k'), {}), TellResult::TooLarge);
    EXPECT_EQ(try_ask(0, std::string(1025, 'k'), "").error(), Errc::too_large);
}

TEST_F(EntityNodes, KeepStateAndOrderWhileMembersJoinAndLeave) {
    form(3);
    start_proxy(add_node());
    std::string sent;
    const auto send_for_a_while = [&] {
        for (int round = 0; round < 30; ++round, run_for(2ms)) {
            const std::string part = std::to_string(sent.size()) + ' ';
            sent += part;
            for (int key = 0; key < 40; ++key)
                ASSERT_EQ(types.at(3).tell(std::to_string(key), text(part)), TellResult::Queued);
        }
    };
    send_for_a_while();
    for (std::size_t node = 0; node < 3; ++node) {
        start(add_node());
        send_for_a_while();
        world[node].daemon().leave();
        send_for_a_while();
        ASSERT_TRUE(world.run_until([&] { return world[node].stopped.has_value(); }));
    }
    for (int key = 0; key < 40; ++key) {
        EXPECT_EQ(ask(3, std::to_string(key), ""), sent);
        EXPECT_EQ(origins[std::to_string(key)].back(), StateOrigin::HandedOver);
    }
    EXPECT_EQ(held(), 40U);
}

TEST_F(EntityNodes, PassAStateOnWithoutCreatingItsEntity) {
    form(3);
    const std::string key = key_on(0);
    ask(2, key, "x");
    leave(0);
    leave(1);
    EXPECT_EQ(living, 0);
    EXPECT_EQ(ask(2, key, ""), "x");
    EXPECT_EQ(origins[key], (std::vector{StateOrigin::First, StateOrigin::HandedOver}));
}

TEST_F(EntityNodes, LearnOfACrashAlsoAfterALaterMove) {
    form(4);
    const std::string key = key_on(3);
    ask(0, key, "x");
    const FencingToken before = last_token;
    world[3].kill();
    types.erase(3);
    ASSERT_TRUE(settle());
    const std::size_t heir = owner_of_key(key), other = (heir + 1) % 3;
    leave(heir);
    EXPECT_EQ(ask(other, key, ""), "");
    EXPECT_EQ(origins[key].back(), StateOrigin::Lost);
    EXPECT_GT(last_token.epoch, before.epoch);
}

TEST_F(EntityNodes, ArePassivatedWhenIdleUnlessTheyRefuse) {
    host.idle_timeout = 4s;
    form(2);
    for (int key = 0; key < 3000; ++key) types.at(0).tell(std::to_string(key), text("x"));
    ask(0, "stubborn", "stay");
    for (int i = 0; i < 4; ++i, run_for(990ms)) ask(0, "busy", "x");
    EXPECT_EQ(living, 3002);
    run_for(1100ms);
    EXPECT_EQ(living, 2);
    EXPECT_EQ(held(), 2U);
    EXPECT_EQ(total("sharding.entities.passivated"), 3000);
    EXPECT_EQ(ask(0, "busy", ""), "xxxx");
    EXPECT_EQ(ask(0, "7", ""), "");
}

TEST_F(EntityNodes, DropAHandedOverStateOnlyIfItsEntityAgrees) {
    host.idle_timeout = 20s;
    options.count = 1;
    form(2);
    const std::size_t first = owner_of_key("");
    ask(0, "stubborn", "stay");
    ask(0, "meek", "x");
    leave(first);
    EXPECT_EQ(held(), 2U);
    run_for(30s);
    EXPECT_EQ(held(), 1U);
    EXPECT_EQ(ask(1 - first, "stubborn", ""), "stay");
}

TEST_F(EntityNodes, PassivateThemselves) {
    form(1);
    EXPECT_EQ(ask(0, "alice", "quit"), "quit");
    EXPECT_EQ(living, 0);
    EXPECT_EQ(ask(0, "alice", "x"), "x");
}

TEST_F(EntityNodes, SendToOtherEntities) {
    form(3);
    ask(0, "alice", "greet");
    run_for(100ms);
    EXPECT_EQ(ask(0, "friend of alice", ""), "hello");
}

TEST_F(EntityNodes, SurviveTheirOwnExceptions) {
    form(1);
    ask(0, "alice", "x");
    EXPECT_THAT(try_ask(0, "alice", "throw").error().message(), HasSubstr("told to throw"));
    EXPECT_EQ(ask(0, "alice", ""), "x");
}

TEST_F(EntityNodes, KeepAStateWhileCreateFails) {
    form(2);
    const std::string key = key_on(0);
    ask(1, key, "x");
    leave(0);
    is_create_broken = true;
    EXPECT_THAT(try_ask(1, key, "").error().message(), HasSubstr("create of notes returned null"));
    EXPECT_FALSE(try_ask(1, "new", ""));
    EXPECT_EQ(held(), 1U);
    is_create_broken = false;
    EXPECT_EQ(ask(1, key, ""), "x");
}

TEST_F(EntityNodes, LoseOnlyTheStateWhoseSaveThrows) {
    options.count = 1;
    form(2);
    const std::size_t first = owner_of_key("");
    ask(0, "good", "x");
    ask(0, "bad", "unsavable");
    leave(first);
    EXPECT_EQ(ask(1 - first, "good", ""), "x");
    EXPECT_EQ(ask(1 - first, "bad", ""), "");
    EXPECT_EQ(origins["bad"].back(), StateOrigin::Lost);
    EXPECT_EQ(world[first].log->count("sharding.entity.threw"), 1U);
    EXPECT_TRUE(NodeInternals{world[first].daemon()}.has_leave_failed());
}

TEST_F(EntityNodes, RefuseNewKeysAtTheLimit) {
    host.entities_max = 2;
    form(1);
    ask(0, "a", "x");
    ask(0, "b", "x");
    EXPECT_THAT(try_ask(0, "c", "x").error().message(), HasSubstr("raise entities_max"));
    EXPECT_EQ(total("sharding.entities.refused"), 1);
    EXPECT_EQ(ask(0, "a", "quit"), "xquit");
    EXPECT_EQ(ask(0, "c", "x"), "x");
}

boost::asio::awaitable<void> entity_hook(net::Runtime& runtime, std::string& trace, char mark, bool fails) {
    static_cast<void>(co_await runtime.sleep_for(300ms));
    trace += mark;
    if (fails) throw std::runtime_error{"the store is down"};
}

class EntityHooks : public EntityNodes {
protected:
    void start_with_hooks(bool does_end_fail) {
        options.count = 1;
        for (int i = 0; i < 2; ++i) {
            net::Runtime& runtime = *world[add_node()].runtime;
            host.before_begin = [this, &runtime](std::size_t, FencingToken token) {
                hook_token = token;
                return entity_hook(runtime, trace, 'b', false);
            };
            host.before_end = [this, &runtime, does_end_fail](std::size_t) {
                return entity_hook(runtime, trace, 'e', does_end_fail);
            };
            start(i);
            ASSERT_TRUE(settle());
            run_for(2s);
        }
        trace.clear();
    }
    FencingToken hook_token;
};

TEST_F(EntityHooks, RunBeforeSaveAndBeforeTheFirstMessage) {
    start_with_hooks(false);
    const std::size_t first = owner_of_key("");
    ask(0, "alice", "x");
    world[first].daemon().leave();
    run_for(100ms);
    EXPECT_EQ(ask(1 - first, "alice", "y"), "xy");
    EXPECT_EQ(trace, "resbr"); // receive, before_end, save, before_begin, receive
    EXPECT_EQ(hook_token, last_token);
}

TEST_F(EntityHooks, LoseTheShardsStatesIfBeforeEndFails) {
    start_with_hooks(true);
    const std::size_t first = owner_of_key("");
    ask(0, "alice", "x");
    leave(first);
    EXPECT_EQ(living, 0);
    EXPECT_EQ(ask(1 - first, "alice", ""), "");
    EXPECT_EQ(origins["alice"].back(), StateOrigin::Lost);
}

TEST_F(EntityHooks, LeaveNoEntityBehindTheDestructor) {
    start_with_hooks(false);
    ask(0, "alice", "farewell");
    types.clear();
    EXPECT_EQ(living, 0);
    EXPECT_EQ(farewell, TellResult::NoRoute);
}

TEST_F(EntityNodes, RunOnTheGivenExecutor) {
    boost::asio::io_context context;
    const auto poll_until = [&](const std::function<bool()>& done) {
        return world.run_until([&] {
            context.restart();
            context.poll();
            return done();
        });
    };
    host.executor = context.get_executor();
    host.idle_timeout = 10s;
    start(add_node());
    host.executor = {};
    ASSERT_TRUE(poll_until([&] { return types.at(0).group().status().running.size() == options.count; }));
    types.at(0).tell("alice", text("x"));
    run_for(1s);
    EXPECT_EQ(living, 0);
    EXPECT_TRUE(poll_until([&] { return living == 1; }));
    EXPECT_TRUE(poll_until([&] { return living == 0; }));
    types.clear();
}

TEST_F(EntityNodes, RefuseBadSettings) {
    ClusterDaemonHandle& node = world[add_node()].daemon();
    const auto error_of = [&](EntityHost bad) {
        return Entities::start(node, options, std::move(bad)).error().message();
    };
    EXPECT_THAT(error_of({}), HasSubstr("create"));
    EXPECT_THAT(error_of({.create = host.create, .idle_timeout = 0ms}), HasSubstr("idle_timeout"));
    EXPECT_THAT(error_of({.create = host.create, .entities_max = 0}), HasSubstr("entities_max"));
    options.count = 0;
    EXPECT_THAT(error_of(host), HasSubstr("count"));
}

} // namespace
} // namespace muster::test
