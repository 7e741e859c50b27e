// SPDX-License-Identifier: Apache-2.0
/// The warnings of losses that a program can easily overlook.
#include "topic_fixture.hpp"
#include <boost/asio/use_future.hpp>

namespace muster::test::topic_warnings {
namespace {

struct Note {
    static constexpr auto manifest = "note";
    int number = 0;
};

using TopicWarnings = TopicFlow;

TEST_F(TopicWarnings, DroppedPublicationsGetOneAMinute) {
    const auto warnings = [this] { return world[0].log->count("sharding.topics.publication_dropped"); };
    keep(topics[1]->subscribe("quick", [](const Delivery&) {}));
    ASSERT_TRUE(wait(subscribed(1, "quick")));
    EXPECT_EQ(topics[0]->publish("quick", text("")).value().queued, 1U);
    EXPECT_EQ(warnings(), 0U);

    const auto burst = [&] {
        std::size_t dropped = 0;
        for (int i = 0; i < 1000; ++i)
            dropped += topics[0]->publish("quick", text(next_text())).value().dropped;
        EXPECT_GT(dropped, 1U);
        world.network.run_for(31s);
        return warnings();
    };
    EXPECT_EQ(burst(), 1U);
    EXPECT_EQ(burst(), 1U);
    EXPECT_EQ(burst(), 2U);
}

TEST_F(TopicWarnings, ReadersThatMeetAGapGetOneAMinuteTogether) {
    const std::array readers{topics[1]->subscribe<Note>("notes", 2).value(),
                             topics[1]->subscribe<Note>("notes", 2).value()};
    ASSERT_TRUE(wait(subscribed(1, "notes")));
    const auto overflow = [&](Duration then) {
        for (int i = 0; i < 5; ++i) topics[0]->publish_value("notes", Note{i}).value();
        world.network.run_for(1s);
        int gaps = 0;
        for (const auto& reader : readers)
            reader.async_next({}, [&](const result<Note>& note) { gaps += note ? 0 : 1; });
        world.network.run_for(then);
        EXPECT_EQ(gaps, 2);
        return world[1].log->count("sharding.topics.reader_behind");
    };
    EXPECT_EQ(overflow(1s), 1U);
    EXPECT_EQ(overflow(60s), 1U);
    EXPECT_EQ(overflow(1s), 2U);
}

TEST_F(TopicWarnings, ASubscriptionThatIsNotKeptGetsOneAMinute) {
    const auto warnings = [this] { return world[1].log->count("node.subscription.dropped"); };
    keep(topics[1]->subscribe("kept", [](const Delivery&) {}));
    world.network.run_for(10ms);
    kept.clear();
    topics[1]->subscribe("ended", [](const Delivery&) {}).value().end();
    {
        const auto brief = topics[1]->subscribe("brief", [](const Delivery&) {}).value();
        EXPECT_TRUE(topics[1]->async_subscribed("brief", 1s, boost::asio::use_future).valid());
    }
    EXPECT_EQ(warnings(), 0U);

    for (int i = 0; i < 3; ++i)
        static_cast<void>(topics[1]->subscribe("news", [](const Delivery&) {}).value());
    EXPECT_EQ(warnings(), 1U);
    world.network.run_for(61s);
    worker(1).post([this] { const auto local = topics[1]->subscribe<Note>("notes").value(); });
    world.network.run_for(1s);
    EXPECT_EQ(warnings(), 2U);
}

} // namespace
} // namespace muster::test::topic_warnings
