// SPDX-License-Identifier: Apache-2.0
/// A before_end that takes too long, or that waits for its own move.
#include "entity_fixture.hpp"
#include <boost/asio/this_coro.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <gmock/gmock.h>

namespace muster::test {
namespace {

class SlowHooks : public EntityNodes {
protected:
    using Hook = boost::asio::awaitable<void> (SlowHooks::*)(std::size_t shard);

    /// Node 0 has both shards, with one entity in each. Node 1 is ready to get them.
    void start_with(Hook hook) {
        options.count = keys.size();
        options.placement = ShardPlacement::Sticky;
        options.call_timeout = 2s;
        add_node();
        host.before_end = [this, hook](std::size_t shard) { return (this->*hook)(shard); };
        start(0);
        host.before_end = nullptr;
        start(add_node());
        ASSERT_TRUE(settle());
        for (int key = 0; key < 20; ++key)
            keys.at(types.at(0).group().shard_of(std::to_string(key))) = std::to_string(key);
        for (const std::string& key : keys) ask(1, key, "kept");
    }

    /// Returns how long the states took to reach node 1.
    Duration hand_over() {
        const Instant began = world.network.now();
        world[0].daemon().async_leave([this](const result<void>& outcome) { left = outcome; });
        EXPECT_TRUE(
            world.run_until([&] { return types.at(1).group().status().running.size() == keys.size(); }));
        const Duration took = world.network.now() - began;
        for (const std::string& key : keys) EXPECT_EQ(ask(1, key, ""), "kept");
        EXPECT_TRUE(world.run_until([&] { return left.has_value(); }));
        EXPECT_TRUE(left.value()) << left->error().message();
        return took;
    }

    boost::asio::awaitable<void> ask_from_hook(std::size_t shard) {
        static_cast<void>(co_await world[0].runtime->sleep_for(10ms));
        const Tell question = text("");
        auto reply =
            co_await types.at(0).async_ask(keys.at(shard), question, 30s, boost::asio::use_awaitable);
        outcomes.push_back(reply ? "replied" : reply.error().message());
    }

public:
    boost::asio::awaitable<void> sleep_long(std::size_t) {
        static_cast<void>(co_await world[0].runtime->sleep_for(1h));
        living_at_cancellation.push_back(living);
    }
    boost::asio::awaitable<void> ignore_cancellation(std::size_t) {
        co_await boost::asio::this_coro::reset_cancellation_state(boost::asio::disable_cancellation());
        static_cast<void>(co_await world[0].runtime->sleep_for(8s));
        outcomes.emplace_back("returned");
    }
    boost::asio::awaitable<void> ask_shard_0(std::size_t) { return ask_from_hook(0); }
    boost::asio::awaitable<void> ask_the_other_shard(std::size_t shard) { return ask_from_hook(1 - shard); }

    std::array<std::string, 2> keys;
    std::optional<result<void>> left;
    std::vector<std::string> outcomes;
    std::vector<int> living_at_cancellation;
};

TEST_F(SlowHooks, ABeforeEndThatRunsOutOfTimeIsCancelledBeforeItsEntitiesAreHandedOver) {
    start_with(&SlowHooks::sleep_long);
    EXPECT_LT(hand_over(), 3s);
    EXPECT_THAT(living_at_cancellation, testing::ElementsAre(2, testing::Ge(1)));
    EXPECT_EQ(total("sharding.entities.before_end_timeouts"), 2);
}

TEST_F(SlowHooks, ABeforeEndThatIgnoresItsCancellationIsNotAwaited) {
    start_with(&SlowHooks::ignore_cancellation);
    EXPECT_LT(hand_over(), 4s);
    run_for(10s);
    EXPECT_EQ(outcomes.size(), 2U);
    EXPECT_EQ(living, 2);
}

TEST_F(SlowHooks, AnAskToTheHooksOwnShardFailsAtOnceAndOneToAnotherEndingShardIsAnswered) {
    start_with(&SlowHooks::ask_shard_0);
    EXPECT_LT(hand_over(), 1s);
    EXPECT_THAT(outcomes, testing::ElementsAre(testing::HasSubstr("wait for its own move"), "replied"));
    EXPECT_EQ(total("sharding.asks.refused.own_move"), 1);
}

TEST_F(SlowHooks, OfTwoHooksThatAskEachOthersShardsTheSecondFailsAtOnce) {
    start_with(&SlowHooks::ask_the_other_shard);
    EXPECT_LT(hand_over(), 1s);
    EXPECT_THAT(outcomes, testing::ElementsAre(testing::HasSubstr("wait for its own move"), "replied"));
}

} // namespace
} // namespace muster::test
