// SPDX-License-Identifier: Apache-2.0
/// Coroutines as the subscribers of topics.
#include "fixture.hpp"
#include <boost/asio/co_spawn.hpp>
#include <muster/sharding/topics.hpp>
#include <stdexcept>

namespace muster::test {
namespace {

class CoroutineSubscribers : public CoroutineAnywhere {
protected:
    void SetUp() override {
        start();
        publisher.emplace(Topics::start(node(1)).value());
        topics.emplace(Topics::start(node(0)).value());
    }
    void TearDown() override {
        topics.reset();
        publisher.reset();
        CoroutineAnywhere::TearDown();
    }
    void publish(std::string_view topic, const Texts& texts) {
        run_for(100ms);
        for (const std::string& one : texts)
            ASSERT_EQ(publisher->publish(topic, text(one)).value().queued, 1U);
        run_for(20ms);
    }
    void release_one() {
        turnstile.release_one();
        run_for(20ms);
    }
    auto note() {
        return [this](const Delivery& message) { begun.push_back("plain " + std::string{message.text()}); };
    }

    std::optional<Topics> publisher;
    std::optional<Topics> topics;
};
INSTANTIATE_TEST_SUITE_P(On, CoroutineSubscribers, all_places(), name_of_place);

TEST_P(CoroutineSubscribers, HaveTheirLimitOfCallsAndEndWithTheirTopics) {
    registration = topics->subscribe("news", echo_later(), here({.calls_max = 2})).value();
    publish("news", {"a", "b", "c", "d"});
    EXPECT_EQ(begun, (Texts{"a", "b"}));
    release_one();
    topics.reset();
    run_for(20ms);
    EXPECT_EQ(begun, (Texts{"a", "b", "c"}));
    EXPECT_EQ(cancelled, (Texts{"b", "c"}));
}

class SharedCoroutineSubscribers : public CoroutineSubscribers {};
INSTANTIATE_TEST_SUITE_P(On, SharedCoroutineSubscribers, testing::Values(Place::Worker, Place::Executor),
                         name_of_place);

TEST_P(SharedCoroutineSubscribers, HoldTheirMailboxOneAfterTheOther) {
    const Topics::SharedMailbox shared = topics->make_mailbox("view", here()).value();
    const Registration first = shared.co_subscribe("news", echo_later()).value();
    const Registration second = shared.co_subscribe("news", echo_later()).value();
    const Registration plain = shared.subscribe("sports", note()).value();
    publish("news", {"a"});
    publish("sports", {"b"});
    EXPECT_EQ(begun, (Texts{"a"}));
    release_one();
    EXPECT_EQ(begun, (Texts{"a", "a"}));
    release_one();
    EXPECT_EQ(begun, (Texts{"a", "a", "plain b"}));
}

TEST_P(SharedCoroutineSubscribers, GetAMessageAfterAnotherOneHasFailedToInitiateAnOperation) {
    const auto refuse = [](auto /*handler*/) { throw std::runtime_error{"cannot initiate"}; };
    const auto fail = [&refuse](const Delivery&) -> awaitable<void> {
        auto operation = boost::asio::async_initiate<decltype(use_awaitable), void()>(refuse, use_awaitable);
        co_await std::move(operation);
    };
    const Topics::SharedMailbox shared = topics->make_mailbox("view", here()).value();
    const Registration failing = shared.co_subscribe("news", fail).value();
    registration = shared.co_subscribe("news", echo_later()).value();
    publish("news", {"a"});
    EXPECT_EQ(begun, (Texts{"a"}));
    EXPECT_THAT(log(), testing::HasSubstr("cannot initiate"));
}

TEST_P(SharedCoroutineSubscribers, EndWithoutCancellingTheOthers) {
    const Topics::SharedMailbox shared = topics->make_mailbox("view", here()).value();
    Registration running = shared.co_subscribe("news", echo_later()).value();
    Registration waiting = shared.co_subscribe("news", echo_later()).value();
    registration = shared.co_subscribe("news", echo_later()).value();
    publish("news", {"a"});

    bool has_ended = false;
    co_spawn(executor, waiting.co_end_and_wait(),
             [&](const std::exception_ptr&, const result<void>& ended) { has_ended = ended.has_value(); });
    run_for(20ms);
    EXPECT_TRUE(has_ended) << "its call had not started";
    EXPECT_EQ(cancelled, Texts{});

    running.end();
    run_for(20ms);
    turnstile.release_all();
    run_for(20ms);
    EXPECT_EQ(begun, (Texts{"a", "a"}));
    EXPECT_EQ(cancelled, (Texts{"a"}));
    EXPECT_EQ(finished, (Texts{"a"}));
    EXPECT_EQ(metric("node.mailbox.dropped.ended"), 1);
}

TEST_P(SharedCoroutineSubscribers, DelayNoDowningByIgnoringTheCancellation) {
    ignores_cancellation = true;
    registration = topics->make_mailbox("view", here()).value().co_subscribe("news", echo_later()).value();
    publish("news", {"open", "waiting"});
    bool has_stopped = false;
    node(0).on_stopped([&](ShutdownReason) {
        has_stopped = true;
        turnstile.release_all();
        topics.reset();
    });
    node(1).down(node(0).address());
    run_for(3s);
    EXPECT_TRUE(has_stopped);
    EXPECT_EQ(begun, (Texts{"open"}));
}

TEST_P(SharedCoroutineSubscribers, UseTheMailboxOfTheirTopicsUnlessTheyNameAPlace) {
    topics.reset();
    topics.emplace(Topics::start(node(0), here()).value());
    EXPECT_EQ(topics->subscribe("news", echo_later(), {.calls_max = 2}).error(), Errc::invalid_argument);
    registration = topics->subscribe("news", echo_later()).value();
    const Registration plain = topics->subscribe("news", note()).value();
    run_for(2s);
    publish("news", {"a", "b"});
    EXPECT_EQ(begun, (Texts{"plain a", "a"}));
}

} // namespace
} // namespace muster::test
