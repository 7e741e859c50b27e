// SPDX-License-Identifier: Apache-2.0
/// The waiting sends of entities and topics, as coroutines await them.
#include "../node/world.hpp"
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <muster/sharding/actors.hpp>
#include <muster/sharding/entities.hpp>
#include <muster/sharding/topics.hpp>

namespace muster::test {
namespace {

struct NumberedTrade {
    static constexpr auto manifest = "trade";
    std::size_t number = 0;
};

struct TradeTape : Actor<TradeTape, NumberedTrade> {
    explicit TradeTape(std::size_t& count) : arrived(count) {}
    void on(const NumberedTrade& trade) const { EXPECT_EQ(trade.number, arrived++); }
    std::size_t& arrived;
};

struct PlainTradeTape final : Entity {
    explicit PlainTradeTape(std::size_t& count) : arrived(count) {}
    void receive(const Delivery& trade) override { EXPECT_EQ(trade.text(), std::to_string(arrived++)); }
    std::size_t& arrived;
};

/// Node 1 sends to node 0.
class AwaitedTells : public testing::Test {
protected:
    using Send = std::function<boost::asio::awaitable<result<void>>(std::size_t number)>;

    void SetUp() override {
        for (std::size_t i = 0; i < 2; ++i) world.add_host();
        for (std::size_t i = 0; i < 2; ++i) world.start(i, world.config(i));
        ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
    }
    boost::asio::awaitable<void> send_numbers(Send send, std::size_t count) {
        for (; sent < count; ++sent) {
            const result<void> outcome = co_await send(sent);
            if (outcome) continue;
            error = outcome.error().code;
            break;
        }
    }
    void spawn(const Send& send, std::size_t count) {
        boost::asio::co_spawn(world[1].runtime->executor(), send_numbers(send, count), boost::asio::detached);
    }
    /// The first sends do not suspend, and the later ones, which exceed a shard's window, keep their order.
    void check(const Send& send) {
        constexpr std::size_t count = 6000;
        world.network.run_for(3s);
        std::size_t sent_before_next_task = 0;
        world[1].runtime->post([&] {
            world[1].runtime->post([&] { sent_before_next_task = sent; });
            spawn(send, count);
        });
        EXPECT_TRUE(world.run_until([&] { return arrived == count; }));
        EXPECT_GT(sent_before_next_task, 100U);
        EXPECT_LT(sent_before_next_task, count);
    }

    std::size_t sent = 0;
    std::size_t arrived = 0;
    std::optional<Errc> error;
    World world;
};

TEST_F(AwaitedTells, ToAnActorGoOnWhileThereIsRoom) {
    const auto host =
        Actors<TradeTape>::start(world[0].daemon(), {.name = "tapes"}, std::ref(arrived)).value();
    const auto tapes = Actors<TradeTape>::start_proxy(world[1].daemon(), {.name = "tapes"}).value();
    check([&](std::size_t n) {
        return tapes.async_tell("a", NumberedTrade{n}, 1h, boost::asio::use_awaitable);
    });
}

TEST_F(AwaitedTells, ToAnActorReportAMessageThatCannotBeSent) {
    const auto tapes = Actors<TradeTape>::start_proxy(world[1].daemon(), {.name = "tapes"}).value();
    const std::string key(2000, 'k');
    spawn(
        [&](std::size_t n) {
            return tapes.async_tell(key, NumberedTrade{n}, 1h, boost::asio::use_awaitable);
        },
        1);
    world.network.run_for(10ms);
    EXPECT_EQ(error, Errc::too_large);
}

TEST_F(AwaitedTells, ToAnEntityGoOnWhileThereIsRoom) {
    const auto create = [this](const EntityStart&) { return std::make_unique<PlainTradeTape>(arrived); };
    const auto host = Entities::start(world[0].daemon(), {.name = "tapes"}, {.create = create}).value();
    const auto tapes = Entities::start_proxy(world[1].daemon(), {.name = "tapes"}).value();
    check([&](std::size_t n) {
        const std::string number = std::to_string(n);
        return tapes.async_tell("a", text(number), 1h, boost::asio::use_awaitable);
    });
}

TEST_F(AwaitedTells, ToATopicGoOnWhileThereIsRoom) {
    auto subscriber = Topics::start(world[0].daemon()).value();
    const auto publisher = Topics::start(world[1].daemon()).value();
    const auto subscription = subscriber.subscribe("trades", [this](const Delivery&) { ++arrived; }).value();
    check([&](std::size_t n) {
        return publisher.async_publish_value("trades", NumberedTrade{n}, boost::asio::use_awaitable);
    });
}

} // namespace
} // namespace muster::test
