// SPDX-License-Identifier: Apache-2.0
#include <muster/sharding/topics.hpp>

#include "../node/world.hpp"
#include "topics/directory.hpp"
#include <deque>
#include <gmock/gmock.h>

namespace muster::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class TopicsOfFour : public testing::Test {
protected:
    struct Listener {
        std::vector<std::string> heard;
        Registration subscription;
    };

    void SetUp() override {
        world.start_all(4);
        ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
        for (std::size_t i = 0; i < 4; ++i) start(i);
    }
    void start(std::size_t node) { topics[node].emplace(Topics::start(world[node].daemon()).value()); }
    Listener& listen(std::size_t node, std::string_view topic) {
        Listener& listener = listeners.emplace_back();
        const auto hear = [&listener](const Delivery& said) { listener.heard.emplace_back(said.text()); };
        listener.subscription = topics[node]->subscribe(topic, hear).value();
        return listener;
    }
    bool knows(std::size_t node, std::string_view topic, std::size_t nodes) {
        return world.run_until([&] { return topics[node]->subscribing_nodes(topic) == nodes; });
    }
    void run_for(Duration time) {
        world.run_until([] { return false; }, time);
    }
    std::int64_t metric(std::size_t node, std::string_view name) {
        return world[node].runtime->metrics().value(name);
    }

    World world;
    std::array<std::optional<Topics>, 5> topics;
    std::deque<Listener> listeners;
};

TEST_F(TopicsOfFour, SendOneCopyToEachSubscribingNode) {
    const auto &local = listen(0, "news"), &first = listen(1, "news"), &second = listen(1, "news");
    const auto& other = listen(2, "sport");
    ASSERT_TRUE(knows(0, "news", 2));
    EXPECT_EQ(topics[0]->publish("news", text("hello")).value().queued, 2U);
    EXPECT_EQ(topics[0]->publish("weather", text("rain")).value().queued, 0U);
    run_for(1s);
    for (const Listener* one : {&local, &first, &second}) EXPECT_THAT(one->heard, ElementsAre("hello"));
    EXPECT_THAT(other.heard, IsEmpty());
    EXPECT_EQ(metric(2, "sharding.topics.dropped.unsubscribed"), 0);
    EXPECT_EQ(metric(0, "sharding.topics.published"), 2);
}

TEST_F(TopicsOfFour, KeepTheOrderOfAPublisherAcrossACutLink) {
    const auto& listener = listen(1, "news");
    ASSERT_TRUE(knows(0, "news", 1));
    std::vector<std::string> sent;
    for (int i = 0; i < 300; ++i) {
        if (i == 100) world.cut({world.hosts[0]}, {world.hosts[1]});
        if (i == 200) world.heal();
        ASSERT_EQ(topics[0]->publish("news", text(sent.emplace_back(std::to_string(i)))).value().queued, 1U);
        run_for(5ms);
    }
    run_for(5s);
    EXPECT_EQ(listener.heard, sent);
}

TEST_F(TopicsOfFour, StopSendingWhenTheLastSubscriberOfANodeEnds) {
    auto &first = listen(1, "news"), &second = listen(1, "news");
    ASSERT_TRUE(knows(0, "news", 1));
    first.subscription.end();
    run_for(1s);
    topics[0]->publish("news", text("one")).value();
    run_for(1s);
    EXPECT_THAT(first.heard, IsEmpty());
    EXPECT_THAT(second.heard, ElementsAre("one"));
    second.subscription.end();
    topics[0]->publish("news", text("two")).value();
    EXPECT_TRUE(knows(0, "news", 0));
    run_for(1s);
    EXPECT_EQ(metric(1, "sharding.topics.dropped.unsubscribed"), 1);
}

TEST_F(TopicsOfFour, TellAJoinerOfEarlierSubscriptions) {
    for (int i = 0; i < 1000; ++i) listen(1, "room-" + std::to_string(i));
    world.add_host();
    world.start(4);
    start(4);
    listen(4, "early");
    for (int i = 0; i < 1000; ++i) ASSERT_TRUE(knows(4, "room-" + std::to_string(i), 1));
    EXPECT_TRUE(knows(0, "early", 1));
}

TEST_F(TopicsOfFour, StartOverWhenANodeReplacesItsTopics) {
    listen(0, "news");
    listen(1, "old");
    ASSERT_TRUE(knows(0, "old", 1));
    topics[1].reset();
    EXPECT_TRUE(knows(0, "old", 0));
    start(1);
    listen(1, "new");
    EXPECT_TRUE(knows(0, "new", 1));
    EXPECT_TRUE(knows(1, "news", 1));
}

TEST_F(TopicsOfFour, ForgetARemovedMember) {
    listen(3, "news");
    ASSERT_TRUE(knows(0, "news", 1));
    world.cut({world.hosts[3]}, {world.hosts[0], world.hosts[1], world.hosts[2]});
    EXPECT_TRUE(knows(0, "news", 0));
    EXPECT_TRUE(world[0].saw<MemberRemoved>(world[3].unique_address()));
}

TEST_F(TopicsOfFour, IsolateASubscriberThatThrows) {
    const auto thrower =
        topics[1]->subscribe("news", [](const Delivery&) { throw std::runtime_error{"no"}; }).value();
    const auto& listener = listen(1, "news");
    ASSERT_TRUE(knows(0, "news", 1));
    topics[0]->publish("news", text("hello")).value();
    run_for(1s);
    EXPECT_THAT(listener.heard, ElementsAre("hello"));
    EXPECT_EQ(world[1].log->count("sharding.subscriber.threw"), 1U);
}

TEST_F(TopicsOfFour, ReportAFullQueueOrWaitForRoom) {
    std::size_t heard = 0;
    const auto counter = topics[1]->subscribe("news", [&](const Delivery&) { ++heard; }).value();
    ASSERT_TRUE(knows(0, "news", 1));
    const std::string large(200'000, 'x');
    std::size_t queued = 0;
    while (topics[0]->publish("news", text(large)).value().dropped == 0) ASSERT_LT(++queued, 10'000U);
    EXPECT_EQ(metric(0, "sharding.topics.dropped.not_queued"), 1);
    std::optional<result<void>> outcome;
    topics[0]->async_publish("news", text(large), [&](result<void> done) { outcome = std::move(done); });
    EXPECT_TRUE(world.run_until([&] { return outcome && heard == queued + 1; }));
    EXPECT_TRUE(outcome.value());
}

TEST_F(TopicsOfFour, RefuseBadNamesAndLimits) {
    const auto ignore = [](const Delivery&) {};
    EXPECT_EQ(topics[0]->subscribe("", ignore).error(), Errc::invalid_argument);
    EXPECT_EQ(topics[0]->subscribe("news", {}).error(), Errc::invalid_argument);
    EXPECT_EQ(topics[0]->publish("a\nb", {}).error(), Errc::invalid_argument);
    EXPECT_THAT(topics[0]->publish(std::string(256, 'x'), {}).error().message(), HasSubstr("at most 255"));
    EXPECT_TRUE(topics[0]->publish(std::string(255, 'x'), {}));
    EXPECT_EQ(Topics::start(world[0].daemon()).error(), Errc::invalid_argument);
    for (std::size_t i = 0; i < Topics::subscribed_max; ++i)
        topics[0]->subscribe(std::to_string(i), ignore).value().detach();
    EXPECT_EQ(topics[0]->subscribe("one more", ignore).error(), Errc::limit_reached);
    EXPECT_TRUE(topics[0]->subscribe("7", ignore));
}

UniqueAddress topic_node(int number) {
    return {Address::parse("akka.tcp://test@h:" + std::to_string(number)).value(), Uid{number}};
}

/// Subscriptions change, updates and acknowledgements are lost, and directories are replaced.
TEST(TopicDirectory, ConvergesDespiteLossAndRestarts) {
    using topics::Directory;
    const std::array nodes{topic_node(1), topic_node(2)};
    for (std::uint64_t seed = 0; seed < 100; ++seed) {
        sim::Random random{seed};
        std::uint64_t instances = 0;
        std::array<std::optional<Directory>, 2> sides;
        std::array<std::set<std::string>, 2> subscribed;
        const auto restart = [&](std::size_t side) {
            sides[side].emplace(nodes[side], topics::Instance{++instances}, 8).add_member(nodes[1 - side]);
            subscribed[side].clear();
        };
        restart(0);
        restart(1);
        Instant now{};
        for (int step = 0; step < 220; ++step, now += 5s) {
            const bool is_calm = step >= 200;
            const std::size_t side = step % 2;
            for (int i = 0; i < 3 && !is_calm; ++i) {
                const std::string topic = std::to_string(random.below(8));
                const bool is_new = subscribed[side].erase(topic) == 0;
                if (is_new) subscribed[side].insert(topic);
                sides[side]->set_subscribed(topic, is_new);
            }
            if (!is_calm && random.below(30) == 0) restart(side);
            for (const auto& send : sides[side]->take_sends(now)) {
                EXPECT_LT(step, 216) << "an idle directory sends nothing";
                const auto fate = is_calm ? 2 : random.below(4);
                const auto update = topics::decode_update(encode(send.update)).value();
                if (fate != 0) {
                    ASSERT_TRUE(sides[1 - side]->on_update(nodes[side], update));
                }
                if (fate < 2)
                    sides[side]->on_failed(send.to, send.id, now);
                else
                    sides[side]->on_acknowledged(send.to, send.id, sides[1 - side]->instance(),
                                                 sides[1 - side]->progress_towards(nodes[side]));
            }
        }
        for (int number = 0; number < 8; ++number)
            for (const auto& side : sides) {
                const std::string topic = std::to_string(number);
                const auto known = side->subscribers(topic);
                ASSERT_EQ(known ? known->size() : 0, subscribed[0].count(topic) + subscribed[1].count(topic))
                    << "seed " << seed;
            }
    }
}

TEST(TopicUpdate, RejectsMalformedBytes) {
    const std::string good = encode(topics::Update{topics::Instance{1}, {}, {{"news", true}}});
    for (std::size_t length = 0; length < good.size(); ++length)
        EXPECT_EQ(topics::decode_update(good.substr(0, length)).has_value(), length == 16) << length;
    EXPECT_FALSE(topics::decode_update(good + "\2\1x"));
    EXPECT_FALSE(topics::decode_update(encode(topics::Update{})));
}

TEST(TopicsOfAFirstSeed, DeliverOnceAfterItTakesANewUid) {
    World world;
    world.add_host(), world.add_host();
    auto alone = world.config(1);
    alone.daemon.cluster.seed_nodes = {world.address_of(1)};
    SimNode& other = world.start(1, alone);
    ASSERT_TRUE(world.run_until([&] { return world.agree({&other}); }));
    SimNode& seed = world.start(0);
    const UniqueAddress before = seed.unique_address();
    Topics topics = Topics::start(seed.daemon()).value();
    int heard = 0;
    const Registration subscription = topics.subscribe("news", [&](const Delivery&) { ++heard; }).value();
    ASSERT_TRUE(world.run_until([&] { return seed.log->count("cluster.join.asking") != 0; }));
    other.kill();
    ASSERT_TRUE(world.run_until([&] { return world.agree({&seed}); }));
    ASSERT_NE(seed.unique_address(), before);
    world.run_until([] { return false; }, 1s);
    EXPECT_EQ(topics.publish("news", text("hello")).value().queued, 1U);
    world.run_until([] { return false; }, 1s);
    EXPECT_EQ(heard, 1);
}

} // namespace
} // namespace muster::test
