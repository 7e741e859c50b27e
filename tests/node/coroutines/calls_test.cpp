// SPDX-License-Identifier: Apache-2.0
/// The calls of a coroutine handler: their limit, their order, their arguments and their replies.
#include "fixture.hpp"
#include <boost/asio/post.hpp>
#include <boost/asio/this_coro.hpp>
#include <muster/node/typed.hpp>
#include <stdexcept>

namespace muster::test {
namespace {

using testing::HasSubstr;
using testing::Not;

class CoroutineCalls : public CoroutineAnywhere {};
INSTANTIATE_TEST_SUITE_P(On, CoroutineCalls, all_places(), name_of_place);

TEST_P(CoroutineCalls, AreOpenOneAtATimeAndInOrderByDefault) {
    serve(here());
    tell(1, {"a", "b", "c"});
    run_for(100ms);
    EXPECT_EQ(begun, (Texts{"a"}));
    turnstile.release_one();
    run_for(10ms);
    EXPECT_EQ(finished, (Texts{"a"}));
    EXPECT_EQ(begun, (Texts{"a", "b"}));
}

TEST_P(CoroutineCalls, KeepTheirLimitForATellThatComesAfterTheyHaveSuspended) {
    serve(here());
    for (const char* const word : {"a", "b", "c"}) {
        tell(1, {word});
        run_for(20ms);
    }
    EXPECT_EQ(begun, Texts{"a"});
    run_for(2s);
    EXPECT_THAT(log(), HasSubstr("node.mailbox.calls_stuck"));
    for (int i = 0; i < 3; ++i, run_for(20ms)) turnstile.release_one();
    tell(1, {"d"});
    run_for(20ms);
    EXPECT_EQ(begun, (Texts{"a", "b", "c", "d"}));
}

TEST_P(CoroutineCalls, BeginInOrderUpToTheirLimit) {
    serve(here({.calls_max = 3}));
    tell(1, {"a", "b", "c", "d", "e"});
    run_for(100ms);
    EXPECT_EQ(begun, (Texts{"a", "b", "c"}));
    turnstile.release_one();
    run_for(10ms);
    EXPECT_EQ(begun, (Texts{"a", "b", "c", "d"}));
}

TEST_P(CoroutineCalls, KeepTheirDeliveryAcrossASuspension) {
    serve(here({.calls_max = 4}));
    const Texts questions{"small", std::string(2000, 'm'), std::string(20'000, 'l'),
                          std::string(300'000, 'x')};
    for (const std::string& question : questions) ask(1, question);
    run_for(200ms);
    const Registration other = node(0)
                                   .receive(
                                       "/other", [](const Delivery&) {}, on_worker())
                                   .value();
    for (int i = 0; i < 300; ++i, run_for(1ms)) // reuses the blocks and the receive buffers
        node(1).tell(node(0).actor("/other"), text(std::string(10'000, '!')));
    turnstile.release_all();
    run_for(500ms);
    EXPECT_THAT(replies, testing::UnorderedElementsAreArray(questions));
}

TEST_P(CoroutineCalls, RunWhereTheirOptionsSay) {
    std::optional<Place> place;
    const auto look = [&](const Delivery&) -> awaitable<void> {
        static_cast<void>(co_await turnstile.wait());
        if (executor.get_executor().running_in_this_thread())
            place = Place::Executor;
        else if (node(0).workers()[0]->in_runtime_thread())
            place = Place::Worker;
        else if ((*world)[0].runtime->in_runtime_thread())
            place = Place::NodeLoop;
    };
    const Registration looking = node(0).dispatcher().receive("/store", look, here()).value();
    tell(1, {"a"});
    run_for(20ms);
    turnstile.release_one();
    run_for(10ms);
    EXPECT_EQ(place, GetParam());
}

TEST_P(CoroutineCalls, SlowAStreamDownAndDelayNoOtherRecipient) {
    serve(here({.tells_max = 100, .calls_max = 2}));
    const Registration quick = node(0)
                                   .receive(
                                       "/quick", [](const Delivery& ask) { ask.reply({}); }, on_worker())
                                   .value();
    const std::string body(10'000, ' ');
    std::size_t accepted = 0;
    for (; accepted < 10'000 && node(1).tell(store, text(body)) == TellResult::Queued; ++accepted)
        run_for(1ms);
    EXPECT_LT(accepted, 2000U);
    EXPECT_EQ(begun.size(), 2U);

    bool is_answered = false;
    node(1).async_ask(node(0).actor("/quick"), {}, 10ms,
                      [&](const result<Answer>& answer) { is_answered = answer.has_value(); });
    run_for(20ms);
    EXPECT_TRUE(is_answered);
    for (int step = 0; step < 3000 && finished.size() < accepted; ++step, run_for(1ms))
        turnstile.release_all();
    EXPECT_EQ(finished.size(), accepted);
}

TEST_P(CoroutineCalls, FailTheirAskByAnExceptionAndLetTheNextOneBegin) {
    const auto fail = [&](const Delivery& message) -> awaitable<void> {
        if (message.text() == "late") static_cast<void>(co_await turnstile.wait());
        throw std::runtime_error{std::string{message.text()} + " failure"};
    };
    const Registration failing = node(0).receive("/store", fail, here()).value();
    ask(1, "late");
    ask(1, "early");
    run_for(20ms);
    turnstile.release_one();
    run_for(20ms);
    ASSERT_EQ(errors.size(), 2U);
    EXPECT_EQ(errors[0], Errc::closed);
    EXPECT_THAT(errors[0].advice, HasSubstr("late failure"));
    EXPECT_THAT(errors[1].advice, HasSubstr("early failure"));
    EXPECT_EQ(metric("node.mailbox.handler_failed"), 2);
    EXPECT_THAT(log(), HasSubstr("node.mailbox.threw"));
}

TEST_P(CoroutineCalls, AreNotCancelledByTheTimeoutOfTheirAsk) {
    serve(here());
    ask(1, "a", 50ms);
    run_for(200ms);
    ASSERT_EQ(errors.size(), 1U);
    turnstile.release_one();
    run_for(10ms);
    EXPECT_EQ(finished, (Texts{"a"}));
}

TEST_P(CoroutineCalls, CountInFullForTheExpiryOfAsks) {
    serve(here({.asks_expire = true}));
    for (int i = 0; i < 20; ++i, run_for(10ms)) { // each call takes about 300 ms
        ask(1, "warm-up", 1s);
        run_for(300ms);
        turnstile.release_one();
    }
    tell(1, {"slow"});
    ask(1, "too late", 1s);
    run_for(750ms);
    turnstile.release_one();
    run_for(20ms);
    EXPECT_EQ(begun.back(), "slow");
    ASSERT_EQ(errors.size(), 1U);
    EXPECT_EQ(errors[0], Errc::overloaded);
    EXPECT_THAT(errors[0].advice, HasSubstr("calls_max of 1"));
}

TEST_P(CoroutineCalls, ShareTheLimitOfTheirPrefix) {
    registration = node(0).co_receive_prefix("/store/", echo_later(), here({.calls_max = 2})).value();
    for (const char* const key : {"a", "b", "c"})
        node(1).tell(node(0).actor(std::string{"/store/"} + key), text(key));
    run_for(50ms);
    EXPECT_EQ(begun, (Texts{"a", "b"}));
}

TEST_P(CoroutineCalls, AreNamedIfTheyWaitForThemselves) {
    const auto ask_self = [&](const Delivery& message) -> awaitable<void> {
        if (message.text() != "outer") co_return;
        const Tell inner = text("inner");
        static_cast<void>(co_await node(0).async_ask(store, inner, 2s, use_awaitable));
    };
    const Registration asking = node(0).receive("/store", ask_self, here()).value();
    tell(1, {"outer"});
    run_for(1400ms);
    EXPECT_THAT(log(), Not(HasSubstr("node.mailbox.calls_stuck")));
    run_for(1s);
    EXPECT_THAT(log(), testing::ContainsRegex("node.mailbox.calls_stuck[^\n]*/store[^\n]*calls_max"));
}

TEST_P(CoroutineCalls, AreNotNamedWhileCallsEndOrNoTellWaits) {
    serve(here());
    tell(1, {"a", "b", "c", "d"});
    for (int i = 0; i < 3; ++i, turnstile.release_one()) run_for(1400ms);
    run_for(6s);
    EXPECT_THAT(log(), Not(HasSubstr("node.mailbox.calls_stuck")));
}

class CoroutineMailboxes : public CoroutineFixture {};

TEST_F(CoroutineMailboxes, DoNotBlameCallsMaxForAnAskThatExpiresBehindACallThatComputes) {
    start();
    auto& worker = dynamic_cast<sim::Runtime&>(*node(0).workers()[0]);
    const auto compute = [&worker](const Delivery& message) -> awaitable<void> {
        if (message.text() == "slow") co_return worker.spend(2s);
        static_cast<void>(co_await worker.sleep_for(1ms));
    };
    registration = node(0).receive("/store", compute, on_worker(0)).value();
    tell(1, {"an earlier call that suspends"});
    run_for(20ms);
    tell(1, {"slow"});
    ask(1, "too late", 2050ms);
    run_for(3s);
    ASSERT_EQ(errors.size(), 1U);
    EXPECT_EQ(errors[0], Errc::overloaded);
    EXPECT_THAT(errors[0].advice, Not(HasSubstr("calls_max")));
}

/// guide/tells.md, Handlers that ask each other.
TEST_F(CoroutineMailboxes, RecoverFromAPauseOnlyIfTheInnerAskHasAHandlerOfItsOwn) {
    start();
    std::string inner_path;
    std::vector<Registration> handlers;
    for (std::size_t index = 0; index < 3; ++index) {
        const auto serve = [&, index](const Delivery& request) -> awaitable<void> {
            if (request.text() == "outer") {
                const ActorAddress owner = node((index + 1) % 3).actor(inner_path);
                const Tell inner = text("inner");
                const auto answer =
                    co_await node(index).async_ask(owner, inner, *request.time_left(), use_awaitable);
                if (!answer) co_return;
            }
            static_cast<void>(request.reply(text("done")));
        };
        for (const char* const path : {"/front", "/store"})
            handlers.push_back(node(index).receive(path, serve, {.calls_max = 4}).value());
    }
    const auto answered_after_pause = [&](const char* path) {
        inner_path = path;
        world->pause(0, 300ms);
        for (std::size_t step = 0; step < 1500; ++step, run_for(2ms)) {
            store = node(step % 3).actor("/front");
            ask(2, "outer", 500ms);
            if (step == 999) replies.clear();
        }
        run_for(1s);
        return replies.size();
    };
    EXPECT_GE(answered_after_pause("/store"), 500U);
    EXPECT_LT(answered_after_pause("/front"), 250U);
}

TEST_F(CoroutineMailboxes, RefuseOptionsThatCannotWork) {
    start();
    const auto advice_of = [](const result<Registration>& made) { return made ? "" : made.error().advice; };
    EXPECT_THAT(advice_of(node(0).receive("/a", echo_later(), {.calls_max = 0})), HasSubstr("at least 1"));
    EXPECT_THAT(advice_of(node(0).receive("/a", echo_later(), {.worker = 7})), HasSubstr("no worker 7"));
    EXPECT_THAT(advice_of(node(0).receive("/a", decltype(echo_later()){})), HasSubstr("non-empty"));
    EXPECT_THAT(advice_of(node(0).co_receive_prefix("/a", echo_later())), HasSubstr("end a prefix"));
    EXPECT_THAT(advice_of(Dispatcher{}.receive("/a", echo_later())), HasSubstr("set an executor"));

    const auto plain = [](const Delivery&) {};
    EXPECT_THAT(advice_of(node(0).receive("/a", plain, {})), HasSubstr("set a worker or an executor"));
    EXPECT_THAT(advice_of(node(0).receive("/a", plain, {.worker = 0, .calls_max = 2})),
                HasSubstr("only for a coroutine"));
    static_assert(!std::is_convertible_v<Dispatcher::CoroutineHandler, Dispatcher::Handler>);
}

TEST_F(CoroutineMailboxes, CloseWhenTheContextOfTheirExecutorEndsBeforeTheirDispatcher) {
    Dispatcher dispatcher;
    auto context = std::make_unique<boost::asio::io_context>();
    dispatcher.receive("/store", echo_later(), {.executor = context->get_executor()}).value().detach();
    context.reset();
    dispatcher.deliver("/store", "", {}, std::nullopt); // must not use the strand
    EXPECT_EQ(begun, Texts{});
}

TEST_F(CoroutineMailboxes, KeepTheirExecutorFromRunningOutOfWorkWhileACallIsOpen) {
    UniqueFunction<void()> resume;
    // Unlike a timer, this operation does not count as work of the executor.
    const auto suspend = [&resume](auto handler) {
        resume = [waiting = std::move(handler)]() mutable { boost::asio::post(std::move(waiting)); };
    };
    const auto wait = [&](const Delivery& message) -> awaitable<void> {
        auto resumption =
            boost::asio::async_initiate<decltype(use_awaitable), void()>(suspend, use_awaitable);
        co_await std::move(resumption);
        finished.emplace_back(message.path());
    };
    Dispatcher dispatcher;
    const Registration handler = dispatcher.receive("/store", wait, at(Place::Executor)).value();
    dispatcher.deliver("/store", "", {}, std::nullopt);
    executor.poll();
    ASSERT_TRUE(resume);
    EXPECT_FALSE(executor.stopped());

    resume();
    executor.poll();
    EXPECT_EQ(finished, (Texts{"/store"}));
    EXPECT_TRUE(executor.stopped());
}

TEST_F(CoroutineMailboxes, ResumeTheirSendersIfTheExecutorStopsWhileACallIsOpen) {
    start();
    serve(at(Place::Executor, {.tells_max = 2, .executor_timeout = 1s}));
    tell(1, {"a", "b", "c", "d"});
    run_for(5s);
    ASSERT_THAT(log(), Not(HasSubstr("node.mailbox.stalled"))) << "a long call is no stopped executor";
    executor_runs = false;
    run_for(2100ms);
    EXPECT_THAT(log(), HasSubstr("node.mailbox.stalled"));
    executor_runs = true;
}

TEST_F(CoroutineMailboxes, PauseAnAskerWhoseRepliesWaitForRoom) {
    options.config.transport.association_bytes_max = std::size_t{64} << 10;
    options.config.daemon.waiting_reply_bytes_max = std::size_t{64} << 10; // one reply exceeds a share
    options.config.daemon.sbr.reset();
    start();
    const auto enlarge = [this](const Delivery& ask) -> awaitable<void> {
        begun.emplace_back(ask.text());
        static_cast<void>(co_await turnstile.wait());
        const std::string reply = ask.text() == "large" ? std::string(40'000, 'r') : "bystander";
        static_cast<void>(ask.reply(text(reply)));
    };
    registration = node(0).receive("/store", enlarge, on_worker()).value();
    for (int i = 0; i < 20; ++i) ask(1, "large");
    run_for(20ms);
    world->partition({1});
    ask(2, "bystander");
    for (int i = 0; i < 25; ++i, run_for(10ms)) turnstile.release_all();
    EXPECT_LT(begun.size(), 10U);
    EXPECT_EQ(replies, (Texts{"bystander"}));
    world->heal();
    for (int i = 0; i < 500; ++i, run_for(10ms)) turnstile.release_all();
    EXPECT_EQ(replies.size(), 21U);
}

TEST_F(CoroutineMailboxes, GetTheTellsOfAnActorBeforeTheirWorkerLearnsOfItsEnd) {
    start();
    serve(at(Place::Worker));
    Registration watched = node(1).receive("/sender", [](const Delivery&) {}).value();
    Registration watch;
    std::optional<Texts> begun_at_notice;
    node(0).workers()[0]->post([&] {
        watch = node(0).watch(node(1).actor("/sender"), [&](ActorFate) { begun_at_notice = begun; });
    });
    run_for(50ms);
    tell(1, {"a", "b", "c"});
    watched.end();
    for (int i = 0; i < 4; ++i, turnstile.release_all()) run_for(50ms);
    EXPECT_EQ(begun_at_notice, (Texts{"a", "b", "c"}));
}

struct Get {
    std::string key;
};
struct Put {
    std::string key;
};
struct Size {};

class TypedCoroutines : public CoroutineFixture {
protected:
    void SetUp() override {
        start();
        codec->add<Get>("get").value();
        codec->add<Put>("put").value();
        codec->add<Size>("size").value();
        codec->add<std::string>("string").value();
    }
    TypedNode typed(std::size_t index) { return {node(index), codec}; }
    template <class Question>
    void ask_value(const Question& question) {
        typed(1).async_ask<std::string>(store, question, 10s, [this](const result<std::string>& answer) {
            if (answer)
                replies.push_back(*answer);
            else
                errors.push_back(answer.error());
        });
    }

    const std::shared_ptr<wire::Codec> codec = std::make_shared<wire::Codec>();
};

TEST_F(TypedCoroutines, KeepTheirOwnValueAndReplyWithWhatTheyReturn) {
    const auto read = [this](const Get& get) -> awaitable<std::string> {
        static_cast<void>(co_await turnstile.wait());
        co_return "value of " + get.key;
    };
    registration = typed(0).receive<Get>("/store", read, {.calls_max = 2}).value();
    ask_value(Get{std::string(100, 'a')});
    ask_value(Get{std::string(100, 'b')});
    run_for(20ms);
    turnstile.release_all();
    run_for(20ms);
    EXPECT_EQ(replies, (Texts{"value of " + std::string(100, 'a'), "value of " + std::string(100, 'b')}));
}

TEST_F(TypedCoroutines, InheritNothingFromTheValueOfAnEarlierCall) {
    const auto read = [](const Get& get) -> awaitable<std::string> { co_return get.key; };
    registration = typed(0).receive<Get>("/store", read).value();
    for (const std::size_t size : {100U, 0U, 50U}) ask_value(Get{std::string(size, 'a')});
    run_for(20ms);
    EXPECT_EQ(replies, (Texts{std::string(100, 'a'), "", std::string(50, 'a')}));
}

TEST_F(TypedCoroutines, KeepAnArgumentThatWasConverted) {
    const auto repeat = [this](const std::string_view& word) -> awaitable<std::string> {
        static_cast<void>(co_await turnstile.wait());
        co_return std::string{word};
    };
    registration = typed(0).receive<std::string>("/store", repeat).value();
    ask_value(std::string{"word"});
    run_for(20ms);
    turnstile.release_one();
    run_for(20ms);
    EXPECT_EQ(replies, (Texts{"word"}));
}

TEST_F(TypedCoroutines, MayOwnChangingStateAndTakeTheDelivery) {
    auto count = [this, calls = std::make_unique<int>(0)](
                     const Get&, const Delivery& ask) mutable -> awaitable<std::string> {
        static_cast<void>(co_await turnstile.wait());
        co_return std::string{ask.path()} + std::to_string(++*calls);
    };
    registration = typed(0).receive<Get>("/store", std::move(count)).value();
    ask_value(Get{});
    ask_value(Get{});
    for (int i = 0; i < 3; ++i, turnstile.release_all()) run_for(20ms);
    EXPECT_EQ(replies, (Texts{"/store1", "/store2"}));
}

TEST_F(TypedCoroutines, ServeSeveralTypesBesidePlainHandlersAndFailAnAskOfAnotherType) {
    const auto put = [this](const Put& value) -> awaitable<void> {
        static_cast<void>(co_await turnstile.wait());
        finished.push_back(value.key);
    };
    const auto size = [this](const Size&) { return std::to_string(finished.size()); };
    registration = node(0).receive("/store", typed(0).co_handler_for<Put, Size>(put, size).value()).value();
    ASSERT_TRUE(typed(1).try_tell(store, Put{"a"}));
    ask_value(Size{});
    ask_value(Get{});
    run_for(20ms);
    turnstile.release_one();
    run_for(20ms);
    EXPECT_EQ(replies, (Texts{"1"}));
    ASSERT_EQ(errors.size(), 1U);
    EXPECT_THAT(errors[0].advice, HasSubstr("different type"));
}

} // namespace
} // namespace muster::test
