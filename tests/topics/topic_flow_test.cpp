// SPDX-License-Identifier: Apache-2.0
/// Topics under load, awaited subscriptions, and restarts.
#include <muster/sharding/topics.hpp>

#include "topic_fixture.hpp"
#include "topics/update.hpp"
#include "topics/window.hpp"
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <gmock/gmock.h>

namespace muster::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

TEST_F(TopicFlow, AFullMailboxHoldsBackOnlyItsTopic) {
    keep(topics[1]->subscribe("quick", [&](const Delivery& said) { paths.emplace_back(said.path()); }));
    stall();
    EXPECT_NEAR(static_cast<double>(sent * 20'000), Topics::window_bytes + (8 << 20), 500'000);
    EXPECT_TRUE(answers_within(1, 100ms));
    for (int i = 0; i < 500; ++i) {
        ASSERT_EQ(topics[0]->publish("quick", text(std::string(20'000, 'x'))).value().queued, 1U);
        world.network.run_for(2ms);
    }
    EXPECT_EQ(paths, std::vector<std::string>(500, "/system/topic/quick"));
    EXPECT_EQ(topics[0]->publish("slow", {}).value().dropped, 1U);
}

TEST_F(TopicFlow, ABurstMayFillTheTransportsQueue) {
    keep(topics[1]->subscribe("burst", [this](const Delivery&) { ++heard; }));
    ASSERT_TRUE(wait(subscribed(1, "burst")));
    const std::string payload(200, 'x');
    for (int burst = 0; burst < 2; ++burst) {
        const std::size_t before = sent;
        while (topics[0]->publish("burst", text(payload)).value().queued == 1) ++sent;
        EXPECT_GT(sent - before, Topics::window_bytes / payload.size());
        EXPECT_EQ(metric(0, "transport.tells.refused.full"), burst + 1);
        EXPECT_EQ(world[0].daemon().tell(ActorAddress::of(world[1].address(), "/user/x").value(),
                                         text(payload + payload)),
                  TellResult::Queued)
            << "another recipient passes the burst";
        ASSERT_TRUE(world.run_until([&] { return heard == sent; }));
        world.network.run_for(1s);
    }
}

TEST_F(TopicFlow, AsyncPublishGoesOnBesideTellsThatAlwaysWaitForRoom) {
    keep(topics[1]->subscribe("news", in_order()));
    keep(world[1].daemon().receive("/user/sink", [](const Delivery&) {}));
    ASSERT_TRUE(wait(subscribed(1, "news")));
    const std::string bulk(100'000, 'x');
    std::size_t streams = 100;
    const std::function<void(const result<void>&)> stream = [&](const result<void>& queued) {
        if (!queued || sent == 500) return static_cast<void>(--streams);
        world[0].daemon().async_tell(ActorAddress::of(world[1].address(), "/user/sink").value(), text(bulk),
                                     stream);
    };
    const std::function<void(const result<void>&)> publish = [&](const result<void>& queued) {
        ASSERT_TRUE(queued);
        if (sent == 500) return;
        for (int i = 1; i < 50; ++i) publish_later("news");
        topics[0]->async_publish("news", text(next_text()), publish);
    };
    for (std::size_t i = 0; i < streams; ++i) stream({});
    publish({});
    EXPECT_TRUE(world.run_until([&] { return heard == 500 && streams == 0; }, 2s)) << heard;
}

TEST_F(TopicFlow, AFloodOfPublishDoesNotStarveAsyncPublish) {
    keep(topics[1]->subscribe("flood", [](const Delivery&) {}));
    ASSERT_TRUE(wait(subscribed(1, "flood")));
    const std::string large(100'000, 'x');
    const auto flood = [&] {
        while (topics[0]->publish("flood", text(large)).value().dropped == 0) ++sent;
    };
    flood();
    const Outcome outcome = publish_later("flood");
    world.run_until([&] {
        flood();
        return outcome->has_value() || sent > 500;
    });
    EXPECT_TRUE(outcome->has_value());
}

TEST_F(TopicFlow, AFullSharedMailboxPausesNoLane) {
    start(1, MailboxOptions{.tells_max = 10, .worker = 0});
    keep(topics[1]->subscribe("slow", in_order()));
    ASSERT_TRUE(wait(subscribed(1, "slow")));
    worker(1).pause();
    fill("slow");
    EXPECT_TRUE(answers_within(1, 100ms));
    worker(1).resume();
    EXPECT_TRUE(world.run_until([&] { return heard == sent; }));
}

TEST_F(TopicFlow, SlowHandlersOnTheLoopDelayNoAsk) {
    keep(topics[1]->subscribe("slow", [&, check = in_order()](const Delivery& message) {
        world[1].runtime->spend(20ms);
        check(message);
    }));
    ASSERT_TRUE(wait(subscribed(1, "slow")));
    fill("slow");
    world.network.run_for(2s); // the transport hands over only about 100 kB between two such calls
    ASSERT_GT(sent - heard, 150U);
    EXPECT_TRUE(answers_within(1, 1s));
    EXPECT_TRUE(wait(publish_later("slow")));
    EXPECT_TRUE(world.run_until([&] { return heard == sent; }));
}

TEST_F(TopicFlow, AsyncPublishWaitsForTheSubscriberAndKeepsTheOrder) {
    stall();
    std::vector<Outcome> outcomes(300);
    for (Outcome& outcome : outcomes) outcome = publish_later("slow");
    world.network.run_for(2100ms);
    EXPECT_FALSE(outcomes.front()->has_value());
    worker(1).resume();
    world.network.run_for(200ms);
    EXPECT_TRUE(outcomes.front()->has_value()) << "the resume comes before the next poll";
    for (const Outcome& outcome : outcomes) ASSERT_TRUE(wait(outcome));
    EXPECT_TRUE(world.run_until([&] { return heard == sent; }));
}

TEST_F(TopicFlow, AWorkerThatAwaitsEachPublicationLosesNone) {
    keep(topics[0]->subscribe("own", in_order(), {.tells_max = 10, .worker = 0}));
    std::function<void(const result<void>&)> next = [&](const result<void>& queued) {
        ASSERT_TRUE(queued);
        if (sent < 1000) topics[0]->async_publish("own", text(next_text()), next);
    };
    worker(0).post([&] { next({}); });
    EXPECT_TRUE(world.run_until([&] { return heard == 1000; }));
}

TEST_F(TopicFlow, TheEndOfTheSlowSubscriberFreesThePublisher) {
    stall();
    const Outcome outcome = publish_later("slow");
    kept.clear();
    EXPECT_TRUE(wait(outcome));
    worker(1).resume();
}

TEST_F(TopicFlow, WaitingPublicationsFailWhenTheSubscriberIsCutOff) {
    stall();
    const Outcome outcome = publish_later("slow");
    const Instant cut_at = world.network.now();
    world.cut({world.hosts[1]}, {world.hosts[0], world.hosts[2]});
    EXPECT_EQ(wait(outcome).error(), Errc::not_found);
    EXPECT_LT(world.network.now() - cut_at, 5s) << "failover-after removes the member";
    EXPECT_TRUE(wait(publish_later("slow")));
}

class TopicFlowWithoutEarlyVerdicts : public TopicFlow {
protected:
    bool has_early_verdicts() const override { return false; }
};

TEST_F(TopicFlowWithoutEarlyVerdicts, WaitingPublicationsFailBeforeASilentSubscriberIsRemoved) {
    stall();
    const Outcome outcome = publish_later("slow");
    world.cut({world.hosts[1]}, {world.hosts[0], world.hosts[2]});
    EXPECT_EQ(wait(outcome).error(), Errc::unreachable);
    const Instant before = world.network.now();
    for (int i = 0; i < 10; ++i) EXPECT_EQ(wait(publish_later("slow")).error(), Errc::unreachable);
    EXPECT_LT(world.network.now() - before, 100ms) << "later calls do not wait";
}

TEST_F(TopicFlow, WaitingPublicationsFailWhenTheSubscriberIsRemoved) {
    stall();
    const Outcome outcome = publish_later("slow");
    world.cut({world.hosts[1]}, {world.hosts[0], world.hosts[2]});
    world[0].daemon().down(world[1].address());
    EXPECT_EQ(wait(outcome).error(), Errc::not_found);
}

TEST_F(TopicFlow, WaitingPublicationsAreLimitedInBytesAndLeaveRoomForOtherTopics) {
    keep(topics[1]->subscribe("other", [](const Delivery&) {}, {.tells_max = 10, .worker = 0}));
    stall();
    fill("other");
    const std::string large(400'000, 'x');
    const auto waiting_bytes = [&](std::string_view topic) {
        std::size_t bytes = 400 * large.size();
        for (int i = 0; i < 400; ++i)
            topics[0]->async_publish(topic, text(large), [this](const result<void>& done) {
                if (!done && done.error() == Errc::limit_reached) ++heard;
            });
        world.network.run_for(10ms);
        bytes -= std::exchange(heard, 0) * large.size();
        return static_cast<double>(bytes);
    };
    EXPECT_NEAR(waiting_bytes("slow"), 128 << 20, 500'000);
    EXPECT_NEAR(waiting_bytes("other"), 64 << 20, 500'000);
}

TEST_F(TopicFlow, CancelledPublicationsFreeTheirRoomAndAreNotSent) {
    stall();
    const std::string large(400'000, '0');
    const auto publish_and_cancel = [&] {
        const Outcome outcome = std::make_shared<Outcome::element_type>();
        boost::asio::cancellation_signal signal;
        topics[0]->async_publish("slow", text(large),
                                 boost::asio::bind_cancellation_slot(signal.slot(), record(outcome)));
        signal.emit(boost::asio::cancellation_type::terminal);
        return wait(outcome).error();
    };
    for (int i = 0; i < 400; ++i) ASSERT_EQ(publish_and_cancel(), Errc::cancelled);
    const Outcome patient = publish_later("slow");
    ASSERT_EQ(publish_and_cancel(), Errc::cancelled);
    worker(1).resume();
    EXPECT_TRUE(wait(patient));
    world.network.run_for(2s);
    EXPECT_EQ(heard, sent);
}

TEST_F(TopicFlow, WaitingCallsFailWhenTheTopicsOrTheNodeEnd) {
    stall();
    const Outcome first = publish_later("slow");
    start(0);
    EXPECT_EQ(wait(first).error(), Errc::closed);
    ASSERT_TRUE(world.run_until([&] { return topics[0]->subscribing_nodes("slow") == 1; }));
    fill("slow");
    const Outcome second = publish_later("slow");
    world[0].daemon().leave();
    EXPECT_TRUE(wait(second).has_error() && second->has_value());
    ASSERT_TRUE(world.run_until([&] { return world[0].stopped.has_value(); }));
    EXPECT_EQ(wait(subscribed(0, "any")).error(), Errc::closed);
}

TEST_F(TopicFlow, ThirtyThousandSubscribersOfOneTopicComeAndGo) {
    constexpr std::size_t users = 30'000;
    for (std::size_t i = 0; i < users; ++i)
        keep(topics[1]->subscribe("all", [&](const Delivery&) { ++heard; }));
    ASSERT_TRUE(wait(subscribed(1, "all")));
    topics[0]->publish("all", {}).value();
    world.network.run_for(100ms);
    for (std::size_t i = 0; i < users; i += 2) kept[i].end();
    topics[0]->publish("all", {}).value();
    world.network.run_for(100ms);
    EXPECT_EQ(heard, users + users / 2);
    kept.clear();
    EXPECT_TRUE(world.run_until([&] { return topics[0]->subscribing_nodes("all") == 0; }));
}

TEST_F(TopicFlow, AnAwaitedSubscriptionMissesNoLaterMessage) {
    start(2);
    for (int i = 0; i < 300; ++i) {
        const std::string topic = "room-" + std::to_string(i);
        keep(topics[1]->subscribe(topic, [&](const Delivery&) { ++heard; }));
        topics[1]->async_subscribed(topic, 5s, [&, topic](const result<void>& known) {
            ASSERT_TRUE(known);
            for (const std::size_t node : {0U, 2U}) topics[node]->publish(topic, {}).value();
        });
    }
    world.network.run_for(500ms);
    EXPECT_EQ(heard, 600U);
}

TEST_F(TopicFlow, AnAwaitedSubscriptionCoversTopicsThatHaveJustStarted) {
    keep(topics[1]->subscribe("news", [](const Delivery&) {}));
    ASSERT_TRUE(wait(subscribed(1, "news")));
    start(2);
    ASSERT_TRUE(wait(subscribed(1, "news")));
    EXPECT_EQ(topics[2]->subscribing_nodes("news"), 1U);
}

TEST_F(TopicFlow, AnAwaitedSubscriptionSkipsAnUnreachableMemberWithoutTopics) {
    world.network.run_for(1s);
    world[2].runtime->pause();
    keep(topics[1]->subscribe("news", [](const Delivery&) {}));
    EXPECT_TRUE(wait(subscribed(1, "news")));
}

TEST_F(TopicFlow, AnAwaitedSubscriptionNamesTheMemberThatIsSilent) {
    world.network.run_for(1s);
    world[0].runtime->pause();
    keep(topics[1]->subscribe("news", [](const Delivery&) {}));
    const Outcome patient = subscribed(1, "news", 50s);
    const Error late = wait(subscribed(1, "news", 2s)).error();
    EXPECT_EQ(late, Errc::timed_out);
    EXPECT_THAT(late.message(), HasSubstr(world[0].address().to_string()));
    EXPECT_TRUE(wait(patient)) << "once the member is Down";
    EXPECT_EQ(wait(subscribed(1, "other")).error(), Errc::not_found);
    EXPECT_EQ(wait(subscribed(1, "")).error(), Errc::invalid_argument);
}

TEST_F(TopicFlow, AnAwaitedSubscriptionWaitsForTheJoin) {
    world.add_host();
    auto config = world.config(3);
    config.daemon.cluster.seed_nodes.clear();
    world.start(3, config);
    start(3);
    keep(topics[3]->subscribe("news", [](const Delivery&) {}));
    const Outcome patient = subscribed(3, "news", 50s);
    EXPECT_THAT(wait(subscribed(3, "news", 1s)).error().message(), HasSubstr("has not joined"));
    world[3].daemon().join(world[0].address());
    EXPECT_TRUE(wait(patient));
    EXPECT_EQ(topics[0]->subscribing_nodes("news"), 1U);
}

TEST_F(TopicFlow, ARestartedProcessGetsNothingThatWasForItsPredecessor) {
    keep(topics[1]->subscribe("news", [](const Delivery&) {}));
    ASSERT_TRUE(wait(subscribed(1, "news")));
    world.cut({world.hosts[1]}, {world.hosts[0], world.hosts[2]});
    kept.clear();
    topics[1].reset();
    world[1].kill();
    auto config = world.config(1);
    config.daemon.cluster.seed_nodes.clear();
    world.start(1, config);
    start(3);
    keep(topics[3]->subscribe("news", [&](const Delivery& said) { paths.emplace_back(said.text()); }));
    world.heal();
    for (int i = 0; i < 100; ++i) {
        topics[0]->publish("news", text("new")).value();
        world.network.run_for(30ms);
    }
    EXPECT_THAT(paths, IsEmpty());
    EXPECT_GT(metric(3, "sharding.topics.dropped.predecessor"), 0);
    world[3].daemon().join(world[0].address());
    ASSERT_TRUE(wait(subscribed(3, "news", 50s)));
    topics[0]->publish("news", text("own")).value();
    world.network.run_for(1s);
    EXPECT_THAT(paths, ElementsAre("own"));
}

TEST_F(TopicFlow, MalformedMessagesAreCounted) {
    for (const char* path : {"/temp/ask/muster/topic/12", "/temp/ask/muster/topic-flow"})
        world[0].daemon().tell(world[1].address(), {.target_path = path});
    world.network.run_for(1s);
    EXPECT_EQ(metric(1, "sharding.topics.dropped.malformed"), 2);
}

/// Three voting members, and gateways from node 3 on.
class TopicsWithGateways : public TopicFlow {
protected:
    void SetUp() override {}
    void start_cluster(std::size_t gateways) {
        for (std::size_t i = 0; i < 3 + gateways; ++i) world.add_host();
        for (std::size_t i = 0; i < 3 + gateways; ++i) {
            auto config = world.config(i);
            config.daemon.cluster.voting = i < 3;
            world.start(i, config);
        }
        ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
        for (std::size_t i = 0; i < 3 + gateways; ++i) start(i);
        world.network.run_for(1s);
    }
    result<void> subscribe_within(std::size_t node, std::string_view topic,
                                  std::chrono::milliseconds timeout) {
        keep(topics[node]->subscribe(topic, [](const Delivery&) {}));
        return wait(subscribed(node, topic, timeout));
    }
    void cut_off_gateways() {
        world.cut({world.hosts.begin(), world.hosts.begin() + 3},
                  {world.hosts.begin() + 3, world.hosts.end()});
    }
};

TEST_F(TopicsWithGateways, TwentySilentOnesDelayOnlyTheFirstAwaitedSubscription) {
    start_cluster(20);
    cut_off_gateways();
    EXPECT_TRUE(subscribe_within(0, "first", 2100ms));
    EXPECT_TRUE(subscribe_within(0, "second", 100ms));
    EXPECT_EQ(topics[2]->subscribing_nodes("second"), 1U);
}

TEST_F(TopicsWithGateways, AnUnreachableOneDelaysNoAwaitedSubscription) {
    start_cluster(1);
    cut_off_gateways();
    ASSERT_TRUE(world.run_until([&] { return world[0].saw<UnreachableMember>(world[3].unique_address()); }));
    EXPECT_TRUE(subscribe_within(0, "news", 100ms));
}

TEST_F(TopicsWithGateways, OneThatRespondsIsAwaited) {
    start_cluster(2);
    for (const std::string_view topic : {"first", "second"}) {
        world[4].runtime->pause();
        EXPECT_EQ(subscribe_within(3, topic, 500ms).error(), Errc::timed_out);
        world[4].runtime->resume();
        EXPECT_TRUE(wait(subscribed(3, topic)));
        EXPECT_EQ(topics[4]->subscribing_nodes(topic), 1U);
        world.network.run_for(3s);
    }
}

TEST_F(TopicsWithGateways, TwoThatCannotReachEachOtherHarmNobody) {
    start_cluster(2);
    keep(topics[0]->subscribe("news", in_order()));
    ASSERT_TRUE(wait(subscribed(0, "news")));
    ASSERT_TRUE(subscribe_within(4, "news", 1s));
    world.cut({world.hosts[3]}, {world.hosts[4]});
    const auto publish = [&] {
        const Outcome outcome = std::make_shared<Outcome::element_type>();
        topics[3]->async_publish("news", text(next_text()), record(outcome));
        return wait(outcome);
    };
    const Instant before = world.network.now();
    for (int i = 0; i < 300; ++i) static_cast<void>(publish());
    ASSERT_LT(world.network.now() - before, 12s);
    EXPECT_EQ(publish().error(), Errc::unreachable);
    EXPECT_TRUE(subscribe_within(3, "first", 2100ms));
    for (int i = 0; i < 60; ++i) {
        ASSERT_TRUE(world[3].daemon().set_metadata({{"load", std::to_string(i)}}));
        ASSERT_TRUE(subscribe_within(3, "room-" + std::to_string(i), 100ms));
        world.network.run_for(1s);
    }
    EXPECT_EQ(heard, sent);
    EXPECT_TRUE(world.agree(world.all()));
    const MemberMetadata last{{"load", "59"}};
    EXPECT_EQ(world[0].daemon().metadata_of(world[3].unique_address()), last);

    world.heal();
    EXPECT_TRUE(world.run_until([&] {
        return world[4].daemon().metadata_of(world[3].unique_address()) == last &&
               topics[4]->subscribing_nodes("room-59") == 1;
    }));
    world.network.run_for(15s);
    for (int i = 0; i < 300; ++i) ASSERT_TRUE(publish());
}

/// Marks fail and mailboxes fill at random.
TEST(TopicWindow, BoundsWhatIsOutstandingAndNeverStallsWithoutAMark) {
    constexpr std::size_t bytes = 1600;
    constexpr std::size_t message_max = 200;
    for (std::uint64_t seed = 0; seed < 50; ++seed) {
        sim::Random random{seed};
        topics::Window window{bytes};
        std::array<std::size_t, 8> outstanding{};
        std::optional<std::array<std::size_t, 8>> marked;
        for (int step = 0; step < 2000; ++step) {
            const auto topic = static_cast<std::uint32_t>(random.below(8));
            if (window.has_room(topics::TopicKey{topic})) {
                const std::size_t cost = 1 + random.below(message_max);
                window.charge(topics::TopicKey{topic}, cost);
                ASSERT_LT(outstanding[topic] += cost, bytes + message_max);
            } else {
                ASSERT_TRUE(marked || window.mark_delay());
            }
            if (random.below(8) != 0) continue;
            if (!marked && window.mark_delay()) {
                window.on_mark_sent();
                marked = outstanding;
            } else if (marked && random.below(4) == 0) {
                window.on_mark_failed();
                marked.reset();
            } else if (marked) {
                topics::HeldTopics receipt;
                for (std::uint32_t one = 1; one < 8; ++one)
                    if (random.below(10) != 0) receipt.held.push_back(topics::TopicKey{one});
                for (std::uint32_t one = 0; one < 8; ++one)
                    if (!std::ranges::binary_search(receipt.held, topics::TopicKey{one}))
                        outstanding[one] -= (*marked)[one];
                window.on_receipt(topics::HeldTopics::decode(receipt.encode()).value());
                marked.reset();
            }
        }
    }
}

TEST(TopicWindow, FreesWithEachReceiptWhatPrecededItsMark) {
    constexpr topics::TopicKey topic{1};
    topics::Window window{1600};
    for (int mark = 0; mark < 4; ++mark) {
        window.charge(topic, 500);
        EXPECT_EQ(window.mark_delay(), 0ms);
        window.on_mark_sent();
        EXPECT_FALSE(window.mark_delay());
    }
    window.on_mark_failed();
    EXPECT_FALSE(window.has_room(topic));
    window.on_receipt({});
    EXPECT_EQ(window.bytes_of(topic), 1000U);
    window.on_receipt({.held = {topic}});
    EXPECT_EQ(window.bytes_of(topic), 1000U);
    window.on_receipt({});
    EXPECT_EQ(window.bytes_of(topic), 0U);
    EXPECT_FALSE(window.mark_delay());
}

TEST(TopicWindow, KeepsAHeldTopicWhenTenThousandOthersAreSettled) {
    constexpr topics::TopicKey held{7};
    topics::Window window{1'000'000};
    for (std::uint32_t topic = 0; topic < 10'000; ++topic) window.charge(topics::TopicKey{topic}, 10);
    window.on_mark_sent();
    window.on_receipt({.held = {held}});
    EXPECT_EQ(window.bytes_of(held), 10U);
    EXPECT_EQ(window.bytes_of(topics::TopicKey{8}), 0U);
    window.on_mark_sent();
    window.on_receipt({});
    EXPECT_EQ(window.bytes_of(held), 0U);
}

TEST(TopicWindow, StopsHeldTopicsAtFourWindowsAndLetsOthersGoOn) {
    for (const bool holds_all : {false, true}) {
        topics::Window window{100};
        topics::HeldTopics receipt{holds_all};
        for (std::uint32_t topic = 0; topic < 8; ++topic) {
            ASSERT_TRUE(window.has_room(topics::TopicKey{0}));
            window.charge(topics::TopicKey{topic}, 50);
            receipt.held.push_back(topics::TopicKey{topic});
            window.on_mark_sent();
            window.on_receipt(receipt);
        }
        EXPECT_FALSE(window.has_room(topics::TopicKey{0}));
        EXPECT_EQ(window.has_room(topics::TopicKey{99}), !holds_all);
    }
}

TEST(TopicReceipt, DecodesOnlyWhatItWouldEncode) {
    EXPECT_EQ(topics::key_of("a"), topics::TopicKey{0xe40c292cU});
    EXPECT_FALSE(topics::HeldTopics::decode(std::string(1 + 4 * (topics::HeldTopics::held_max + 1), '\0')));
    sim::Random random{1};
    for (int round = 0; round < 5000; ++round) {
        std::string bytes(random.below(14), '\0');
        for (char& byte : bytes) byte = static_cast<char>(random.below(3));
        const auto decoded = topics::HeldTopics::decode(bytes);
        ASSERT_TRUE(!decoded || (decoded->encode() == bytes && std::ranges::is_sorted(decoded->held)));
    }
}

} // namespace
} // namespace muster::test
