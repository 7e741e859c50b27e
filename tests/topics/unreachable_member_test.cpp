// SPDX-License-Identifier: Apache-2.0
#include "topic_fixture.hpp"
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>

namespace muster::test {
namespace {

/// Node 0 publishes "feed" to nodes 1 and 2, and node 2 has just frozen.
class TopicsBesideAFrozenMember : public TopicFlow {
protected:
    static constexpr Topics::WaitOptions skip{.skip_unreachable = true};

    void SetUp() override {
        TopicFlow::SetUp();
        start(2);
        keep(topics[1]->subscribe("feed", in_order()));
        keep(topics[2]->subscribe("feed", [this](const Delivery&) { ++heard_by_frozen; }));
        ASSERT_TRUE(wait(subscribed(1, "feed")));
        ASSERT_TRUE(wait(subscribed(2, "feed")));
        world.network.run_for(3s);
        world[2].runtime->pause();
    }
    Outcome publish(Topics::WaitOptions options) {
        Outcome outcome = std::make_shared<Outcome::element_type>();
        topics[0]->async_publish("feed", text(next_text()), options, record(outcome));
        return outcome;
    }
    /// Returns the first call that waits.
    Outcome fill_window(Topics::WaitOptions options) {
        while (sent * 20'000 < Topics::window_bytes * 9 / 10) publish(options);
        world.network.run_for(50ms);
        for (;;) {
            Outcome outcome = publish(options);
            world.network.run_for(2ms);
            if (!*outcome || !**outcome) return outcome;
        }
    }
    void run_until_unreachable() {
        ASSERT_EQ(world[0].daemon().snapshot().available_members().size(), 3U);
        ASSERT_TRUE(
            world.run_until([&] { return world[0].daemon().snapshot().available_members().size() == 2; }));
    }
    /// The name of the outcome a moment from now.
    std::string soon(const Outcome& outcome) {
        world.network.run_for(5ms);
        if (!*outcome) return "waits";
        if (**outcome) return "succeeded";
        return (*outcome)->error() == Errc::unreachable ? "unreachable" : (*outcome)->error().message();
    }
    void expect_wait_while_unreachable_for(Duration time) {
        const Outcome outcome = fill_window({});
        run_until_unreachable();
        world.network.run_for(time);
        EXPECT_EQ(soon(outcome), "waits");
        world[2].runtime->resume();
        EXPECT_TRUE(wait(outcome));
        EXPECT_TRUE(world.run_until([&] { return heard_by_frozen == sent; }));
    }

    std::size_t heard_by_frozen = 0;
};

TEST_F(TopicsBesideAFrozenMember, SkippingItKeepsTheOtherSubscribersServed) {
    const Outcome outcome = fill_window(skip);
    EXPECT_EQ(soon(outcome), "waits");
    run_until_unreachable();
    EXPECT_EQ(soon(outcome), "unreachable");
    for (int i = 0; i < 9; ++i) EXPECT_EQ(soon(publish(skip)), "unreachable");
    EXPECT_EQ(metric(0, "sharding.topics.dropped.not_queued"), 10);

    world[2].runtime->resume();
    world.network.run_for(3s);
    EXPECT_EQ(soon(publish(skip)), "succeeded");
    world.network.run_for(1s);
    EXPECT_EQ(heard, sent);
    EXPECT_EQ(heard_by_frozen, sent - 10);
}

TEST_F(TopicsBesideAFrozenMember, ByDefaultAWaitingPublicationOutlastsItsPause) {
    expect_wait_while_unreachable_for(1s);
}

class TopicsBesideAFrozenMemberThatStays : public TopicsBesideAFrozenMember {
protected:
    bool has_early_verdicts() const override { return false; }
};

TEST_F(TopicsBesideAFrozenMemberThatStays, AWaitingPublicationOutlastsALongPause) {
    expect_wait_while_unreachable_for(5s);
}

TEST_F(TopicsBesideAFrozenMember, SkippingItLosesNothingThatFitsItsWindow) {
    run_until_unreachable();
    for (int i = 0; i < 10; ++i) EXPECT_EQ(soon(publish(skip)), "succeeded");
    world[2].runtime->resume();
    EXPECT_TRUE(world.run_until([&] { return heard_by_frozen == sent; }));
}

TEST_F(TopicsBesideAFrozenMember, SkippingItEndsTheWaitForAQueueThatOtherTellsHaveFilled) {
    const std::string bytes(10'000, ' ');
    const Tell other{.target_path = "/user/other", .payload = payload_of(bytes)};
    while (world[0].daemon().tell(world[2].address(), other) == TellResult::Queued) {
    }
    // The first publications pass the backlog of the other recipient.
    Outcome outcome = publish(skip);
    while (soon(outcome) == "succeeded") outcome = publish(skip);
    ASSERT_LT(sent * 20'000, Topics::window_bytes / 2) << "it does not wait for the window";
    EXPECT_EQ(soon(outcome), "waits");
    run_until_unreachable();
    EXPECT_EQ(soon(outcome), "unreachable");
    EXPECT_EQ(soon(publish(skip)), "unreachable");
    world[2].runtime->resume();
    EXPECT_TRUE(world.run_until([&] { return heard == sent && heard_by_frozen == sent - 2; }));
    world.network.run_for(1s);
    EXPECT_EQ(heard_by_frozen, sent - 2) << "a publication that has failed is not sent there";
}

TEST_F(TopicsBesideAFrozenMember, ACancelledPublicationIsWithdrawnFromTheQueue) {
    const std::string bytes(10'000, ' ');
    const Tell other{.target_path = "/user/other", .payload = payload_of(bytes)};
    while (world[0].daemon().tell(world[2].address(), other) == TellResult::Queued) continue;
    while (soon(publish(skip)) == "succeeded") continue;
    const auto queued = sent;
    for (int i = 0; i < 3; ++i) {
        boost::asio::cancellation_signal signal;
        topics[0]->async_publish(
            "feed", text(next_text()),
            boost::asio::bind_cancellation_slot(signal.slot(), [](const result<void>&) {}));
        signal.emit(boost::asio::cancellation_type::terminal);
    }
    world[2].runtime->resume();
    world.network.run_for(3s);
    EXPECT_EQ(heard_by_frozen, queued);
    EXPECT_EQ(soon(publish(skip)), "succeeded");
}

TEST_F(TopicsBesideAFrozenMember, ASubscriptionThatSkipsItSucceedsOnceItIsUnreachable) {
    keep(topics[0]->subscribe("room", [](const Delivery&) {}));
    const Outcome patient = subscribed(0, "room", 50s);
    const Outcome skipping = std::make_shared<Outcome::element_type>();
    topics[0]->async_subscribed("room", 50s, {.skip_unreachable = true}, record(skipping));
    EXPECT_EQ(soon(skipping), "waits");
    run_until_unreachable();
    EXPECT_EQ(soon(skipping), "succeeded");
    EXPECT_EQ(soon(patient), "waits");
    world[2].runtime->resume();
    EXPECT_TRUE(wait(patient));
    EXPECT_EQ(topics[2]->subscribing_nodes("room"), 1U);
}

TEST_F(TopicFlow, APublisherThatIsAccusedDoesNotSkipItsOwnSubscribers) {
    keep(topics[0]->subscribe("own", in_order()));
    ASSERT_TRUE(wait(subscribed(0, "own")));
    world.cut({world.hosts[0]}, {world.hosts[2]}); // node 1 passes the accusation on
    ASSERT_TRUE(world.run_until([&] {
        return !world[0].snapshot().state->latest().reachability().is_reachable(world[0].unique_address());
    }));

    // The node holds the lane of its tells to itself, so that their queue stays full.
    std::shared_ptr<void> hold;
    const auto hold_lane = [&hold](const Delivery& tell) { hold = (*tell.raw().gate)->hold(); };
    const Registration holder = world[0].daemon().receive("/user/hold", hold_lane).value();
    keep(world[0].daemon().receive("/user/other", [](const Delivery&) {}));
    world[0].daemon().tell(world[0].address(), {.target_path = "/user/hold"});
    ASSERT_TRUE(world.run_until([&] { return hold != nullptr; }, 10ms));
    const std::string bytes(10'000, ' ');
    const Tell other{.target_path = "/user/other", .payload = payload_of(bytes)};
    while (world[0].daemon().tell(world[0].address(), other) == TellResult::Queued) {
    }
    Outcome outcome;
    do { // the first publications pass the backlog of the other recipient
        outcome = std::make_shared<Outcome::element_type>();
        topics[0]->async_publish("own", text(next_text()), {.skip_unreachable = true}, record(outcome));
        world.network.run_for(10ms);
    } while (*outcome && **outcome);
    ASSERT_LT(sent * 20'000, Topics::window_bytes / 2) << "it does not wait for the window";
    EXPECT_FALSE(outcome->has_value());

    hold.reset();
    EXPECT_TRUE(wait(outcome));
    EXPECT_TRUE(world.run_until([&] { return heard == sent; }));
}

} // namespace
} // namespace muster::test
