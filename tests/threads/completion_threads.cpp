// SPDX-License-Identifier: Apache-2.0
/// Where the asynchronous functions complete, also in Asio's groups and after their Runtime.
#include "running_node.hpp"
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/experimental/parallel_group.hpp>
#include <boost/asio/io_context.hpp>
#include <gtest/gtest.h>
#include <muster/node/as_error_code.hpp>
#include <muster/node/typed.hpp>
#include <muster/sharding/actors.hpp>
#include <muster/sharding/entities.hpp>
#include <muster/sharding/shard_group.hpp>
#include <muster/sharding/singleton.hpp>
#include <muster/sharding/topics.hpp>
#include <muster/tls/watcher.hpp>
#include <thread>

namespace muster::completions {
/// A token that returns the executor which the initiation names, as cancel_after needs it.
struct NamedExecutor {};
} // namespace muster::completions

template <class Signature>
struct boost::asio::async_result<muster::completions::NamedExecutor, Signature> {
    template <class Initiation>
    static any_io_executor initiate(const Initiation& initiation, auto&&... /*arguments*/) {
        if constexpr (requires { typename Initiation::executor_type; })
            return initiation.get_executor();
        else
            return {};
    }
};

namespace muster::completions {
namespace {

namespace asio = boost::asio;
constexpr std::chrono::minutes patience{1};

struct Quote {
    static constexpr auto manifest = "quote";
    using Reply = int;
};
struct Race {
    static constexpr auto manifest = "race";
    using Reply = int;
};
struct NeverStarted : Actor<NeverStarted, Quote> {};

/// Takes the first of 16 replies. Returns how many of the asks completed on the caller's thread.
template <class Type>
asio::awaitable<int> race(ActorsRef<Type> shops) {
    std::vector<decltype(shops.async_ask("", Quote{}, patience, asio::deferred))> asks;
    while (asks.size() < 16)
        asks.push_back(shops.async_ask(std::to_string(asks.size()), Quote{}, patience, asio::deferred));
    std::atomic<int> here{0};
    const auto take_first = [&here, caller = std::this_thread::get_id()](const auto& /*reply*/) {
        here += std::this_thread::get_id() == caller ? 1 : 0;
        return asio::cancellation_type::all;
    };
    auto group =
        asio::experimental::make_parallel_group(std::move(asks)).async_wait(take_first, asio::use_awaitable);
    co_await std::move(group);
    co_return here;
}

struct Shop : Actor<Shop, Quote, Race> {
    int on(Quote /*quote*/) { return 1; }
    asio::awaitable<int> on(Race /*race*/) {
        return key() == "mistaken" ? race(actors<NeverStarted>()) : race(actors());
    }
};

class Completions : public testing::Test {
protected:
    /// Passes the result of each asynchronous function that needs no node handle to `use`.
    void call_sharding(auto token, const auto& use) {
        use(shops.async_ask("a", Quote{}, patience, token));
        use(shops.async_tell("a", Quote{}, patience, token));
        use(entities.async_ask("a", {}, patience, token));
        use(entities.async_tell("a", {}, patience, token));
        use(singleton.async_ask({}, patience, token));
        use(singleton.async_tell({}, patience, token));
        use(topics.async_subscribed("news", patience, token));
        use(topics.async_publish("news", {}, token));
    }
    void call_node(auto token, const auto& use) {
        const ActorAddress to = node.actor("/user/a");
        use(node.async_ask(to, {}, patience, token));
        use(node.async_tell(to, {}, token));
        use(node.async_reply(to, {}, patience, token));
        use(TypedNode{node, codec}.async_ask<int>(to, 1, patience, token));
        use(node.async_up(token));
        use(node.async_leave(token));
        use(node.async_shutdown(token));
    }

    test::RunningNode running{nullptr, 2};
    Node& node = *running.node;
    const std::shared_ptr<const wire::Codec> codec = std::make_shared<wire::Codec>();
    const Actors<Shop> shops = Actors<Shop>::start(node, {.name = "shops"}).value();
    const Entities entities =
        Entities::start(node, {.name = "entities"}, {.create = [](const EntityStart&) { return nullptr; }})
            .value();
    const Singleton singleton =
        Singleton::start(node, {.name = "singleton"},
                         {.begin = [](const ShardStart&) {}, .end = [] { return ""; }})
            .value();
    const ShardGroup shards =
        ShardGroup::start(node, {.name = "shards", .count = 2},
                          {.begin = [](const ShardStart&) {}, .end = [](std::size_t) { return ""; }})
            .value();
    Topics topics = Topics::start(node).value();
    const Registration news = topics.subscribe("news", [](const Delivery&) {}).value();
};

TEST_F(Completions, EveryFunctionNamesItsExecutor) {
    const auto expect_loop = [this](const asio::any_io_executor& named) {
        ASSERT_TRUE(named);
        EXPECT_EQ(&asio::query(named, asio::execution::context),
                  &asio::query(running.runtime->executor(), asio::execution::context));
    };
    call_node(NamedExecutor{}, expect_loop);
    call_sharding(NamedExecutor{}, expect_loop);
    expect_loop(node.async_up(as_error_code(NamedExecutor{})));
}

TEST_F(Completions, TheAsksOfARangedGroupCompleteOnTheThreadOfTheirTurn) {
    for (const char* const key : {"buyer", "mistaken"})
        EXPECT_EQ(shops.async_ask(key, Race{}, patience, asio::use_future).get().value(), 16) << key;
}

TEST_F(Completions, AThreadOfTheApplicationMayAwaitARangedGroup) {
    for (int round = 0; round < 50; ++round) {
        asio::io_context own;
        auto here = asio::co_spawn(own, race(shops.ref()), asio::use_future);
        own.run();
        EXPECT_EQ(here.get(), 0);
        // The loop may still be inside its post to `own`.
        node.async_up(asio::use_future).get().value();
    }
}

TEST_F(Completions, AfterTheRuntimeFuturesFailAndCallbacksAreDestroyed) {
    ASSERT_TRUE(shops.async_ask("a", Quote{}, patience, asio::use_future).get());
    auto prepared = shops.async_ask("a", Quote{}, patience, asio::deferred);
    running.runtime.reset();

    const auto calls = std::make_shared<int>(0);
    const auto launch = [&calls](auto operation) {
        auto outcome = operation(asio::use_future);
        ASSERT_EQ(outcome.wait_for(patience), std::future_status::ready);
        EXPECT_FALSE(outcome.get());
        std::move(operation)([calls](const auto& /*outcome*/) { ++*calls; });
        EXPECT_EQ(calls.use_count(), 1);
    };
    call_node(asio::deferred, launch);
    running.node.reset();
    launch(std::move(prepared));
    call_sharding(asio::deferred, launch);
    EXPECT_EQ(*calls, 0);
    EXPECT_EQ(shops.tell("a", Quote{}).error(), Errc::closed);
    EXPECT_FALSE(singleton.runs());
    EXPECT_FALSE(shards.runs(0));
}

TEST_F(Completions, AThreadMayAskWhileTheRuntimeIsDestroyed) {
    std::atomic<int> asked{0};
    const auto capture = std::make_shared<int>();
    std::jthread asker{[&](const std::stop_token& stop) {
        for (; !stop.stop_requested(); ++asked)
            shops.async_ask("a", Quote{}, patience, [capture](const result<int>&) {});
    }};
    while (asked < 100) std::this_thread::yield();
    running.runtime.reset();
    for (const int before = asked; asked < before + 100;) std::this_thread::yield();
    asker = {};
    EXPECT_EQ(capture.use_count(), 1);
}

TEST(CredentialWatcherLifetime, ItReloadsNothingAfterItsRuntime) {
    auto runtime = net::make_asio_runtime().value();
    tls::CredentialWatcher watcher{*runtime, std::chrono::milliseconds{1}};
    watcher.watch("program", {"/proc/self/exe"}, [] { return true; });
    runtime.reset();
    EXPECT_EQ(watcher.reload().error(), Errc::closed);
}

} // namespace
} // namespace muster::completions
