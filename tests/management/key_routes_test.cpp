// SPDX-License-Identifier: Apache-2.0
/// The routes of `muster entity`, on a node that does not run the type.
#include "http_client.hpp"

#include "node/node_internals.hpp"
#include <boost/asio/co_spawn.hpp>
#include <boost/describe/class.hpp>
#include <boost/json.hpp>
#include <gmock/gmock.h>
#include <muster/sharding/actors.hpp>
#include <muster/sharding/memory_entity_store.hpp>

namespace muster::test {
namespace {

struct Coins {
    using Reply = int;
    static constexpr auto manifest = "coins";
    int count = 0;
    int seconds = 0; ///< that a Jar takes
};
struct Savings {
    int coins = 0;
};
BOOST_DESCRIBE_STRUCT(Savings, (), (coins))

struct Jar : Actor<Jar, Coins> {
    boost::asio::awaitable<void> on_start(StartReason /*reason*/) {
        if (key() == "ticking") co_await remind_every("tick", Coins{}, 1s);
    }
    boost::asio::awaitable<int> on(Coins coins) {
        if (coins.count == 0) co_return state.coins;
        co_await sleep(std::chrono::seconds{coins.seconds});
        state.coins += coins.count;
        co_await save();
        co_await remind("interest", coins, 1h);
        co_return state.coins;
    }
    Savings state;
};
struct Purse : DurableActor<Purse, Coins> {
    result<int> on(Coins coins) {
        if (key() == "shut") return application_error(1, "shut");
        if (key() == "payer") send("shut", coins);
        if (coins.count != 0) remind("interest", coins, 1h);
        return state.coins += coins.count;
    }
    result<Savings> on_unreadable_state(std::span<const std::byte> bytes) const {
        if (key() != "old") return application_error(1, "unknown format");
        return Savings{static_cast<int>(bytes.size())};
    }
    static std::string show_state_as_json(const Savings& savings) {
        return savings.coins < 0 ? "{" : boost::json::serialize(boost::json::value_from(savings));
    }
    Savings state;
};

/// A later release of Purse.
struct TaxedPurse : DurableActor<TaxedPurse, Coins> {
    struct State {
        int coins = 0;
        int tax = 0;
    };
    explicit TaxedPurse(int tax, int& constructed) : state{.tax = tax} { ++constructed; }
    int on(Coins coins) { return state.coins += coins.count; }
    static std::string show_state_as_json(const State& of) {
        return "{\n \"tax\": " + std::to_string(of.tax) + ", \"rate\": 99.94999999999999 }";
    }
    State state;
};

class KeyRoute : public testing::TestWithParam<std::string> {
protected:
    KeyRoute() { world.network.run_for(2s); }

    std::pair<int, std::string> put(const std::string& operation, const std::string& key,
                                    std::string_view token = ManagedWorld::write_token) {
        return world.ask(
            get("/cluster/entity", token, "PUT", "type=" + type + "&operation=" + operation + "&key=" + key));
    }
    boost::json::object order(const std::string& operation, const std::string& key) {
        return boost::json::parse(put(operation, key).second).as_object();
    }
    boost::json::object read(const std::string& path) {
        return boost::json::parse(world.ask(get(path + "&type=" + type, ManagedWorld::write_token)).second)
            .as_object();
    }
    boost::json::object show(const std::string& key) { return read("/cluster/entity?key=" + key); }
    template <class T>
    T await(boost::asio::awaitable<T> work) {
        std::optional<T> outcome;
        boost::asio::co_spawn(NodeInternals{world[1].daemon()}.executor(), std::move(work),
                              [&](const std::exception_ptr&, T value) { outcome = std::move(value); });
        world.run_until([&] { return outcome.has_value(); });
        return outcome.value();
    }
    result<int> add(std::string_view key, int count, std::string_view request = {}) {
        return await(type == "jars" ? jars.ask(key, Coins{count})
                                    : purses.with_idempotency_key(request).ask(key, Coins{count}));
    }
    StoreScope scope() {
        return {world[1].address().system, world[1].snapshot().state->self_data_center, type};
    }
    void store_garbage(const std::string& key) { store_state(key, "\xff\xff\xff"); }
    void store_state(const std::string& key, std::string bytes) {
        const KeyClaim claim{std::make_shared<const StoreScope>(scope()), key, {}};
        store->load(claim, [](const auto&) {});
        store->save(claim, 1, std::move(bytes), [](const result<void>& saved) { saved.value(); });
    }
    std::int64_t starts() { return world[1].runtime->metrics().value("sharding.entities.started"); }

    std::string type = "purses";
    const std::shared_ptr<MemoryEntityStore> store = std::make_shared<MemoryEntityStore>();
    ManagedWorld world{3, ManagedWorld::with_writes(), 2};
    Actors<Jar> jars = Actors<Jar>::start(world[1].daemon(), {.name = "jars", .store = store}).value();
    Actors<Purse> purses =
        Actors<Purse>::start(world[1].daemon(), {.name = "purses", .store = store}).value();
};
struct KeyRouteOfEach : KeyRoute {
    KeyRouteOfEach() { type = GetParam(); }
};
INSTANTIATE_TEST_SUITE_P(Types, KeyRouteOfEach, testing::Values("jars", "purses"));

TEST_P(KeyRouteOfEach, StopKeepsWhatIsStoredAndShowStartsNothing) {
    add("a", 5).value();
    EXPECT_EQ(show("a")["status"], "running");
    EXPECT_EQ(order("stop", "a")["stopped"], true);
    EXPECT_EQ(order("stop", "a")["stopped"], false);
    auto shown = show("a");
    EXPECT_EQ(shown["status"], "stopped");
    EXPECT_EQ(shown["owner"].as_string(), world[1].address().to_string());
    EXPECT_EQ(shown["version"], 1);
    EXPECT_EQ(shown["storedBytes"], store->row(scope(), "a").value().stored.state.value().size());
    EXPECT_EQ(shown["reminders"].at(0).at("name"), "interest");
    EXPECT_EQ(boost::json::serialize(shown["state"]), type == "jars" ? "null" : R"({"coins":5})");
    EXPECT_EQ(starts(), 1);
    EXPECT_EQ(add("a", 0).value(), 5);
}

TEST_P(KeyRouteOfEach, EraseRemovesTheEntityItsStateAndItsReminders) {
    add("a", 5).value();
    EXPECT_EQ(show("a")["reminderCount"], 1);
    EXPECT_EQ(order("erase", "a")["erasedReminders"], 1);
    EXPECT_TRUE(store->row(scope(), "a").value().reminders.empty());
    EXPECT_EQ(add("a", 1).value(), 1);
    EXPECT_EQ(order("erase", "unknown")["erasedState"], false);
    EXPECT_FALSE(store->row(scope(), "unknown"));
}

TEST_F(KeyRoute, ARetryAfterAnEraseGetsNoReplyAndDoesNotRunAgain) {
    add("a", 5, "request").value();
    EXPECT_EQ(order("erase", "a")["erasedState"], true);
    const result<int> retry = add("a", 5, "request");
    ASSERT_FALSE(retry);
    EXPECT_EQ(retry.error(), Errc::not_found);
    EXPECT_EQ(add("a", 1, "another request").value(), 1);
}

TEST_P(KeyRouteOfEach, EraseWorksOnAStateThatDoesNotDecode) {
    store_garbage("a");
    EXPECT_EQ(add("a", 1).error(), Errc::malformed);
    EXPECT_EQ(show("a")["storedBytes"], 3);
    EXPECT_EQ(order("erase", "a")["erasedState"], true);
    EXPECT_EQ(add("a", 1).value(), 1);
}

TEST_P(KeyRouteOfEach, WithoutTheDatabaseShowGivesTheRestAndEraseFails) {
    add("a", 5).value();
    store->set_hooks({.schedule = [](const auto&, auto, auto) {}});
    auto shown = show("a");
    EXPECT_EQ(shown["status"], "running");
    EXPECT_TRUE(shown.contains("storeError"));
    EXPECT_THAT(put("erase", "a"), testing::Pair(503, testing::HasSubstr("may still take effect")));
    EXPECT_THAT(put("stop", "a"), testing::Pair(503, testing::HasSubstr("under way")));
    store->set_hooks({});
    world.network.run_for(30s);
    EXPECT_EQ(add("a", 0).value(), 5);
}

TEST_F(KeyRoute, EraseWaitsForTheRunningTurnButNotForTheMessagesBehindIt) {
    type = "jars";
    jars.tell("a", Coins{100, 2}).value();
    jars.tell("a", Coins{1}).value();
    world.network.run_for(100ms);
    EXPECT_EQ(show("a")["turn"], "coins");
    EXPECT_EQ(show("a")["waitingMessages"], 1);
    EXPECT_EQ(order("erase", "a")["erasedState"], true);
    EXPECT_EQ(add("a", 0).value(), 1);
}

TEST_F(KeyRoute, TheWakesThatHaveWaitedBehindASlowTurnDoNotUndoAnErase) {
    type = "jars";
    jars.tell("ticking", Coins{1, 6}).value();
    world.network.run_for(5s);
    EXPECT_EQ(order("erase", "ticking")["erasedReminders"], 2);
    world.network.run_for(5s);
    EXPECT_EQ(show("ticking")["reminderCount"], 0);
    EXPECT_EQ(starts(), 1);
}

TEST_F(KeyRoute, EraseAlsoDropsAStateThatWasHandedOver) {
    for (char key = 'a'; key <= 'z'; ++key) add({&key, 1}, 5).value();
    const auto second = Actors<Purse>::start(world[2].daemon(), {.name = "purses", .store = store}).value();
    world.network.run_for(20s);
    ASSERT_GT(second.group().status().entities, 0U);
    for (char key = 'a'; key <= 'z'; ++key) {
        EXPECT_EQ(order("erase", {key})["stopped"], true);
        EXPECT_EQ(add({&key, 1}, 1).value(), 1);
    }
}

TEST_F(KeyRoute, EraseKeepsTheSendsOfOthers) {
    add("payer", 5).value();
    EXPECT_EQ(order("erase", "shut")["sendCount"], 1);
    EXPECT_EQ(show("shut")["sends"].at(0).at("message"), "coins");
}

TEST_F(KeyRoute, AnErasedSingletonStartsAnew) {
    type = "one";
    const auto one = SingletonActor<Purse>::start(world[1].daemon(), {.name = type, .store = store}).value();
    await(one.ask(Coins{5})).value();
    EXPECT_EQ(order("erase", "")["erasedState"], true);
    EXPECT_EQ(put("stop", "other").first, 400);
    world.network.run_for(2s);
    EXPECT_EQ(show("")["state"].at("coins"), 0);
}

TEST_F(KeyRoute, AHookConvertsAnUnreadableState) {
    store_garbage("old");
    EXPECT_TRUE(show("old").contains("stateError"));
    EXPECT_EQ(add("old", 1).value(), 4);
    order("stop", "old");
    EXPECT_EQ(show("old")["state"].at("coins"), 4);
}

TEST_F(KeyRoute, ShowGivesTheEntitysOwnNumbersAndForAnAppendedFieldItsConstructorsValue) {
    add("a", 5).value();
    std::string old = store->row(scope(), "a").value().stored.state.value();
    type = "taxed";
    store_state("old", std::move(old));
    int constructed = 0;
    const auto taxed = Actors<TaxedPurse>::start(world[1].daemon(), {.name = type, .store = store}, 19,
                                                 std::ref(constructed))
                           .value();
    await(taxed.ask("new", Coins{1})).value();
    order("stop", "new");
    for (const std::string key : {"new", "old"}) {
        EXPECT_THAT(world.ask(get("/cluster/entity?type=taxed&key=" + key, ManagedWorld::write_token)).second,
                    testing::EndsWith(R"("state":{"tax":19,"rate":99.94999999999999}})"));
        EXPECT_EQ(constructed, key == "new" ? 1 : 2) << "only a missing field needs an entity";
    }
    EXPECT_EQ(show("old")["status"], "stopped");
}

TEST_F(KeyRoute, OperatorsAndProxiesPageThroughAnyKeysWithoutStartingThem) {
    for (const char* key : {"a", "b&", "b\xff"}) store_garbage(key);
    auto page = read("/cluster/entity-keys?keyPrefix=b&limit=1");
    EXPECT_EQ(page["keys"].at(0).at("encodedKey"), "b%26");
    EXPECT_EQ(page["next"], "b%FF");
    EXPECT_EQ(read("/cluster/entity-keys?keyFrom=b%FF")["keys"].at(0).at("key"), "b\uFFFD");
    const auto proxy = Actors<Purse>::start_proxy(world[2].daemon(), {.name = "purses"}).value();
    const StoredKeyPage listed = await(proxy.list_stored_keys("", "b", 1)).value();
    EXPECT_EQ(listed.keys.at(0).key, "b&");
    EXPECT_EQ(listed.next, "b\xff");
    EXPECT_EQ(starts(), 0);
}

TEST_F(KeyRoute, TheLargestPageFitsAReply) {
    for (int key = 1000; key <= 2000; ++key) store_garbage(std::to_string(key) + std::string(1020, 'k'));
    EXPECT_EQ(read("/cluster/entity-keys?limit=1000")["keys"].as_array().size(), 1000U);
}

TEST_F(KeyRoute, NeedsATokenEvenIfOnlyAWriteTokenIsSet) {
    for (const char* path : {"/cluster/entity?type=purses", "/cluster/entity-keys?type=purses",
                             "/cluster/entity-failures?type=purses"})
        EXPECT_EQ(world.ask(get(path)).first, 401);
    EXPECT_EQ(put("erase", "a", "").first, 401);
    ManagedWorld open{1, {}};
    EXPECT_EQ(open.ask(get("/cluster/entity?type=purses")).first, 404);
    EXPECT_EQ(open.ask(get("/cluster/entity", {}, "PUT", "type=purses&operation=stop")).first, 405);
}

TEST_F(KeyRoute, NamesBadInput) {
    EXPECT_EQ(put("drop", "a").first, 400);
    for (const std::string limit : {"0", "1001", "x", "99999999999999999999999"})
        EXPECT_THAT(read("/cluster/entity-keys?limit=" + limit)["message"].as_string().c_str(),
                    testing::HasSubstr("1 to 1000"));
    add("a", -1).value();
    EXPECT_THAT(show("a")["stateError"].as_string().c_str(), testing::HasSubstr("bad JSON"));
    type = "plain";
    const auto plain = Actors<Jar>::start(world[1].daemon(), {.name = type}).value();
    await(plain.ask("a", Coins{})).value();
    EXPECT_EQ(await(plain.list_stored_keys()).error(), Errc::not_supported);
    EXPECT_EQ(order("erase", "a")["stopped"], true);
}

} // namespace
} // namespace muster::test
