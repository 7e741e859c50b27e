// SPDX-License-Identifier: Apache-2.0
/// Topics::subscribe<Message>(topic, handler), in each of its forms.
#include "topic_fixture.hpp"
#include <gmock/gmock.h>
#include <muster/net/runtime.hpp>

namespace muster::test::typed_handlers {
namespace {

using boost::asio::awaitable;
using testing::ElementsAre;

struct Price {
    static constexpr auto manifest = "price";
    long cents = 0;
    long shares = 0;
};
struct SwappedPrice {
    static constexpr auto manifest = "price";
    long shares = 0;
    long cents = 0;
};
struct Halt {
    static constexpr auto manifest = "halt";
    long minutes = 0;
};

class TypedHandlers : public TopicFlow {
protected:
    /// Of these messages, only the Price may reach the handler.
    void publish_mixed() {
        start(2);
        ASSERT_TRUE(wait(subscribed(1, "prices")));
        topics[2]->publish_value("prices", SwappedPrice{.shares = 7, .cents = 99}).value();
        topics[0]->publish_value("prices", Halt{5}).value();
        topics[0]->publish_value("prices", Price{.cents = 120}).value();
        world.network.run_for(2s);
        EXPECT_THAT(cents, ElementsAre(120));
        EXPECT_EQ(metric(1, "node.messages.dropped.misfit"), 1);
        EXPECT_EQ(metric(1, "sharding.topics.subscriber_failed"), 0);
    }
    auto plain() {
        return [this](const Price& price) {
            was_on_worker = worker(1).in_runtime_thread();
            cents.push_back(price.cents);
        };
    }
    /// It uses its arguments after a suspension.
    auto coroutine(net::Runtime& loop) {
        return [this, &loop](const Price& price, const Delivery& message) -> awaitable<void> {
            auto pause = loop.sleep_for(10ms);
            const result<void> slept = co_await std::move(pause);
            EXPECT_TRUE(slept);
            EXPECT_EQ(message.manifest(), "price");
            was_on_worker = worker(1).in_runtime_thread();
            cents.push_back(price.cents);
        };
    }

    std::vector<long> cents;
    bool was_on_worker = false;
};

TEST_F(TypedHandlers, APlainOneGetsOnlyTheMessagesThatFit) {
    keep(topics[1]->subscribe<Price>("prices", plain()));
    publish_mixed();
    EXPECT_FALSE(was_on_worker);
}

TEST_F(TypedHandlers, SoDoesOneBehindAMailbox) {
    keep(topics[1]->subscribe<Price>("prices", plain(), {.worker = 0}));
    publish_mixed();
    EXPECT_TRUE(was_on_worker);
}

TEST_F(TypedHandlers, ACoroutineGetsOnlyTheMessagesThatFit) {
    keep(topics[1]->subscribe<Price>("prices", coroutine(*world[1].runtime)));
    publish_mixed();
    EXPECT_FALSE(was_on_worker);
}

TEST_F(TypedHandlers, ACoroutineRunsWhereItsMailboxSays) {
    keep(topics[1]->subscribe<Price>("prices", coroutine(worker(1)), on_worker()));
    publish_mixed();
    EXPECT_TRUE(was_on_worker);
}

TEST_F(TypedHandlers, ASharedMailboxTakesAPlainOne) {
    keep(topics[1]->make_mailbox("desk", on_worker()).value().subscribe<Price>("prices", plain()));
    publish_mixed();
    EXPECT_TRUE(was_on_worker);
}

TEST_F(TypedHandlers, ASharedMailboxTakesACoroutine) {
    keep(topics[1]
             ->make_mailbox("desk", on_worker())
             .value()
             .subscribe<Price>("prices", coroutine(worker(1))));
    publish_mixed();
    EXPECT_TRUE(was_on_worker);
}

TEST_F(TypedHandlers, AMessageThatCannotBeDecodedCountsAsAnException) {
    keep(topics[1]->subscribe<Price>("prices", plain()));
    ASSERT_TRUE(wait(subscribed(1, "prices")));
    topics[0]->publish("prices", {.manifest = "price", .payload = payload_of("?")}).value();
    world.network.run_for(1s);
    EXPECT_TRUE(cents.empty());
    EXPECT_EQ(metric(1, "sharding.topics.subscriber_failed"), 1);
}

TEST_F(TypedHandlers, RefuseABadNameAnEmptyHandlerAndASecondTypeOfOneManifest) {
    Topics& own = *topics[1];
    EXPECT_EQ(own.subscribe<Price>("", plain()).error(), Errc::invalid_argument);
    EXPECT_EQ(own.subscribe<Price>("prices", std::function<void(const Price&)>{}).error(),
              Errc::invalid_argument);
    EXPECT_EQ(own.subscribe<Price>("prices", std::function<awaitable<void>(const Price&)>{}).error(),
              Errc::invalid_argument);
    keep(own.subscribe<Price>(
        "prices", [this, sum = 0L](Price price) mutable { cents.push_back(sum += price.cents); }));
    EXPECT_EQ(own.subscribe<SwappedPrice>("prices", [](const auto& /*price*/) {}).error(),
              Errc::invalid_argument);
}

} // namespace
} // namespace muster::test::typed_handlers
