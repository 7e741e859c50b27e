// SPDX-License-Identifier: Apache-2.0
/// Shared mailboxes, and what a hung subscriber leaves to the others.
#include "topic_fixture.hpp"
#include "topics/waiting_copies.hpp"
#include <boost/asio/io_context.hpp>
#include <gmock/gmock.h>

namespace muster::test {
namespace {

/// Comes first among the bases of a fixture, so that the executors outlive their mailboxes.
struct TopicExecutors {
    boost::asio::io_context hung; ///< nothing runs it
    boost::asio::io_context busy;
};

struct SharesOrder {
    static constexpr auto manifest = "order";
    long lots = 0;
};

class TopicShares : protected TopicExecutors, public TopicFlow {
protected:
    static std::string bar(std::size_t number) { return "bars/" + std::to_string(number); }
    Dispatcher::Handler note_path() {
        return [this](const Delivery& message) { paths.emplace_back(message.path()); };
    }
    MailboxOptions hung_options() { return {.executor = hung.get_executor(), .tells_max = 1}; }
    /// Node 0 offers 60 MB to the first `count` bars. Returns the bytes that it has queued.
    std::size_t flood_bars(std::size_t count) {
        const std::string payload(20'000, 'x');
        std::size_t queued = 0;
        for (std::size_t i = 0; i < 3000; ++i) {
            queued += topics[0]->publish(bar(i % count), text(payload)).value().queued;
            if (i % 10 == 0) world.network.run_for(2ms);
        }
        return queued * payload.size();
    }
    void hang_in_own_mailboxes(std::size_t count) {
        for (std::size_t i = 0; i < count; ++i)
            keep(topics[1]->subscribe(bar(i), note_path(), hung_options()));
        ASSERT_TRUE(wait(subscribed(1, bar(count - 1))));
        world.network.run_for(100ms);
        flood_bars(count);
    }
    void publish_orders(std::size_t count) {
        ASSERT_TRUE(wait(subscribed(1, "orders")));
        for (std::size_t i = 0; i < count; ++i) {
            ASSERT_EQ(topics[0]->publish("orders", text(next_text())).value().queued, 1U) << i;
            world.network.run_for(2ms);
        }
    }
};

TEST_F(TopicShares, AThousandHungMailboxesCostAnotherTopicNothing) {
    keep(topics[1]->subscribe("orders", in_order()));
    hang_in_own_mailboxes(1000);
    publish_orders(700);
    EXPECT_EQ(heard, 700U);
}

TEST_F(TopicShares, AMailboxThatIsBrieflyFullHasItsShareBesideHungOnes) {
    keep(topics[1]->subscribe("orders", in_order(), {.executor = busy.get_executor(), .tells_max = 1}));
    hang_in_own_mailboxes(10);
    publish_orders(35);
    busy.poll();
    EXPECT_EQ(heard, 35U);
}

TEST_F(TopicShares, AHungMailboxOfAllTopicsSparesSubscribersWithTheirOwnQueue) {
    start(1, hung_options());
    for (std::size_t i = 0; i < 10; ++i) keep(topics[1]->subscribe(bar(i), note_path()));
    const auto typed = topics[1]->subscribe<SharesOrder>("lots").value();
    keep(topics[1]->subscribe("orders", in_order(), on_worker()));
    ASSERT_TRUE(wait(subscribed(1, "orders")));
    flood_bars(10);
    publish_orders(700);
    EXPECT_EQ(heard, 700U);

    long lots = 0;
    typed.async_next(1s, [&lots](const result<SharesOrder>& order) { lots = order ? order->lots : -1; });
    topics[0]->publish_value("lots", SharesOrder{7}).value();
    world.network.run_for(2s);
    EXPECT_EQ(lots, 7);
}

TEST_F(TopicShares, AHungSharedMailboxBoundsAllItsTopicsTogetherAndNoOther) {
    const auto bars = topics[1]->make_mailbox("bars", hung_options()).value();
    for (std::size_t i = 0; i < 1000; ++i) keep(bars.subscribe(bar(i), note_path()));
    keep(topics[1]->subscribe("orders", in_order()));
    ASSERT_TRUE(wait(subscribed(1, "orders")));
    EXPECT_NEAR(static_cast<double>(flood_bars(500)), 48 << 20, 1 << 20);
    EXPECT_EQ(topics[0]->publish(bar(999), {}).value().dropped, 1U) << "although it has nothing outstanding";
    publish_orders(100);
    EXPECT_EQ(heard, 100U);
}

TEST_F(TopicShares, CallsThatWaitForAHungMailboxLeaveOtherTopicsTheirBurst) {
    keep(topics[1]->subscribe("orders", [](const Delivery&) {}));
    stall();
    const Outcome waiting = publish_later("slow");
    const std::string payload(20'000, 'x');
    for (int i = 0; i < 350; ++i)
        ASSERT_EQ(topics[0]->publish("orders", text(payload)).value().queued, 1U) << i;
    EXPECT_FALSE(waiting->has_value());
}

TEST_F(TopicShares, AQuietTopicHasRoomBesideOneThatFillsTheWindow) {
    keep(topics[1]->subscribe("slow", [this](const Delivery&) { world[1].runtime->spend(20ms); }));
    keep(topics[1]->subscribe("orders", note_path()));
    ASSERT_TRUE(wait(subscribed(1, "orders")));
    fill("slow");
    for (int i = 0; i < 100; ++i) ASSERT_EQ(topics[0]->publish("orders", text("buy")).value().queued, 1U);
    EXPECT_TRUE(world.run_until([&] { return paths.size() == 100; }));
}

TEST_F(TopicShares, ASharedMailboxKeepsTheOrderAcrossTopicsAndHasOneLimit) {
    const MailboxOptions options{
        .executor = busy.get_executor(), .tells_max = 3, .overflow = MailboxOverflow::Reject};
    const auto bars = topics[1]->make_mailbox("bars", options).value();
    for (const std::size_t i : {0U, 1U, 1U, 2U, 3U}) keep(bars.subscribe(bar(i), note_path()));
    ASSERT_TRUE(wait(subscribed(1, bar(3))));
    for (const std::size_t i : {2U, 1U, 0U, 3U}) topics[0]->publish(bar(i), {}).value();
    world.network.run_for(100ms);
    EXPECT_EQ(metric(1, "node.mailbox.dropped.full"), 1) << "two subscriptions of a topic take one place";

    kept[0].end();
    busy.poll();
    EXPECT_THAT(paths,
                testing::ElementsAre("/system/topic/bars/2", "/system/topic/bars/1", "/system/topic/bars/1"));
    EXPECT_EQ(metric(1, "sharding.topics.dropped.unsubscribed"), 1);
}

TEST_F(TopicShares, ASharedMailboxLastsAsLongAsItsSubscriptions) {
    keep(topics[1]
             ->make_mailbox("bars", {.tells_max = 10, .worker = 0})
             .value()
             .subscribe("slow", in_order()));
    ASSERT_TRUE(wait(subscribed(1, "slow")));
    ASSERT_TRUE(wait(publish_later("slow")));
    ASSERT_TRUE(world.run_until([&] { return heard == 1; }));

    worker(1).pause();
    fill("slow");
    const Outcome waiting = publish_later("slow");
    kept.clear();
    EXPECT_TRUE(wait(waiting));
    worker(1).resume();
    world.network.run_for(1s);
    EXPECT_EQ(heard, 1U);
    EXPECT_GT(metric(1, "node.mailbox.dropped.ended"), 0);
}

TEST_F(TopicShares, ASharedMailboxRefusesBadInputAndOutlivesItsTopics) {
    EXPECT_EQ(topics[1]->make_mailbox("", on_worker()).error(), Errc::invalid_argument);
    EXPECT_THAT(topics[1]->make_mailbox("bars", {}).error().message(),
                testing::HasSubstr("topic-mailbox/bars"));
    const auto bars = topics[1]->make_mailbox("bars", on_worker()).value();
    EXPECT_EQ(bars.subscribe("", note_path()).error(), Errc::invalid_argument);
    EXPECT_EQ(bars.subscribe("news", {}).error(), Errc::invalid_argument);
    topics[1].reset();
    EXPECT_EQ(bars.subscribe("news", note_path()).error(), Errc::closed);
}

TEST(TopicReceipt, TheShortFormListsFewTopicsAndStandsForAllBeyondThat) {
    topics::HeldTopics receipt;
    for (std::uint32_t key = 0; key < topics::HeldTopics::held_max; ++key)
        receipt.held.push_back(topics::TopicKey{key});
    EXPECT_EQ(receipt.short_form().held, receipt.held);
    receipt.held.push_back(topics::TopicKey{topics::HeldTopics::held_max});
    EXPECT_EQ(receipt.short_form().encode(), "\1");
}

TEST(TopicWaitingCopies, ManyHeldTopicsLeaveRoomForFirstCopiesAndForTopicsThatAreNotHeld) {
    topics::WaitingCopies waiting;
    const auto fill = [&waiting](std::uint32_t topic, bool is_held) {
        std::size_t count = 0;
        for (; waiting.has_room(topics::TopicKey{topic}, is_held); ++count)
            waiting.push({{.key = topics::TopicKey{topic}, .bytes = std::size_t{16} << 10U}});
        return count;
    };
    for (std::uint32_t topic = 0; topic < 1000; ++topic) fill(topic, true);
    EXPECT_EQ(fill(1000, true), 1U);
    EXPECT_GT(fill(1001, false), 1000U);
}

TEST(TopicWaitingCopies, TheTopicsOfAHeldFilterLeaveTheReserveOfEntitiesToOthers) {
    using topics::TopicKey;
    const topics::FilterKeys with_room{TopicKey{1}};
    const topics::FilterKeys both{TopicKey{1}, TopicKey{2}};
    topics::Window window{Topics::window_bytes};
    window.on_mark_sent();
    window.on_receipt({.held = {TopicKey{2}}});

    topics::WaitingCopies waiting;
    const auto offer = [&](std::uint32_t topic, const topics::FilterKeys& filters) {
        const TopicKey party = window.party_of({TopicKey{topic}, filters});
        if (!waiting.has_room_for_committed(party)) return false;
        waiting.push({.message = {.key = TopicKey{topic}, .bytes = std::size_t{1} << 20U},
                      .is_committed = true,
                      .party = party});
        return true;
    };
    std::uint32_t taken = 0;
    while (offer(10 + taken, both)) ++taken;
    EXPECT_EQ(taken, 65U) << "one copy may exceed the limit";
    EXPECT_TRUE(offer(3, with_room));
    waiting.pop(TopicKey{10});
    waiting.pop(TopicKey{11});
    EXPECT_TRUE(offer(10, both));
}

TEST(TopicWaitingCopies, ReleasesTheOldestFirstAndSkipsTheRestOfARefusedTopic) {
    topics::WaitingCopies waiting;
    std::size_t number = 0;
    for (const std::uint32_t topic : {3U, 2U, 1U, 2U, 3U})
        waiting.push({{.key = topics::TopicKey{topic}, .bytes = ++number}});
    std::vector<std::size_t> offered;
    waiting.release([&](const topics::Copy& copy) {
        offered.push_back(copy.message.bytes);
        return copy.message.key != topics::TopicKey{2};
    });
    EXPECT_THAT(offered, testing::ElementsAre(1, 2, 3, 5));
    EXPECT_EQ(waiting.take_if([](const topics::Copy&) { return true; }).size(), 2U);
}

TEST(TopicReceipt, TheLongFormListsEveryTopicThatANodeCanHave) {
    topics::HeldTopics receipt;
    for (std::uint32_t topic = 0; topic < Topics::subscribed_max; ++topic) {
        receipt.held.push_back(topics::TopicKey{topic * 77});
        receipt.mailboxes.push_back(static_cast<std::uint16_t>(topic / 3));
    }
    EXPECT_TRUE(topics::HeldTopics::decode(receipt.encode()) == receipt);
    receipt.mailboxes.back() = Topics::subscribed_max;
    EXPECT_FALSE(topics::HeldTopics::decode(receipt.encode()));
}

} // namespace
} // namespace muster::test
