// SPDX-License-Identifier: Apache-2.0
/// Typed asks with use_awaitable, from coroutines on a loop or on an executor of the application.
#include "fixture.hpp"
#include <boost/asio/co_spawn.hpp>
#include <muster/node/typed.hpp>
#include <stdexcept>

namespace muster::test::awaited_asks_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

struct Word {
    static constexpr auto manifest = "awaited-word";
    std::string text;
};

/// Node 1 asks.
class AwaitedAsks : public CoroutineAnywhere {
protected:
    using Ask = awaitable<result<Word>>;

    void SetUp() override {
        start();
        const auto echo = [this](const Word& word) -> awaitable<Word> {
            begun.push_back(word.text);
            if (word.text == "throw") throw std::runtime_error{"no such word"};
            if (word.text == "wait") static_cast<void>(co_await turnstile.wait());
            co_return word;
        };
        registration = TypedNode{node(0)}.receive<Word>("/store", echo, {.calls_max = 4}).value();
    }
    Ask prepare(const std::string& word, std::chrono::milliseconds timeout = 100s,
                ClusterDaemonHandle::AskOptions ask_options = {}) {
        const Word question{word};
        return TypedNode{node(1)}.async_ask<Word>(store, question, timeout, ask_options, use_awaitable);
    }
    awaitable<void> note_outcome(Ask asked) {
        const result<Word> reply = co_await std::move(asked);
        if (reply)
            replies.push_back(reply->text);
        else
            errors.push_back(reply.error());
    }
    void spawn(Ask asked, boost::asio::cancellation_slot slot = {}) {
        const auto done = [](const std::exception_ptr& thrown) { EXPECT_FALSE(thrown); };
        boost::asio::co_spawn(place(), note_outcome(std::move(asked)),
                              boost::asio::bind_cancellation_slot(slot, done));
        run_for(50ms);
    }
    boost::asio::any_io_executor place() {
        if (GetParam() == Place::Executor) return executor.get_executor();
        return GetParam() == Place::Worker ? node(1).workers()[0]->executor()
                                           : (*world)[1].runtime->executor();
    }
};
INSTANTIATE_TEST_SUITE_P(Places, AwaitedAsks, all_places(), name_of_place);

TEST_P(AwaitedAsks, StartWhenAwaitedAndOwnTheirMessageAtAnySize) {
    const std::string large(100'000, 'l');
    Ask first = prepare("first");
    Ask second = prepare(large);
    static_cast<void>(prepare("never awaited"));
    run_for(50ms);
    EXPECT_TRUE(begun.empty());
    spawn(std::move(second));
    run_for(200ms);
    spawn(std::move(first));
    EXPECT_TRUE(replies == (Texts{large, "first"}));
    EXPECT_EQ(begun.size(), 2U);
}

TEST_P(AwaitedAsks, ReportAFailureOfTheHandlerATimeoutAndAMessageThatCannotBeEncoded) {
    spawn(prepare("throw"));
    spawn(prepare("wait", 30ms));
    spawn(TypedNode{node(1)}.async_ask<Word>(store, 5, 1s, use_awaitable));
    turnstile.release_all();
    spawn(prepare("next"));
    ASSERT_EQ(errors.size(), 3U);
    EXPECT_THAT(errors[0].message(), HasSubstr("no such word"));
    EXPECT_EQ(errors[1], Errc::timed_out);
    EXPECT_EQ(errors[2], Errc::not_found);
    EXPECT_THAT(replies, ElementsAre("next"));
}

TEST_P(AwaitedAsks, EndOnceIfTheyAreCancelledAheadOfTheirReply) {
    boost::asio::cancellation_signal signal;
    spawn(prepare("wait"), signal.slot());
    boost::asio::post(place(), [&signal] { signal.emit(boost::asio::cancellation_type::terminal); });
    run_for(10ms);
    ASSERT_EQ(errors.size(), 1U);
    EXPECT_EQ(errors[0], Errc::cancelled);
    turnstile.release_all();
    run_for(50ms);
    EXPECT_TRUE(replies.empty());
    EXPECT_EQ((*world)[1].runtime->metrics().value("node.asks.answers.unexpected"), 1);
}

TEST_P(AwaitedAsks, FailForAFrozenMemberOnlyWithTheirOption) {
    world->run_for(3s); // the heartbeats begin
    world->pause(0, 1s);
    spawn(prepare("patient"));
    spawn(prepare("hasty", 100s, {.fail_if_suspected = true}));
    run_for(800ms);
    EXPECT_EQ(errors.size(), 1U);
    run_for(1s);
    EXPECT_THAT(replies, ElementsAre("patient"));
}

TEST_P(AwaitedAsks, GetTheReplyToAForwardedAsk) {
    const auto forward = [target = store](const Delivery& message) { message.forward(target).value(); };
    const Registration front = node(2).receive("/front", forward).value();
    store = node(2).actor("/front");
    spawn(prepare("far"));
    run_for(200ms);
    EXPECT_THAT(replies, ElementsAre("far"));
}

} // namespace
} // namespace muster::test::awaited_asks_test
