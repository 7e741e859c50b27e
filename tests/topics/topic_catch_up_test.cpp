// SPDX-License-Identifier: Apache-2.0
/// What a node publishes before it knows the subscriptions.
#include "topic_fixture.hpp"
#include "topics/catch_up.hpp"
#include "topics/directory.hpp"
#include <gmock/gmock.h>

namespace muster::test {
namespace {

/// Node 1 subscribes to "news", which a joiner learns after a thousand other topics. Node 3 joins.
class TopicCatchUp : public TopicFlow {
protected:
    void SetUp() override {}
    void form() {
        for (std::size_t i = 0; i < 4; ++i) world.add_host();
        for (std::size_t i = 0; i < 3; ++i) world.start(i, config_of(i));
        ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
        for (std::size_t i = 0; i < 3; ++i) start(i);
        for (int i = 0; i < 1000; ++i) keep(topics[1]->subscribe("bars/" + std::to_string(i), in_order()));
        keep(topics[1]->subscribe("news", in_order()));
        ASSERT_TRUE(wait(subscribed(1, "news")));
    }
    /// The resolver downs nobody within the test.
    void form_without_downing() {
        is_patient = true;
        form();
    }
    RemoteAdapterConfig config_of(std::size_t host) const {
        if (!is_patient) return world.config(host);
        auto config = without_early_verdicts(world.config(host));
        config.daemon.sbr->stable_after = 200s;
        return config;
    }
    void start_joiner(bool has_seeds = true) {
        auto config = config_of(3);
        config.daemon.cluster.seed_nodes.resize(has_seeds ? 1 : 0, world.address_of(0));
        world.start(3, config);
        start(3);
    }
    void publish(std::size_t count, Duration apart, std::string_view topic = "news") {
        for (std::size_t i = 0; i < count; ++i) {
            ASSERT_EQ(topics[3]->publish(topic, text(next_text())).value().dropped, 0U) << i;
            world.network.run_for(apart);
        }
    }
    Outcome publish_large() {
        Outcome outcome = std::make_shared<Outcome::element_type>();
        topics[3]->async_publish("unheard", text(std::string(500'000, 'x')), record(outcome));
        return outcome;
    }
    bool hears_all() {
        world.network.run_for(2s);
        return heard == sent;
    }
    std::int64_t dropped() { return metric(3, "sharding.topics.dropped.catch_up"); }

    bool is_patient = false;
};

TEST_F(TopicCatchUp, WhatAJoinerPublishesFromItsStartArrivesOnceAndInOrder) {
    form();
    start_joiner();
    for (int i = 0; i < 150; ++i) {
        publish(1, 200us, i % 2 == 0 ? "news" : "bars/0");
        topics[3]->async_publish("news", text(next_text()),
                                 [](const result<void>& queued) { EXPECT_TRUE(queued); });
    }
    EXPECT_TRUE(hears_all()) << heard;
    EXPECT_EQ(dropped(), 0);
}

TEST_F(TopicCatchUp, AReplayLargerThanTheWindowsStaysAheadOfLaterMessagesOfAnyTopic) {
    form();
    start_joiner(false);
    publish(800, {});
    world[3].daemon().join(world[0].address());
    ASSERT_TRUE(world.run_until([&] { return heard != 0; }));
    for (int i = 0; i < 100; ++i) publish(1, 100us, i % 2 == 0 ? "news" : "bars/0");
    EXPECT_TRUE(hears_all()) << heard;
}

TEST_F(TopicCatchUp, ANewTopicsOfAMemberCatchesUpToo) {
    form();
    start(0);
    topics[0]->publish("news", text(next_text())).value();
    EXPECT_TRUE(hears_all());
}

TEST_F(TopicCatchUp, AFrozenMemberDelaysNoOtherAndGetsItsMessagesWhenItIsBack) {
    form_without_downing();
    std::size_t late = 0;
    keep(topics[2]->subscribe("news", [&late](const Delivery&) { ++late; }));
    ASSERT_TRUE(wait(subscribed(2, "news")));
    world[2].runtime->pause();
    start_joiner();
    publish(10, 10ms);
    EXPECT_TRUE(hears_all());
    publish(10, 1s);
    EXPECT_EQ(heard, sent);

    world[2].runtime->resume();
    EXPECT_TRUE(world.run_until([&] { return late == sent; }));
    EXPECT_TRUE(hears_all());
    EXPECT_EQ(late, sent);
}

TEST_F(TopicCatchUp, AMemberThatStaysSilentIsGivenUpWithAWarningAndACounter) {
    form_without_downing();
    world[2].runtime->pause();
    start_joiner();
    publish(5, 1s);
    world.network.run_for(50s);
    EXPECT_EQ(dropped(), 0);
    world.network.run_for(10s);
    EXPECT_EQ(dropped(), 5);
    EXPECT_EQ(world[3].log->count("sharding.topics.catch_up_incomplete"), 1U);
    publish(5, 1ms);
    EXPECT_TRUE(hears_all());
}

TEST_F(TopicCatchUp, ARemovedMemberEndsItWithoutALoss) {
    form_without_downing();
    world[2].runtime->pause();
    start_joiner();
    publish(5, 1s);
    world[0].daemon().down(world[2].address());
    world.network.run_for(70s);
    EXPECT_EQ(dropped(), 0);
}

TEST_F(TopicCatchUp, AMemberThatJoinsLaterGetsNoOldMessage) {
    form_without_downing();
    world[2].runtime->pause();
    start_joiner();
    publish(5, 1s);
    world.add_host();
    world.start(4, config_of(4));
    start(4);
    keep(topics[4]->subscribe("news",
                              [this](const Delivery& message) { paths.emplace_back(message.path()); }));
    ASSERT_TRUE(world.run_until([&] { return topics[3]->subscribing_nodes("news") == 2; }));
    publish(1, 1s);
    EXPECT_EQ(paths.size(), 1U);
}

TEST_F(TopicCatchUp, AnOlderMemberThatTheSeedDidNotKnowGetsTheOldMessages) {
    form_without_downing();
    start_joiner(false);
    world.add_host();
    world.cut({world.hosts[0], world.hosts[3]}, {world.hosts[1], world.hosts[2], world.hosts[4]});
    auto config = config_of(4);
    config.daemon.cluster.seed_nodes = {world[1].address()};
    world.start(4, config);
    start(4);
    keep(topics[4]->subscribe("news",
                              [this](const Delivery& message) { paths.emplace_back(message.path()); }));
    ASSERT_TRUE(world.run_until([&] { return world[4].snapshot().self_status() == MemberStatus::Up; }));

    world[3].daemon().join(world[0].address());
    publish(5, 1s);
    ASSERT_TRUE(world[3].snapshot().joined);
    ASSERT_FALSE(world[3].snapshot().find(world[4].address()));
    world.heal();
    ASSERT_TRUE(world.run_until([&] { return topics[3]->subscribing_nodes("news") == 2; }));
    EXPECT_TRUE(hears_all());
    EXPECT_EQ(paths.size(), sent);
}

TEST_F(TopicCatchUp, LastsUntilTheNodeIsUpAndAwaitsTheMembersOfThatState) {
    form();
    const NodeInternals services{world[0].daemon()};
    const UniqueAddress self = world[0].daemon().unique_address();
    const UniqueAddress older = world[1].daemon().unique_address();
    topics::Directory directory{self, topics::Instance{1}, 1};
    const auto publisher = std::make_shared<topics::Publisher>(services);
    topics::CatchUp catch_up{services, directory, *publisher, Instant{}};
    const auto on_own_event = [&](const std::vector<Member>& members, Instant now) {
        DaemonSnapshot state;
        state.state = std::make_shared<const MembershipState>(
            self, "default", std::make_shared<const Gossip>(Gossip{}.update(members)));
        catch_up.on_member(self, state, now);
        catch_up.on_progress(self);
    };

    on_own_event({{self, MemberStatus::Joining}}, Instant{});
    EXPECT_FALSE(catch_up.is_over());
    on_own_event({{self, MemberStatus::Up, {}, 2}, {older, MemberStatus::Up, {}, 1}}, Instant{10s});
    EXPECT_TRUE(directory.is_awaited(older));
    EXPECT_FALSE(catch_up.is_over());
}

TEST_F(TopicCatchUp, BeyondItsShareATopicWaitsOrIsDroppedAndOthersAreStillKept) {
    form_without_downing();
    start_joiner(false);
    for (int i = 0; i < 135; ++i) ASSERT_TRUE(wait(publish_large())) << i;
    const Outcome waiting = publish_large();
    EXPECT_EQ(topics[3]->publish("unheard", {}).value().dropped, 1U);
    EXPECT_EQ(dropped(), 1);
    publish(10, 100ms);
    EXPECT_FALSE(waiting->has_value());

    world[2].runtime->pause();
    world[3].daemon().join(world[0].address());
    const Instant joined = world.network.now();
    EXPECT_TRUE(wait(waiting));
    EXPECT_LT(world.network.now() - joined, 4s) << "a silent member blocks no publisher";
    EXPECT_TRUE(wait(publish_large()));
    EXPECT_EQ(dropped(), 2);
    EXPECT_TRUE(hears_all());
}

TEST_F(TopicCatchUp, ANodeThatNeverJoinsBlocksNoPublisher) {
    form();
    start_joiner(false);
    for (int i = 0; i < 140; ++i) ASSERT_TRUE(wait(publish_large())) << i;
    EXPECT_EQ(topics[3]->publish("unheard", {}).value().dropped, 0U);
    EXPECT_EQ(dropped(), 5);
    EXPECT_EQ(world[3].log->count("sharding.topics.catch_up_full"), 1U);
}

TEST_F(TopicCatchUp, AFloodCannotProlongAReplayForEver) {
    form();
    start_joiner(false);
    publish(800, {});
    world[3].daemon().join(world[0].address());
    ASSERT_TRUE(world.run_until([&] { return heard != 0; }));
    std::size_t queued = 0;
    for (; topics[3]->publish("news", text(next_text())).value().queued == 1; ++queued)
        ASSERT_LT(queued, 4000U);
    --sent;
    EXPECT_GT(queued, 3000U);
    EXPECT_EQ(topics[3]->publish("bars/0", text(next_text())).value().queued, 1U);
    EXPECT_TRUE(hears_all()) << heard;
}

TEST_F(TopicCatchUp, AMemberThatFreezesWithinItsReplayLosesNothing) {
    form_without_downing();
    start_joiner(false);
    publish(800, {});
    world[3].daemon().join(world[0].address());
    ASSERT_TRUE(world.run_until([&] { return heard != 0; }));
    world[1].runtime->pause();
    world.network.run_for(25s);
    world[1].runtime->resume();
    EXPECT_TRUE(world.run_until([&] { return heard == sent; })) << heard;
}

TEST_F(TopicCatchUp, ANodeThatLeavesRightAfterItsJoinLosesNothing) {
    form();
    world[1].runtime->pause();
    start_joiner(false);
    publish(800, {});
    world[3].daemon().join(world[0].address());
    ASSERT_TRUE(world.run_until([&] { return world[3].snapshot().joined; }));
    world[3].daemon().leave();
    world.network.run_for(500ms);
    world[1].runtime->resume();
    ASSERT_TRUE(world.run_until([&] { return world[3].stopped.has_value(); }));
    EXPECT_TRUE(hears_all()) << heard;
}

TEST_F(TopicCatchUp, ALeaveWaitsForAReachableMemberWhoseConnectionIsLate) {
    form();
    world.cut({world.hosts[3]}, {world.hosts[1]});
    start_joiner();
    publish(1, 2200ms);
    world[3].daemon().leave();
    world.network.run_for(500ms);
    world.heal();
    ASSERT_TRUE(world.run_until([&] { return world[3].stopped.has_value(); }));
    EXPECT_TRUE(hears_all());
}

TEST_F(TopicFlow, ALeaveWaitsForAReplayThatAFullMailboxHoldsUp) {
    keep(topics[1]->subscribe("slow", in_order(), {.tells_max = 10, .worker = 0}));
    ASSERT_TRUE(wait(subscribed(1, "slow")));
    worker(1).pause();
    start(2);
    for (int i = 0; i < 800; ++i)
        ASSERT_EQ(topics[2]->publish("slow", text(next_text())).value().dropped, 0U);
    world.network.run_for(1s);
    world[2].daemon().leave();
    world.network.run_for(1s);
    EXPECT_FALSE(world[2].stopped.has_value());
    worker(1).resume();
    ASSERT_TRUE(world.run_until([&] { return world[2].stopped.has_value(); }));
    world.network.run_for(2s);
    EXPECT_EQ(heard, sent);
}

TEST_F(TopicCatchUp, ALeaveThatCannotSendTheKeptMessagesLogsThem) {
    form();
    world.cut({world.hosts[3]}, {world.hosts[1]});
    start_joiner();
    publish(1, 100ms);
    world[3].daemon().leave();
    ASSERT_TRUE(world.run_until([&] { return world[3].stopped.has_value(); }));
    EXPECT_EQ(world[3].log->count("sharding.topics.catch_up_incomplete"), 1U);
    EXPECT_EQ(dropped(), 1);
}

/// The subscriber has none, full updates only, or a last one that is not full.
TEST(TopicDirectory, AwaitsAMemberUntilAllItsSubscriptionsAreKnown) {
    using topics::Directory;
    const UniqueAddress joiner_node{Address::parse("akka.tcp://test@h:1").value(), Uid{1}};
    const UniqueAddress member_node{Address::parse("akka.tcp://test@h:2").value(), Uid{2}};
    for (const std::size_t count : {0U, 1U, 128U, 129U, 1280U, 1281U}) {
        Directory joiner{joiner_node, topics::Instance{1}, 2000};
        Directory member{member_node, topics::Instance{1}, 2000};
        for (std::size_t i = 0; i < count; ++i) member.set_subscribed(std::to_string(i), true);
        member.add_member(joiner_node);
        joiner.await_member(member_node);
        joiner.add_member(member_node);

        for (Instant now{}; joiner.is_awaited(member_node); now += 60ms) {
            ASSERT_LT(now - Instant{}, 2s) << count;
            for (const auto& send : joiner.take_sends(now)) {
                ASSERT_TRUE(member.on_update(joiner_node, send.update));
                joiner.on_acknowledged(member_node, send.id, member.instance(),
                                       member.progress_towards(joiner_node));
            }
            if (!joiner.is_awaited(member_node)) break;
            ASSERT_TRUE(joiner.next_retry());
            for (const auto& send : member.take_sends(now)) {
                ASSERT_TRUE(joiner.on_update(member_node, send.update));
                member.on_acknowledged(joiner_node, send.id, joiner.instance(),
                                       joiner.progress_towards(member_node));
            }
        }
        EXPECT_EQ(joiner.topics_of(member_node).size(), count);
        EXPECT_FALSE(joiner.next_retry());
    }
}

} // namespace
} // namespace muster::test
