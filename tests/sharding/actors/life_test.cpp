// SPDX-License-Identifier: Apache-2.0
/// Starts, stops and timers of entities, and the singleton.
#include "probe_nodes.hpp"

namespace muster::test {
namespace {

using Life = ProbeNodes;

TEST_F(Life, MessagesWaitForTheStartHookAndTheStopHook) {
    scripts.on_start = [](Probe& self, StartReason) -> awaitable<void> {
        co_await self.sleep(1s);
        self.state = "started ";
    };
    scripts.on_stop = [](Probe& self, StopReason) { return self.sleep(1s); };
    define("quit", [](Probe& self) { self.passivate(); });
    form(1);
    const auto first = send("a", with<AddBeside>("1"));
    send("a", with<Do>("quit"));
    const auto second = send("a", with<Add>("2"));
    EXPECT_EQ(await(first).value(), "started 1");
    EXPECT_EQ(await(second).value(), "started 2");
    EXPECT_THAT(scripts.starts["a"], ElementsAre(StartReason::New, StartReason::New));
    EXPECT_THAT(scripts.stops["a"], ElementsAre(StopReason::Idle));
}

TEST_F(Life, AStartHookThatThrowsOrHangsFailsTheWaitingAsksOfItsKeyOnly) {
    options.turn_timeout = 1s;
    scripts.on_start = [](Probe& self, StartReason) -> awaitable<void> {
        if (self.key() == "throws") throw std::runtime_error{"no such user"};
        if (self.key() == "hangs") co_await self.sleep(1h);
    };
    form(1);
    EXPECT_THAT(add("throws", "x"),
                FailsWith(Errc::closed, AllOf(HasSubstr("no such user"), HasSubstr("throws"))));
    EXPECT_THAT(add("hangs", "x"), FailsWith(Errc::timed_out, HasSubstr("did not start")));
    EXPECT_EQ(add("fine", "x").value(), "x");
    run_for(10s);
    EXPECT_EQ(types.at(1).group().status().entities, 1U);
}

/// No key but "fine" can start while `is_broken`.
class FailingStart : public ProbeNodes {
protected:
    FailingStart() {
        scripts.on_start = [this](Probe& self, StartReason) -> awaitable<void> {
            if (!is_broken || self.key() == "fine") co_return;
            co_await self.sleep(fails_after);
            throw std::runtime_error{"no rates"};
        };
    }
    void tell(std::string_view key, std::string text) {
        ASSERT_TRUE(types.at(0).tell(key, with<Add>(std::move(text))));
    }
    std::int64_t dropped() const { return total("sharding.key.dropped_message"); }

    bool is_broken = true;
    std::chrono::milliseconds fails_after = 1ms;
};

TEST_F(FailingStart, KeepsTheTellsInOrderAndIsRepeatedWithPauses) {
    form(1);
    tell("a", "1");
    EXPECT_THAT(add("a", "x"), FailsWith(Errc::closed, HasSubstr("no rates")));
    tell("a", "2");
    run_for(50s);
    tell("a", "3");
    EXPECT_LE(scripts.starts["a"].size(), 17U);
    is_broken = false;
    run_for(6s);
    EXPECT_EQ(scripts.living["a"], 1);
    EXPECT_EQ(state_of("a"), "123");
    EXPECT_EQ(dropped(), 0);
}

TEST_F(FailingStart, GivesUpAfterAMinuteAndLeavesNothingBehind) {
    form(1);
    tell("a", "1");
    run_for(59s);
    EXPECT_EQ(dropped(), 0);
    run_for(7s);
    EXPECT_EQ(dropped(), 1);
    EXPECT_EQ(types.at(1).group().status().entities, 0U);
}

TEST_F(FailingStart, CountsOnlyTheTimeForWhichTellsHaveWaited) {
    form(1);
    is_broken = false;
    ASSERT_TRUE(add("a", "0"));
    is_broken = true;
    add_host();
    ASSERT_TRUE(leave(1)); // the handed-over state keeps the key in memory
    ASSERT_FALSE(add("a", "x"));
    run_for(70s);
    tell("a", "1");
    run_for(1s);
    is_broken = false;
    EXPECT_EQ(state_of("a"), "01");
}

TEST_F(FailingStart, HoldsNoLeaveAndItsTellsMove) {
    fails_after = 1s;
    form(2);
    const std::string pausing = key_on(1);
    const std::string starting = key_on(1, 1);
    tell(pausing, "1");
    run_for(14s);
    tell(starting, "1");
    run_for(100ms);
    ASSERT_EQ(scripts.living[pausing], 0);
    ASSERT_EQ(scripts.living[starting], 1);
    ASSERT_TRUE(leave(1));
    for (const std::string& key : {pausing, starting}) tell(key, "2");
    is_broken = false;
    run_for(6s);
    for (const std::string& key : {pausing, starting}) EXPECT_EQ(state_of(key), "12");
}

TEST_F(FailingStart, IsTriedOnceMoreWhenTheLastHostLeaves) {
    add_host();
    ASSERT_TRUE(settle());
    tell("a", "1");
    run_for(10s);
    const std::size_t starts = scripts.starts["a"].size();
    EXPECT_TRUE(leave(0));
    EXPECT_EQ(scripts.starts["a"].size(), starts + 1);
    EXPECT_THAT(logged("sharding.key.dropped_message"), HasSubstr("no rates"));
}

TEST_F(FailingStart, MakesItsKeyBusyAndHoldsNoOtherKeyOfItsShard) {
    options.count = 1;
    form(1);
    std::size_t accepted = 0;
    for (; accepted < 10'000 && types.at(0).tell("a", with<Add>("")); ++accepted)
        if (accepted % 500 == 0) run_for(10ms);
    EXPECT_LT(accepted, 10'000U);
    EXPECT_EQ(add("fine", "x").value(), "x");
    is_broken = false;
    run_for(6s);
    EXPECT_EQ(add("a", "x").value(), "x");
    EXPECT_EQ(dropped(), 0);
}

TEST_F(Life, AStartHookThatPassivatesStillLetsItsMessageIn) {
    scripts.on_start = [](Probe& self, StartReason) -> awaitable<void> { co_return self.passivate(); };
    form(1);
    EXPECT_EQ(add("a", "1").value(), "1");
    EXPECT_EQ(add("a", "2").value(), "2");
}

TEST_F(Life, AnEntityWithATurnOrATimerThatKeepsItAliveIsNotIdle) {
    options.idle_timeout = 1s;
    define_nap(5s);
    define("strong", [](Probe& self) { self.start_timer("t", with<Add>("t"), 5s); });
    define("weak", [](Probe& self) {
        self.start_periodic_timer("t", with<Add>("t"), 100ms, {.keeps_alive = false});
    });
    form(1);
    for (const char* name : {"nap", "strong", "weak"}) send(name, with<Do>(name));
    send("plain", with<Add>("x"));
    run_for(990ms);
    EXPECT_THAT(scripts.stops, ElementsAre());
    run_for(300ms);
    EXPECT_THAT(scripts.stops, ElementsAre(testing::Key("plain"), testing::Key("weak")));
    run_for(4600ms);
    EXPECT_EQ(scripts.stops.size(), 2U);
    run_for(500ms);
    EXPECT_THAT(scripts.stops["nap"], ElementsAre(StopReason::Idle));
    EXPECT_THAT(scripts.stops["strong"], ElementsAre(StopReason::Idle));
    EXPECT_EQ(types.at(1).group().status().entities, 0U);
}

TEST_F(Life, APeriodicTimerKeepsItsRateAndSkipsTheTicksOfALongTurn) {
    define("tick", [](Probe& self) { self.start_periodic_timer("t", with<Add>("."), 100ms); });
    define_nap(1s);
    form(1);
    ASSERT_TRUE(run("a", "tick"));
    run_for(550ms);
    ASSERT_TRUE(run("a", "nap"));
    EXPECT_EQ(state_of("a"), ".....().");
}

TEST_F(Life, ACancelledOrReplacedTimerIsNotHandledEvenIfItWasDue) {
    scripts.by_name["change"] = [](Probe& self) -> awaitable<result<std::string>> {
        for (const char* name : {"a", "b", "c"}) self.start_timer(name, with<Add>(name), 10ms);
        co_await self.sleep(100ms);
        EXPECT_TRUE(self.cancel_timer("a"));
        EXPECT_FALSE(self.cancel_timer("a"));
        self.start_timer("b", with<Add>("B"), 10ms);
        co_return "";
    };
    define("bad", [](Probe& self) { self.start_periodic_timer("t", with<Add>(""), 0ms); });
    form(1);
    ASSERT_TRUE(run("a", "change"));
    run_for(1s);
    EXPECT_EQ(state_of("a"), "cB");
    EXPECT_THAT(run("a", "bad"), FailsWith(Errc::invalid_argument, HasSubstr("period")));
}

TEST_F(Life, TimersEndWithTheirEntity) {
    define("quit", [](Probe& self) {
        self.start_timer("t", with<Add>("t"), 0ms);
        self.passivate();
    });
    form(1);
    ASSERT_TRUE(run("a", "quit"));
    run_for(1s);
    EXPECT_EQ(scripts.starts["a"].size(), 1U);
}

TEST_F(Life, TheLastHostHandlesTheWaitingMessagesAndAwaitsTheStopHooks) {
    define_nap(1s);
    std::string last_state;
    scripts.on_stop = [&](Probe& self, StopReason) -> awaitable<void> {
        co_await self.sleep(1s);
        last_state = self.state;
    };
    add_host();
    ASSERT_TRUE(settle());
    send("a", with<Do>("nap"));
    ASSERT_TRUE(types.at(0).tell("a", with<Add>("x")));
    run_for(10ms);
    EXPECT_TRUE(leave(0));
    EXPECT_THAT(scripts.stops["a"], ElementsAre(StopReason::Shutdown));
    EXPECT_EQ(last_state, "()x");
}

TEST_F(Life, TheLastHostFailsItsLeaveIfOtherMembersWouldMissTheStates) {
    form(1);
    ASSERT_TRUE(add("a", "x"));
    EXPECT_THAT(leave(1), FailsWith(Errc::not_found, HasSubstr("states are lost")));
}

TEST_F(Life, ANewKeyBeyondTheLimitIsRefused) {
    options.entities_max = 1;
    form(1);
    ASSERT_TRUE(add("a", "x"));
    EXPECT_THAT(add("b", "x"), FailsWith(Errc::limit_reached, HasSubstr("entities_max")));
}

TEST_F(Life, ASingletonStartsWithoutAMessageMovesWithItsTimersAndRestartsAfterACrash) {
    scripts.on_start = [](Probe& self, StartReason reason) -> awaitable<void> {
        if (reason == StartReason::New) self.start_timer("t", with<Add>("t"), 20s);
        self.state += std::to_string(self.node);
        co_return;
    };
    std::map<std::size_t, SingletonActor<Probe>> singletons;
    for (std::size_t node = 0; node < 4; ++node)
        singletons.emplace(
            node, SingletonActor<Probe>::start(world[add_node()].daemon(), options, std::ref(scripts), node)
                      .value());
    const auto state = [&] {
        std::optional<result<std::string>> reply;
        singletons.at(3).async_ask(with<Add>(""), 30s, [&](result<std::string> r) { reply = std::move(r); });
        world.run_until([&] { return reply.has_value(); });
        return reply.value().value();
    };
    run_for(1s);
    EXPECT_THAT(scripts.starts[""], ElementsAre(StartReason::New));
    ASSERT_TRUE(leave(0));
    run_for(20s);
    EXPECT_EQ(state(), "01t");
    isolate(1);
    singletons.erase(1);
    world[1].kill();
    run_for(30s);
    EXPECT_THAT(scripts.starts[""], ElementsAre(StartReason::New, StartReason::Moved, StartReason::Lost));
    EXPECT_EQ(state(), "2");
}

TEST_F(Life, ATypeThatHasStoppedLeavesNoTimerInTheRuntime) {
    options.idle_timeout = 1h;
    form(2);
    ASSERT_TRUE(leave(1));
    run_for(1s);
    EXPECT_EQ(world[1].runtime->leak_counter()->balance().timers, 0U);
}

TEST_F(Life, ATurnsCancellationSettingEndsWithIt) {
    scripts.by_name["shield"] = [](Probe&) -> awaitable<result<std::string>> {
        co_await boost::asio::this_coro::reset_cancellation_state(boost::asio::disable_cancellation());
        co_return "";
    };
    define_nap(1h);
    form(1);
    ASSERT_TRUE(run("a", "shield"));
    EXPECT_THAT(run("b", "nap"), FailsWith(Errc::timed_out, testing::_));
    run_for(2s);
    EXPECT_EQ(total("sharding.turn.abandoned"), 0);
}

TEST_F(Life, AnAbandonedTurnIsCancelledAndFreesItsEntity) {
    define_nap(1h);
    form(1);
    send("a", with<Do>("nap"));
    run_for(10ms);
    ASSERT_EQ(scripts.living["a"], 1);
    types.erase(1);
    run_for(10ms);
    EXPECT_EQ(scripts.living["a"], 0);
}

} // namespace
} // namespace muster::test
