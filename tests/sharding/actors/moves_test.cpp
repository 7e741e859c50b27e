// SPDX-License-Identifier: Apache-2.0
/// Shards that move while their keys are in a turn, and hosts that crash meanwhile.
#include "entities/runtime/turns/call_chain.hpp"
#include "probe_nodes.hpp"

namespace muster::test {
namespace {

class Moves : public ProbeNodes {
protected:
    /// Starts the leave, and waits until the key's shard runs elsewhere.
    std::size_t move_away(const std::string& key) {
        const std::size_t from = owner_of(key).value();
        run_for(10ms);
        world[from].daemon().leave();
        EXPECT_TRUE(world.run_until([&] { return owner_of(key).value_or(from) != from; }, 1s));
        return owner_of(key).value();
    }
};

TEST_F(Moves, TheStateAndTheTimersFollowWithoutAMessage) {
    define("tick", [](Probe& self) { self.start_periodic_timer("t", with<Add>("."), 1s); });
    form(2);
    const std::string ticking = key_on(1);
    const std::string quiet = key_on(1, 1);
    ASSERT_TRUE(add(quiet, std::string{"\xff\0", 2}));
    ASSERT_TRUE(run(ticking, "tick"));
    const Instant start = world.network.now();
    ASSERT_TRUE(leave(1));
    world.network.run_until([] { return false; }, start + 10500ms);
    EXPECT_THAT(scripts.starts[ticking], ElementsAre(StartReason::New, StartReason::Moved));
    EXPECT_THAT(scripts.starts[quiet], ElementsAre(StartReason::New));
    EXPECT_THAT(scripts.stops[quiet], ElementsAre(StopReason::Moved));
    EXPECT_EQ(state_of(ticking), "..........");
    EXPECT_EQ(state_of(quiet), (std::string{"\xff\0", 2}));
    EXPECT_EQ(total("sharding.keys.lent"), 0);
}

TEST_F(Moves, TheShardMovesAtOnceAndAKeyFollowsWithItsMessagesWhenItsTurnEnds) {
    options.count = 1;
    define_nap(5s);
    form(2);
    const auto nap = send("a", with<Do>("nap"));
    const auto before = send("a", with<Add>("1"));
    const std::size_t from = owner_of("a").value();
    move_away("a");
    const auto after = send("a", with<Add>("2"));
    EXPECT_EQ(add("b", "x").value(), "x");
    EXPECT_EQ(await(send("a", with<AddBeside>("i"))).value(), "(i");
    EXPECT_FALSE(world[from].stopped);
    EXPECT_EQ(await(nap).value(), "(i)");
    EXPECT_EQ(await(before).value(), "(i)1");
    EXPECT_EQ(await(after).value(), "(i)12");
    EXPECT_THAT(scripts.starts["a"], ElementsAre(StartReason::New, StartReason::Moved));
    EXPECT_TRUE(world.run_until([&] { return world[from].stopped.has_value(); }));
    EXPECT_EQ(total("sharding.keys.lent"), 1);
}

TEST_F(Moves, ALookupOfAKeptReplyIsNeitherMovedNorRelayed) {
    options.count = 1;
    define("quit", [](Probe& self) { self.passivate(); });
    scripts.on_stop = [](Probe& self, StopReason) { return self.sleep(2s); };
    std::vector<result<Answer>> outcomes;
    const auto look_up = [&] {
        fmt::memory_buffer chain;
        sharding::append_chain(chain, {}, 0, {}, {}, 10s, "order-1");
        const auto bytes = std::as_bytes(std::span{chain.data(), chain.size()});
        std::vector<std::byte> payload(bytes.begin(), bytes.end());
        sharding::rewrite_for_retry(payload, 10s, true);
        types.at(0).group().async_ask(0, "a", {.manifest = Later::manifest, .payload = payload}, 10s,
                                      [&](result<Answer> reply) { outcomes.push_back(std::move(reply)); });
    };
    form(2);
    ASSERT_TRUE(run("a", "quit"));
    look_up(); // it waits behind on_stop
    move_away("a");
    look_up();
    run_for(11s);
    const auto is_interrupted = FailsWith(Errc::reset, HasSubstr("its key is moving"));
    EXPECT_THAT(outcomes, ElementsAre(is_interrupted, is_interrupted));
}

TEST_F(Moves, AMessageIsHandledOnceIfItsRelayIsRepeatedOrOvertakenByTheReturn) {
    tolerate_failures_for(1min);
    define_nap(6s);
    form(2);
    const std::string key = key_on(1);
    send(key, with<Do>("nap"));
    move_away(key);
    const auto stall = [this](std::size_t node, Duration time) {
        world[node].runtime->pause();
        run_for(time);
        world[node].runtime->resume();
    };
    send(key, with<AddBeside>("1"));
    stall(1, 2500ms);
    run_for(700ms);
    send(key, with<AddBeside>("2"));
    stall(1, 10ms);
    stall(2, 3500ms);
    run_for(2s);
    EXPECT_EQ(state_of(key), "(12)");
}

TEST_F(Moves, AWaitingAskOutlivesTheHostThatItWasSentTo) {
    define_nap(8s);
    form(2);
    const std::string key = key_on(1);
    std::vector<Outcome> naps;
    for (int i = 0; i < 4; ++i) naps.push_back(send(key, with<Do>("nap")));
    run_for(10ms);
    ASSERT_TRUE(leave(1));
    EXPECT_FALSE(naps.back()->has_value());
    EXPECT_EQ(await(naps.back()).value(), "()()()()");
}

TEST_F(Moves, ALentKeyFindsItsShardAfterSeveralMovesAndALargeStateComesWhole) {
    options.count = 1;
    options.turn_timeout = 20s;
    define_nap(15s);
    define("read", [](Probe&) {});
    form(4);
    std::string expected(300'000, 's');
    ASSERT_TRUE(add("a", expected));
    send("a", with<Do>("nap"));
    expected += "()";
    for (const char* text : {"1", "2", "3"}) {
        move_away("a");
        ASSERT_TRUE(types.at(0).tell("a", with<Add>(text)));
        expected += text;
    }
    EXPECT_EQ(run("a", "read").value(), expected);
}

TEST_F(Moves, ALentKeyReturnsWhileItsHolderFloodsTheShardForSeconds) {
    options.count = 1;
    workers = 1;
    define_nap(2s);
    define("read", [](Probe&) {});
    define("spin", [this](Probe& self) {
        dynamic_cast<sim::Runtime&>(*world[self.node].daemon().workers().front()).spend(700us);
    });
    form(2);
    const std::string state(40'000, 's'); // a Return of two parts
    ASSERT_TRUE(add("a", state));
    send("a", with<Do>("nap"));
    const std::size_t holder = owner_of("a").value();
    move_away("a");
    std::function<void(result<void>)> flood = [&](const result<void>& told) {
        if (told) types.at(holder).async_tell("b", with<Do>("spin"), 60s, flood);
    };
    for (int producer = 0; producer < 1000; ++producer) flood({});
    const auto read = run("a", "read");
    EXPECT_TRUE(world.run_until([&] { return world[holder].stopped.has_value(); }, 200s));
    EXPECT_TRUE(read && *read == state + "()");
    EXPECT_EQ(total("sharding.key.lost"), 0);
}

TEST_F(Moves, TwoLentKeysThatAwaitEachOtherGoOn) {
    options.count = 1;
    scripts.by_name["credit"] = [](Probe& self) -> awaitable<result<std::string>> {
        co_await self.sleep(1ms);
        co_return self.state += 'c';
    };
    scripts.by_name["pay"] = [](Probe& self) -> awaitable<result<std::string>> {
        co_await self.sleep(2s);
        const auto credit = with<DoBeside>("credit");
        co_return co_await self.actors().ask(self.key() == "a" ? "b" : "a", credit);
    };
    form(2);
    const auto a = send("a", with<Do>("pay"));
    const auto b = send("b", with<Do>("pay"));
    move_away("a");
    EXPECT_EQ(await(a).value(), "c");
    EXPECT_EQ(await(b).value(), "c");
    EXPECT_EQ(total("sharding.keys.lent"), 2);
}

TEST_F(Moves, AnInterleavedTurnOfALentKeyMayAwaitAnOrdinaryMessageToThatKey) {
    scripts.by_name["self"] = [](Probe& self) -> awaitable<result<std::string>> {
        co_await self.sleep(2s);
        const auto message = with<Add>("x");
        co_return co_await self.actors().ask(self.key(), message);
    };
    form(2);
    const std::string key = key_on(1);
    const auto asked = send(key, with<DoBeside>("self"));
    move_away(key);
    EXPECT_EQ(await(asked).value(), "x");
    EXPECT_EQ(state_of(key), "x");
}

TEST_F(Moves, AKeyFollowsAlthoughItsInterleavedTurnsAlwaysOverlap) {
    define_nap(2s);
    form(2);
    const std::string key = key_on(1);
    std::vector<Outcome> naps;
    for (int i = 0; i < 200; ++i, run_for(50ms)) {
        if (i == 10) world[1].daemon().leave();
        naps.push_back(send(key, with<DoBeside>("nap")));
    }
    EXPECT_THAT(scripts.starts[key], ElementsAre(StartReason::New, StartReason::Moved));
    for (const Outcome& nap : naps) ASSERT_TRUE(await(nap));
    EXPECT_EQ(state_of(key).size(), 400U);
}

TEST_F(Moves, AStopHookMayAskAKeyOfItsOwnShard) {
    options.count = 1;
    scripts.on_stop = [](Probe& self, StopReason reason) -> awaitable<void> {
        const auto message = with<Add>("bye");
        if (self.key() == "a" && reason == StopReason::Moved)
            self.state = (co_await self.actors().ask("b", message)).value();
    };
    form(2);
    ASSERT_TRUE(add("a", "") && add("b", "b"));
    ASSERT_TRUE(leave(owner_of("a").value()));
    EXPECT_EQ(state_of("a"), "bbye");
}

TEST_F(Moves, ABusyKeyStaysBoundedAndLosesNothingInAMove) {
    define_nap(5s);
    define("read", [](Probe&) {});
    form(2);
    const std::string key = key_on(1);
    send(key, with<Do>("nap"));
    move_away(key);
    std::string expected = "()";
    for (int round = 0; round < 100; ++round, run_for(10ms))
        for (char letter = 0; letter < 127; ++letter)
            if (types.at(0).tell(key, with<Add>({letter}))) expected += letter;
    EXPECT_LT(expected.size(), 2 * 4096U);
    run_for(5s);
    EXPECT_EQ(run(key, "read").value(), expected);
}

TEST_F(Moves, AKeyWhoseHolderIsCutOffStartsAsLostOnlyAfterItsTurnHasStopped) {
    options.turn_timeout = 1h;
    Instant last_step{};
    Instant restarted{};
    scripts.by_name["spin"] = [&](Probe& self) -> awaitable<result<std::string>> {
        for (;; last_step = world.network.now()) co_await self.sleep(10ms);
    };
    scripts.on_start = [&](Probe&, StartReason) -> awaitable<void> {
        restarted = world.network.now();
        co_return;
    };
    form(3);
    const std::string key = key_on(3);
    send(key, with<Do>("spin"));
    move_away(key);
    isolate(3);
    const auto relayed = send(key, with<Add>("maybe"));
    run_for(500ms);
    EXPECT_EQ(add(key, "x").value(), "x");
    EXPECT_THAT(await(relayed), FailsWith(Errc::reset, HasSubstr("has stopped")));
    run_for(10s);
    EXPECT_LT(last_step, restarted);
    EXPECT_THAT(scripts.starts[key], ElementsAre(StartReason::New, StartReason::Lost));
}

TEST_F(Moves, AKeyWhoseHolderHasDestroyedTheTypeStartsAsLost) {
    define_nap(8s);
    form(2);
    const std::string key = key_on(1);
    send(key, with<Do>("nap"));
    move_away(key);
    types.erase(1);
    run_for(3s);
    EXPECT_EQ(add(key, "x").value(), "x");
    EXPECT_THAT(scripts.starts[key], ElementsAre(StartReason::New, StartReason::Lost));
}

TEST_F(Moves, AShardThatIsCreatedAnewWaitsForTheTurnsOfItsLentKeys) {
    options.turn_timeout = 1min;
    options.count = 1;
    define_nap(25s);
    add_proxy();
    add_proxy();
    add_proxy();
    add_host();
    ASSERT_TRUE(settle());
    const auto nap = send("a", with<Do>("nap"));
    run_for(10ms);
    while (owner_of("a") == 3U) { // until a join moves the shard
        add_host();
        ASSERT_TRUE(settle());
    }
    EXPECT_EQ(await(send("a", with<AddBeside>("i"))).value(), "(i");
    const std::size_t owner = owner_of("a").value();
    crash(owner);
    ASSERT_TRUE(settle());
    EXPECT_EQ(add("b", "x").value(), "x");
    EXPECT_EQ(await(send("a", with<AddBeside>("j"))).value(), "(ij");
    EXPECT_FALSE(nap->has_value());
    EXPECT_EQ(add("a", "x").value(), "(ij)x");
    EXPECT_THAT(scripts.starts["a"], ElementsAre(StartReason::New, StartReason::Moved));
    EXPECT_EQ(total("sharding.censuses"), 1);
}

TEST_F(Moves, LostShardsNeedNoCensusIfNoKeyIsLent) {
    form(4);
    const std::string key = key_on(2);
    ASSERT_TRUE(add(key, "lost"));
    crash(2);
    ASSERT_TRUE(settle());
    EXPECT_EQ(add(key, "x").value(), "x");
    EXPECT_EQ(total("sharding.censuses"), 0);
}

TEST_F(Moves, ATurnAndATimerWaitWhileTheLeaseHasExpired) {
    options.turn_timeout = 1min;
    tolerate_failures_for(1min);
    add_proxy();
    add_proxy();
    const std::size_t host = add_host();
    ASSERT_TRUE(settle());
    std::string seen;
    scripts.by_name["wait"] = [&seen](Probe& self) -> awaitable<result<std::string>> {
        self.start_timer("t", with<DoBeside>("note"), 5500ms);
        co_await self.sleep(5500ms);
        co_return seen += "resumed";
    };
    define("note", [&seen](Probe&) { seen += "ticked"; });
    send("a", with<Do>("wait"));
    run_for(10ms);
    isolate(host);
    run_for(8s);
    EXPECT_EQ(seen, "");
    world.heal();
    run_for(20s);
    EXPECT_THAT(seen, AllOf(HasSubstr("resumed"), HasSubstr("ticked")));
}

struct Pay {
    static constexpr auto manifest = "pay";
    std::string to;
    long cents = 0;
    template <class Archive>
    void serialize(Archive& archive, unsigned /*version*/) {
        archive& to& cents;
    }
};
struct Credit {
    using Reply = long;
    static constexpr auto manifest = "credit";
    static constexpr bool interleaves = true;
    long cents = 0;
    template <class Archive>
    void serialize(Archive& archive, unsigned /*version*/) {
        archive& cents;
    }
};
struct Account : Actor<Account, Pay, Credit> {
    long state = 100;
    static void on_start(StartReason reason) { EXPECT_NE(reason, StartReason::Lost); }
    awaitable<result<void>> on(Pay pay) {
        state -= pay.cents;
        const Credit credit{pay.cents};
        const auto booked = co_await actors().ask(pay.to, credit);
        if (!booked) co_return booked.error();
        co_return result<void>{};
    }
    long on(const Credit& credit) { return state += credit.cents; }
};

TEST_F(Moves, AThousandAccountsPayEachOtherThroughTwentyJoinsAndLeaves) {
    constexpr std::uint64_t keys = 1000;
    workers = 2;
    options.count = 32;
    std::map<std::size_t, Actors<Account>> accounts;
    accounts.emplace(0, Actors<Account>::start_proxy(world[add_node()].daemon(), options).value());
    const auto join = [&] {
        const std::size_t node = add_node();
        accounts.emplace(node, Actors<Account>::start(world[node].daemon(), options).value());
    };
    join();
    join();
    sim::Random random{7};
    std::size_t paying = 0;
    bool pays = false;
    std::function<void()> pay = [&] {
        // Half of them among four accounts, so that many pay each other at the same time.
        const std::uint64_t range = random.below(2) == 0 ? 4 : keys;
        const std::string from = std::to_string(random.below(range));
        ++paying;
        accounts.at(0).async_ask(from, Pay{std::to_string(random.below(range)), 3}, 10s,
                                 [&](result<void> paid) {
                                     EXPECT_TRUE(paid) << paid.error().message();
                                     --paying;
                                     if (pays) pay();
                                 });
    };
    const auto under_load = [&](const std::function<void()>& change) {
        pays = true;
        for (std::size_t client = paying; client < 16; ++client) pay();
        run_for(5ms);
        change();
        run_for(30ms);
        pays = false;
    };
    for (std::size_t oldest = 1; oldest <= 10; ++oldest) {
        const std::size_t node = add_node();
        run_for(3s); // or it would be part of a burst of joins, and get its shards later
        under_load(
            [&] { accounts.emplace(node, Actors<Account>::start(world[node].daemon(), options).value()); });
        under_load([&] { world[oldest].daemon().leave(); });
        ASSERT_TRUE(world.run_until([&] { return world[oldest].stopped.has_value(); }));
    }
    ASSERT_TRUE(world.run_until([&] { return paying == 0; }));
    long sum = 0;
    for (std::uint64_t key = 0; key < keys; ++key, ++paying)
        accounts.at(0).async_ask(std::to_string(key), Credit{}, 10s, [&](result<long> balance) {
            sum += balance.value();
            --paying;
        });
    ASSERT_TRUE(world.run_until([&] { return paying == 0; }));
    EXPECT_EQ(sum, 100 * static_cast<long>(keys));
    EXPECT_GT(total("sharding.keys.lent"), 20);
}

TEST_F(Moves, TheTimeOfALoanDoesNotCountAsIdle) {
    options.count = 1;
    options.idle_timeout = 1s;
    define_nap(3s);
    form(2);
    const auto nap = send("a", with<Do>("nap"));
    move_away("a");
    ASSERT_TRUE(await(nap));
    run_for(600ms);
    EXPECT_EQ(state_of("a"), "()");
}

} // namespace
} // namespace muster::test
