// SPDX-License-Identifier: Apache-2.0
/// Subscriptions with a TopicFilter, on simulated nodes.
#include "topic_fixture.hpp"
#include "topics/update.hpp"
#include <gmock/gmock.h>
#include <muster/net/runtime.hpp>

namespace muster::test::filters {
namespace {

using boost::asio::awaitable;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::UnorderedElementsAre;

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

class Filters : public TopicFlow {
protected:
    /// Notes the topic of each message, after `front`.
    Dispatcher::Handler note(const std::string& front = {}) {
        return [this, front](const Delivery& message) {
            paths.push_back(front + std::string{Topics::topic_of(message)});
        };
    }
    /// From node 0. Returns the number of nodes that got it.
    std::size_t publish(std::string_view topic) {
        const std::size_t queued = topics[0]->publish(topic, text("")).value().queued;
        world.network.run_for(100ms);
        return queued;
    }
    template <class Read>
    result<Read> next(const TopicSubscription<Read>& reader) {
        std::optional<result<Read>> read;
        reader.async_next(1s, [&read](const result<Read>& price) { read = price; });
        world.run_until([&] { return read.has_value(); });
        return read.value();
    }
    /// Node 1 gets a subscriber of `bars` whose worker stands still.
    void stall_bars() {
        keep(topics[1]->subscribe(bars, in_order(), {.tells_max = 10, .worker = 0}));
        ASSERT_TRUE(wait(subscribed(1, bars)));
        worker(1).pause();
    }
    std::string new_bar() const { return "bars/" + std::to_string(sent); }
    /// Node 0 awaits publications to new topics. Returns the first that has to wait.
    Outcome publish_until_one_waits() {
        Outcome last;
        do {
            last = publish_later(new_bar());
            world.network.run_for(10ms);
        } while (last->has_value() && sent < 200);
        return last;
    }

    const TopicFilter bars{"bars/+"};
};

TEST_F(Filters, SendOneCopyToEachNodeWithAMatchAndNoneToAnother) {
    start(2);
    const TopicFilter all_bars{"bars/#"};
    const TopicFilter pubs{"pubs/#"};
    keep(topics[1]->subscribe("bars/7", note("name ")));
    keep(topics[1]->subscribe(bars, note("level ")));
    keep(topics[1]->subscribe(all_bars, note("rest ")));
    keep(topics[2]->subscribe(pubs, note("other ")));
    ASSERT_TRUE(wait(subscribed(1, all_bars)));
    ASSERT_TRUE(wait(subscribed(2, pubs)));

    EXPECT_EQ(topics[0]->subscribing_nodes("bars/7"), 1U);
    EXPECT_EQ(publish("bars/7"), 1U);
    EXPECT_EQ(publish("bars"), 1U);
    EXPECT_EQ(publish("inns/7"), 0U);
    keep(topics[0]->subscribe(bars, note("own ")));
    EXPECT_EQ(publish("bars/8"), 2U);
    EXPECT_THAT(paths, UnorderedElementsAre("name bars/7", "level bars/7", "rest bars/7", "rest bars",
                                            "own bars/8", "level bars/8", "rest bars/8"));
    EXPECT_EQ(metric(2, "sharding.topics.dropped.unsubscribed"), 0);

    kept.clear();
    world.network.run_for(1s);
    EXPECT_EQ(publish("bars/7"), 0U);
}

TEST_F(Filters, ANameHasNoWildcards) {
    keep(topics[1]->subscribe("bars/+", note()));
    ASSERT_TRUE(wait(subscribed(1, "bars/+")));
    EXPECT_EQ(wait(subscribed(1, bars)).error(), Errc::not_found);
    EXPECT_EQ(publish("bars/7"), 0U);
    EXPECT_EQ(publish("bars/+"), 1U);
    EXPECT_THAT(paths, ElementsAre("bars/+"));
}

TEST_F(Filters, ASharedMailboxCallsEachMatchingSubscriberOnce) {
    const auto desk = topics[1]->make_mailbox("desk", on_worker()).value();
    const TopicFilter all{"#"};
    keep(desk.subscribe("bars/7", note("name ")));
    keep(desk.subscribe(bars, note("level ")));
    keep(desk.co_subscribe(all, [noted = note("all ")](const Delivery& message) -> awaitable<void> {
        noted(message);
        co_return;
    }));
    ASSERT_TRUE(wait(subscribed(1, all)));
    publish("bars/7");
    publish("pubs");
    EXPECT_THAT(paths, UnorderedElementsAre("name bars/7", "level bars/7", "all bars/7", "all pubs"));
}

TEST_F(Filters, ATypedCoroutineInAMailboxGetsWhatFitsAndLearnsItsTopic) {
    start(2);
    const auto handler = [this](const Price& price, const Delivery& message) -> awaitable<void> {
        auto pause = worker(1).sleep_for(10ms);
        const result<void> slept = co_await std::move(pause);
        EXPECT_TRUE(slept);
        EXPECT_TRUE(worker(1).in_runtime_thread());
        paths.push_back(std::string{Topics::topic_of(message)} + " " + std::to_string(price.cents));
    };
    keep(topics[1]->subscribe<Price>(bars, handler, on_worker()));
    ASSERT_TRUE(wait(subscribed(1, bars)));
    topics[2]->publish_value("bars/1", SwappedPrice{.shares = 7, .cents = 99}).value();
    topics[0]->publish_value("bars/2", Price{.cents = 120}).value();
    topics[0]->publish("bars/3", text("another manifest")).value();
    topics[0]->publish_value("bars/4", Price{.cents = 130}).value();
    world.network.run_for(1s);
    EXPECT_THAT(paths, ElementsAre("bars/2 120", "bars/4 130"));
    EXPECT_EQ(metric(1, "node.messages.dropped.misfit"), 1);
}

TEST_F(Filters, ReadNoOtherTypeThatTheirOwnNodePublishesUnderTheManifest) {
    const auto reader = topics[0]->subscribe<Price>(bars).value();
    ASSERT_TRUE(wait(subscribed(0, bars)));
    topics[0]->publish_value("bars/1", SwappedPrice{.shares = 7, .cents = 99}).value();
    topics[0]->publish_value("bars/2", Price{.cents = 120}).value();
    EXPECT_EQ(next(reader).value().cents, 120);
    EXPECT_EQ(metric(0, "node.messages.dropped.misfit"), 1);
}

TEST_F(Filters, AReaderHasOneQueueForAllItsTopics) {
    const auto reader = topics[1]->subscribe<Price>(bars, 2).value();
    ASSERT_TRUE(wait(subscribed(1, bars)));
    for (long n = 1; n <= 3; ++n)
        topics[0]->publish_value("bars/" + std::to_string(n), Price{.cents = n}).value();
    world.network.run_for(1s);
    EXPECT_EQ(next(reader).error(), Errc::limit_reached);
    EXPECT_EQ(next(reader).value().cents, 2);
    EXPECT_EQ(next(reader).value().cents, 3);
}

TEST_F(Filters, AReaderLearnsTheTopicOfEachMessageAlsoAfterAGap) {
    const auto reader = topics[1]->subscribe<WithTopic<Price>>(bars, 2).value();
    ASSERT_TRUE(wait(subscribed(1, bars)));
    for (long n = 1; n <= 3; ++n) {
        topics[0]->publish_value("bars/" + std::to_string(n), Price{.cents = n}).value();
        world.network.run_for(100ms);
    }
    EXPECT_EQ(next(reader).error(), Errc::limit_reached);
    for (long n = 2; n <= 3; ++n) {
        const WithTopic<Price> read = next(reader).value();
        EXPECT_EQ(read.topic, "bars/" + std::to_string(n));
        EXPECT_EQ(read.message.cents, n);
    }
}

TEST_F(Filters, AnAwaitedOneWaitsForEveryMemberAndMissesNoLaterMessage) {
    world.network.run_for(1s);
    world[0].runtime->pause();
    keep(topics[1]->subscribe(bars, note()));
    const result<void> early = wait(subscribed(1, bars, 100ms));
    EXPECT_EQ(early.error(), Errc::timed_out);
    EXPECT_EQ(early.error().subject, "filter bars/+");
    world[0].runtime->resume();
    ASSERT_TRUE(wait(subscribed(1, bars)));
    publish("bars/7");
    EXPECT_THAT(paths, ElementsAre("bars/7"));
}

TEST_F(Filters, GetWhatANewTopicsPublishesBeforeItKnowsThem) {
    keep(topics[1]->subscribe(bars, note()));
    ASSERT_TRUE(wait(subscribed(1, bars)));
    start(2);
    for (const char* const topic : {"bars/1", "pubs/2", "bars/3"})
        EXPECT_EQ(topics[2]->publish(topic, {}).value().queued, 0U);
    world.network.run_for(2s);
    EXPECT_THAT(paths, ElementsAre("bars/1", "bars/3"));
    EXPECT_EQ(metric(1, "sharding.topics.dropped.unsubscribed"), 0);
}

TEST_F(Filters, AFullMailboxHasOneLimitForAllItsTopicsAndHoldsBackNoOther) {
    keep(topics[1]->subscribe(TopicFilter{"#"}, [](const Delivery&) {}));
    stall_bars();
    const Outcome waiting = publish_until_one_waits();
    EXPECT_FALSE(waiting->has_value());
    EXPECT_LT(sent * 20'000, 4 * Topics::held_window_bytes);

    const std::string large(20'000, 'x');
    for (int i = 0; i < 50; ++i) {
        const auto other = std::make_shared<Outcome::element_type>();
        topics[0]->async_publish("pubs/1", text(large), record(other));
        ASSERT_TRUE(wait(other));
    }
    EXPECT_FALSE(waiting->has_value());

    worker(1).resume();
    EXPECT_TRUE(wait(waiting));
    EXPECT_TRUE(world.run_until([&] { return heard == sent; }));
}

TEST_F(Filters, APublishThatCannotWaitStopsAtTheLimitOfOneTopicAndLosesNothingQueued) {
    stall_bars();
    for (std::size_t dropped = 0; dropped == 0; world.network.run_for(2ms)) {
        ASSERT_LT(sent, 1000U);
        const std::string topic = new_bar();
        dropped = topics[0]->publish(topic, text(next_text())).value().dropped;
    }
    EXPECT_NEAR(static_cast<double>(--sent * 20'000), 12 << 20, 1 << 20);
    worker(1).resume();
    EXPECT_TRUE(world.run_until([&] { return heard == sent; }));
}

TEST_F(Filters, TheEndOfAFullOneFreesThePublisher) {
    keep(topics[1]->subscribe(TopicFilter{"#"}, [](const Delivery&) {}));
    stall_bars();
    const Outcome waiting = publish_until_one_waits();
    ASSERT_FALSE(waiting->has_value());
    kept.pop_back();
    EXPECT_TRUE(wait(waiting));
    worker(1).resume();
}

TEST_F(Filters, AnInvalidOneGetsAnErrorThatSaysWhy) {
    const auto error = [this](const std::string& filter) {
        return topics[1]->subscribe(TopicFilter{filter}, note()).error();
    };
    for (const char* const filter : {"", "a+", "a/+b/c", "a#", "a/#/b", "#/", "++", "a/\x01", "\xff/#"})
        EXPECT_EQ(error(filter), Errc::invalid_argument) << filter;
    EXPECT_THAT(error("a/+b").message(), HasSubstr("a wildcard must be a whole level"));
    EXPECT_THAT(error("#/b").message(), HasSubstr("# must be the last level"));
    EXPECT_EQ(wait(subscribed(1, TopicFilter{"a+"})).error(), Errc::invalid_argument);

    const std::string deepest = std::string(Topics::filter_levels_max - 1, '/') + "+";
    const std::string longest = std::string(Topics::name_bytes_max - 2, 'x') + "/#";
    for (const std::string& filter : {deepest, longest}) {
        keep(topics[1]->subscribe(TopicFilter{filter}, note()));
        EXPECT_TRUE(wait(subscribed(1, TopicFilter{filter})));
        EXPECT_EQ(error("/" + filter), Errc::too_large);
    }
}

TEST_F(Filters, CountAgainstTheLimitOfTopics) {
    topics[0].reset();
    keep(topics[1]->subscribe(bars, note()));
    for (std::size_t n = 1; n < Topics::subscribed_max; ++n)
        keep(topics[1]->subscribe(std::to_string(n), note()));
    const Error error = topics[1]->subscribe(TopicFilter{"#"}, note()).error();
    EXPECT_EQ(error, Errc::limit_reached);
    EXPECT_EQ(error.subject, "filter #");
    EXPECT_TRUE(topics[1]->subscribe(bars, note()));
    topics[1].reset();
}

/// Node 2 sends and acknowledges updates as the Topics of 0.15.0 do.
class FiltersBesideAnOldMember : public Filters {
protected:
    void start_old() {
        const auto acknowledge = [](const Delivery& message) {
            const topics::Update update = topics::decode_update(message.text()).value();
            const std::string bytes = encode(topics::Update{instance, update.from});
            if (message.is_question()) message.reply("complete", payload_of(bytes));
        };
        keep(world[2].daemon().receive(std::string{path}, acknowledge));
        send_old("update2");
    }
    void send_old(std::string_view manifest) {
        const std::string bytes = encode(topics::Update{instance});
        world[2].daemon().async_ask(world[1].address(),
                                    {.target_path = path, .manifest = manifest, .payload = payload_of(bytes)},
                                    1s, [](const result<Answer>&) {});
        world.network.run_for(2s);
    }

    static constexpr std::string_view path = "/temp/ask/muster/topics";
    static constexpr topics::Instance instance{1};
};

TEST_F(FiltersBesideAnOldMember, AreRefusedUntilItHasGoneAndNamesAreNot) {
    start_old();
    const Error error = topics[1]->subscribe(bars, note()).error();
    EXPECT_EQ(error, Errc::not_supported);
    EXPECT_THAT(error.message(), HasSubstr(world[2].address().to_string() + " runs muster 0.15.0"));
    keep(topics[1]->subscribe("bars/7", note()));
    EXPECT_TRUE(wait(subscribed(1, "bars/7")));
    EXPECT_EQ(world[1].log->count("sharding.topics.filters_ignored"), 0U);

    send_old("goodbye");
    EXPECT_TRUE(topics[1]->subscribe(bars, note()));
}

TEST_F(FiltersBesideAnOldMember, ReportOneErrorWhenItAppearsAndGoOn) {
    std::vector<Errc> errors;
    const TopicFilter watched{"bars/+", [&errors](const Error& error) { errors.push_back(error.code); }};
    keep(topics[1]->subscribe(watched, note(), on_worker()));
    const auto reader = topics[1]->subscribe<Price>(bars).value();
    const auto plain = topics[1]->subscribe<Price>("bars/7").value();
    ASSERT_TRUE(wait(subscribed(1, bars)));
    reader.async_next({}, [&errors](const result<Price>& read) { errors.push_back(read.error().code); });

    start_old();
    EXPECT_THAT(errors, ElementsAre(Errc::not_supported, Errc::not_supported));
    EXPECT_EQ(wait(subscribed(1, bars)).error(), Errc::not_supported);
    topics[0]->publish_value("bars/7", Price{.cents = 120}).value();
    EXPECT_EQ(next(reader).value().cents, 120);
    EXPECT_EQ(next(plain).value().cents, 120);
    world.network.run_for(1s);
    EXPECT_THAT(paths, ElementsAre("bars/7"));
    EXPECT_EQ(world[1].log->count("sharding.topics.filters_ignored"), 1U);
}

TEST_F(FiltersBesideAnOldMember, OneThatCameBeforeItsAnswerReportsTheErrorToo) {
    start_old();
    start(1);
    std::size_t errors = 0;
    keep(topics[1]->subscribe(TopicFilter{"bars/+", [&errors](const Error&) { ++errors; }}, note()));
    EXPECT_EQ(wait(subscribed(1, bars)).error(), Errc::not_supported);
    world.network.run_for(1s);
    EXPECT_EQ(errors, 1U);
}

} // namespace
} // namespace muster::test::filters
