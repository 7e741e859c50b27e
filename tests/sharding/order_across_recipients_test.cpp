// SPDX-License-Identifier: Apache-2.0
/// What relies on the order across recipients (flow-control.md).
#include "backlog_fixture.hpp"
#include "topics/paths.hpp"
#include <muster/sharding/entities.hpp>

namespace muster::test {
namespace {

struct OrderedEntity final : Entity {
    explicit OrderedEntity(Dispatcher::Handler on_tell) : handler(std::move(on_tell)) {}
    void receive(const Delivery& tell) override { handler(tell); }
    Dispatcher::Handler handler;
};

class OrderAcrossRecipients : public BacklogOnALink {
protected:
    void SetUp() override { start(); }
    void watch_sender() {
        watched = sender().receive("/user/watched", [](const Delivery&) {}).value();
        kept.push_back(receiver().watch((*world)[1].node->actor("/user/watched"), [this](ActorFate fate) {
            EXPECT_EQ(fate, ActorFate::Ended);
            arrived_before_notice = arrived;
        }));
        world->run_for(500ms);
    }
    /// `later_max`: the later tells that may arrive in the same read as the notice.
    void expect_notice_behind_what_was_sent(std::size_t later_max) {
        const auto earlier = sent;
        watched.end();
        ASSERT_TRUE(world->run_until([this] { return !arrived_before_notice.empty(); }, 4 * queue_time));
        for (const auto& [path, count] : earlier) {
            EXPECT_GE(arrived_before_notice[path], count) << path;
            EXPECT_LE(arrived_before_notice[path], count + later_max) << path;
        }
    }

    Registration watched;
    std::map<std::string, std::size_t> arrived_before_notice;
};

TEST_F(OrderAcrossRecipients, ANoticeFollowsABacklog) {
    watch_sender();
    for (int i = 0; i < 1000; ++i) ASSERT_TRUE(tell("/user/sink/0", 1000));
    ASSERT_TRUE(tell("/user/quiet"));
    expect_notice_behind_what_was_sent(0);
}

TEST_F(OrderAcrossRecipients, ANoticeFollowsTheWaitingTellsOfAStreamButNoLaterOnes) {
    for (int i = 0; i < 20; ++i) await_stream(65'536);
    watch_sender();
    expect_notice_behind_what_was_sent(4);
}

TEST_F(OrderAcrossRecipients, ANoticeFollowsTheFragmentedTellsOfAStreamButNoLaterOnes) {
    for (int i = 0; i < 3; ++i) await_stream(400'000);
    watch_sender();
    await_tell("/user/file", 300'000);
    expect_notice_behind_what_was_sent(0);
}

TEST_F(OrderAcrossRecipients, ANoticeFollowsRepliesThatWaitForRoom) {
    const auto reply_much = [this](const Delivery& request) {
        for (int i = 0; i < 50; ++i)
            offer("/user/client", 65'536, [&](const Tell& one) {
                request.async_reply(one, 10s, [](const result<void>&) {});
                return true;
            });
    };
    kept.push_back(sender().receive("/user/files", reply_much).value());
    watch_sender();
    const ActorAddress client = actor("/user/client");
    receiver().tell((*world)[1].address, {.target_path = "/user/files", .sender_path = client.text()});
    ASSERT_TRUE(world->run_until([this] { return all_sent != 0; }, 1s));
    expect_notice_behind_what_was_sent(0);
}

TEST_F(OrderAcrossRecipients, ANoticeFollowsAFragmentedReply) {
    const std::string file(1'000'000, 'x');
    const auto reply_and_end = [&](const Delivery& ask) {
        ask.reply(text(file));
        watched.end();
    };
    kept.push_back(sender().receive("/user/files", reply_and_end).value());
    watch_sender();
    arrived["reply"] = 0;
    receiver().async_ask((*world)[1].node->actor("/user/files"), {}, 5s,
                         [this](const result<Answer>&) { ++arrived["reply"]; });
    ASSERT_TRUE(world->run_until([this] { return !arrived_before_notice.empty(); }, 5s));
    world->run_for(20ms); // the two lanes take turns with their last segments
    EXPECT_EQ(arrived["reply"], 1U);
}

TEST_F(OrderAcrossRecipients, ATellThatStopsAnActorFollowsTheWatchOfIt) {
    constexpr int actors = 1000; // more watches than the express queue takes at once
    std::vector<Registration> children(actors);
    const auto path = [](int i) { return "/user/child/" + std::to_string(i); };
    for (int i = 0; i < actors; ++i)
        children[i] = receiver().receive(path(i), [&, i](const Delivery&) { children[i].end(); }).value();
    for (int i = 0; i < 1500; ++i) ASSERT_TRUE(tell("/user/sink/0", 1000));

    int ended = 0;
    for (int i = 0; i < actors; ++i)
        kept.push_back(sender().watch(actor(path(i)),
                                      [&](ActorFate fate) { ended += fate == ActorFate::Ended ? 1 : 0; }));
    world->run_for(queue_time / 4);
    for (int i = actors - 1; i >= 0; --i) ASSERT_TRUE(tell(path(i)));
    world->run_for(3 * queue_time);
    EXPECT_EQ(ended, actors);
}

TEST_F(OrderAcrossRecipients, AWatchBeginsBesideTheWatchersOwnStream) {
    await_stream(16'384);
    world->run_for(queue_time);
    std::optional<ActorFate> told;
    const Registration watch = sender().watch(actor("/nobody"), [&](ActorFate fate) { told = fate; });
    world->run_for(2 * queue_time);
    EXPECT_EQ(told, ActorFate::NoHandler);
}

TEST_F(OrderAcrossRecipients, AMarkFollowsTheMessagesOfAllTopics) {
    Topics subscriber = Topics::start(receiver()).value();
    const Topics publisher = Topics::start(sender()).value();
    const Registration subscription = subscriber.subscribe("news", counter()).value();
    world->run_for(3s);
    for (int i = 0; i < 500; ++i) ASSERT_TRUE(tell("/user/sink/0", 1000));
    for (int i = 0; i < 300; ++i)
        ASSERT_TRUE(
            offer("news", 1000, [&](const Tell& one) { return publisher.publish("news", one).has_value(); }));

    std::optional<std::size_t> arrived_before_mark;
    const Tell mark{.target_path = topics::flow_path, .manifest = topics::mark_manifest};
    sender().async_ask(peer(), mark, 10s, [&](const result<Answer>& receipt) {
        EXPECT_TRUE(receipt);
        arrived_before_mark = arrived["news"];
    });
    world->run_for(11s);
    EXPECT_EQ(arrived_before_mark, 300U);
}

TEST_F(OrderAcrossRecipients, AShardThatMovesBesideABacklogGetsItsMessagesOnceAndInOrder) {
    const auto make = [this](auto&&...) { return std::make_unique<OrderedEntity>(counter()); };
    const Entities there = Entities::start(receiver(), {.name = "keys"}, {make}).value();
    const Entities here = Entities::start(sender(), {.name = "keys"}, {make}).value();
    world->run_for(5s);
    flood();
    for (int round = 0; round < 100; ++round) {
        for (int n = 0; n < 10; ++n) {
            const std::string key = "key" + std::to_string(n);
            offer(key, 1000, [&](const Tell& one) { return here.tell(key, one) == TellResult::Queued; });
        }
        if (round == 60) world->leave(0);
        world->run_for(10ms);
    }
    is_streaming = false;
    EXPECT_GT(all_sent - sent["/user/sink/0"], 400U);
    for (int n = 0; n < 10; ++n) EXPECT_TRUE(has_arrived_within("key" + std::to_string(n), 30s)) << n;
}

TEST_F(OrderAcrossRecipients, ALeaveDrainsAllTellsToTheNodeItself) {
    const auto slow = [this, count = counter()](const Delivery& one) {
        (*world)[1].runtime->spend(1ms);
        count(one);
    };
    kept.push_back(sender().receive("/user/local", slow).value());
    const auto to_itself = [this](const Tell& one) {
        return sender().tell((*world)[1].address, one) == TellResult::Queued;
    };
    for (int i = 0; i < 1500; ++i) ASSERT_TRUE(offer("/user/local", 1000, to_itself));
    std::size_t arrived_before_probe = 0;
    sender().async_ask((*world)[1].address, {.target_path = version_path}, 10s,
                       [&](const result<Answer>&) { arrived_before_probe = all_arrived; });
    world->leave(1);
    expect_no_loss();
    world->run_for(11s);
    EXPECT_EQ(arrived_before_probe, all_sent);
}

TEST_F(OrderAcrossRecipients, ASessionThatEndsCountsEachUnconfirmedTell) {
    std::uint64_t unconfirmed = 0;
    const Registration observer =
        sender().on_session_ended([&](const SessionEnd& end) { unconfirmed += end.unconfirmed; });
    watch_sender();
    world->pause(0, 1h);
    for (int i = 0; i < 1000; ++i) ASSERT_TRUE(tell("/user/sink/0", 1000));
    for (int i = 0; i < 10; ++i) ASSERT_TRUE(tell("/user/quiet"));
    ASSERT_TRUE(tell("/user/file", 300'000));
    watched.end();
    world->run_for(100ms);
    world->start(0);
    world->run_for(10s);
    EXPECT_EQ(unconfirmed, all_sent);
}

} // namespace
} // namespace muster::test
