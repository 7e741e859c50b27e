// SPDX-License-Identifier: Apache-2.0
/// What the end of a registration, a leave and a downing do to the calls of a coroutine handler.
#include "fixture.hpp"
#include "node/common/exit_deadline.hpp"
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/experimental/awaitable_operators.hpp>

namespace muster::test {
namespace {

class EndedCoroutine : public CoroutineAnywhere {};
INSTANTIATE_TEST_SUITE_P(On, EndedCoroutine, all_places(), name_of_place);

TEST_P(EndedCoroutine, HasItsCallsCancelledAndItsAsksFailed) {
    serve(here({.calls_max = 2}));
    for (const char* const question : {"a", "b", "waiting"}) ask(1, question);
    run_for(20ms);
    registration.end();
    run_for(20ms);
    EXPECT_EQ(begun, (Texts{"a", "b"}));
    EXPECT_EQ(cancelled, (Texts{"a", "b"}));
    EXPECT_THAT(errors, testing::UnorderedElementsAre(Errc::closed, Errc::closed, Errc::not_found));
    EXPECT_EQ(metric("node.mailbox.dropped.ended"), 1);
}

TEST_P(EndedCoroutine, LogsNoErrorForTheExceptionOfACancellation) {
    const auto wait_twice = [this](const Delivery&) -> awaitable<void> {
        static_cast<void>(co_await turnstile.wait());
        static_cast<void>(co_await turnstile.wait()); // throws
    };
    registration = node(0).receive("/store", wait_twice, here()).value();
    ask(1, "a");
    run_for(20ms);
    registration.end();
    run_for(20ms);
    EXPECT_THAT(errors, testing::ElementsAre(Errc::closed));
    EXPECT_EQ(metric("node.mailbox.handler_failed"), 0);
}

TEST_P(EndedCoroutine, LogsNoErrorIfBothOperandsOfAnOrThrowForTheCancellation) {
    using namespace boost::asio::experimental::awaitable_operators;
    const auto wait_or_throw = [this]() -> awaitable<void> {
        const result<void> released = co_await turnstile.wait();
        released.value();
    };
    const auto race = [&](const Delivery&) -> awaitable<void> {
        auto either = wait_or_throw() || wait_or_throw();
        co_await std::move(either);
    };
    registration = node(0).receive("/store", race, here()).value();
    ask(1, "a");
    run_for(20ms);
    registration.end();
    run_for(20ms);
    EXPECT_THAT(errors, testing::ElementsAre(Errc::closed));
    EXPECT_EQ(metric("node.mailbox.handler_failed"), 0);
}

TEST_P(EndedCoroutine, KeepsItsCapturesAndItsWatchersWaitingForACallThatIgnoresCancellation) {
    ignores_cancellation = true;
    auto capture = std::make_shared<int>();
    const std::weak_ptr<int> is_captured = capture;
    auto handler = [kept = std::move(capture), echo = echo_later()](const Delivery& ask) {
        return echo(ask);
    };
    registration = node(0).receive("/store", std::move(handler), here()).value();
    std::optional<ActorFate> fate;
    const Registration watch = node(2).watch(store, [&](ActorFate how) { fate = how; });
    ask(1, "a");
    run_for(50ms);

    registration.end_and_wait(); // this thread runs the calls, so it must not wait
    run_for(1s);
    EXPECT_THAT(errors, testing::ElementsAre(Errc::closed));
    EXPECT_FALSE(is_captured.expired());
    EXPECT_EQ(fate, std::nullopt);

    turnstile.release_one();
    run_for(50ms);
    EXPECT_EQ(finished, (Texts{"a"}));
    EXPECT_TRUE(is_captured.expired());
    EXPECT_EQ(fate, ActorFate::Ended);
}

TEST_P(EndedCoroutine, CanBeAwaited) {
    ignores_cancellation = true;
    serve(here());
    tell(1, {"a"});
    run_for(20ms);
    std::optional<Texts> finished_at_end;
    co_spawn(node(0).workers()[0]->executor(), registration.co_end_and_wait(),
             [&](const std::exception_ptr&, const result<void>& ended) {
                 if (ended) finished_at_end = finished;
             });
    run_for(100ms);
    EXPECT_EQ(finished_at_end, std::nullopt);
    turnstile.release_one();
    run_for(20ms);
    EXPECT_EQ(finished_at_end, (Texts{"a"}));
}

TEST_P(EndedCoroutine, StillRepliesIfItsOwnCallHasEndedIt) {
    const auto stop = [this](const Delivery& ask) -> awaitable<void> {
        static_cast<void>(co_await turnstile.wait());
        registration.end();
        static_cast<void>(ask.reply(text("stopped")));
    };
    registration = node(0).receive("/store", stop, here()).value();
    ask(1, "stop");
    run_for(20ms);
    turnstile.release_one();
    run_for(20ms);
    EXPECT_EQ(replies, (Texts{"stopped"}));
}

class CoroutinesOfAnEndingNode : public CoroutineAnywhere {
protected:
    void SetUp() override {}
    void begin_leave() {
        run_for(20ms);
        node(0).async_leave([this, began = world->now()](const result<void>& left) {
            leave_time = world->now() - began;
            outcome = left ? "left" : left.error().advice;
            finished_at_end = finished.size();
        });
    }
    /// Ends one call after each `call_time`.
    void run_until_stopped(Duration call_time = 1h) {
        for (Instant next = world->now() + call_time, end = world->now() + 100s;
             (*world)[0].running() && world->now() < end; run_for(10ms))
            if (world->now() >= next && begun.size() > finished.size() + cancelled.size()) {
                turnstile.release_one();
                next += call_time;
            }
        ASSERT_FALSE((*world)[0].running());
        run_for(50ms);
    }

    std::string outcome;
    Duration leave_time{};
    std::size_t finished_at_end = 0;
};
INSTANTIATE_TEST_SUITE_P(On, CoroutinesOfAnEndingNode, all_places(), name_of_place);

/// "stop" awaits the leave after its turn at the turnstile.
class CoroutineThatLeaves : public CoroutinesOfAnEndingNode {
protected:
    void begin(const MailboxOptions& mailbox, const Texts& texts) {
        start();
        const auto handler = [this](const Delivery& message) -> awaitable<void> {
            const bool stops = message.text() == "stop";
            begun.emplace_back(message.text());
            auto wait = turnstile.wait();
            const result<void> released = co_await std::move(wait);
            (released ? finished : cancelled).emplace_back(message.text());
            if (!stops) co_return;
            auto leaving = await_leave();
            co_await std::move(leaving);
        };
        registration = node(0).receive("/store", handler, here(mailbox)).value();
        tell(1, texts);
        run_for(20ms);
        turnstile.release_one();
        begin_leave();
    }

    enum class Form : std::uint8_t {
        Alone,
        LeftOfRace,
        RightOfRace,
        InNestedRace,
        InBoth,
        InBothInRace,
        AsTuple
    };
    awaitable<void> await_leave() {
        using namespace boost::asio::experimental::awaitable_operators;
        const auto leave = [this] { return node(0).async_leave(use_awaitable); };
        switch (form) {
        case Form::Alone: static_cast<void>(co_await leave()); break;
        case Form::LeftOfRace: co_await (leave() || never.wait()); break;
        case Form::RightOfRace: co_await (never.wait() || leave()); break;
        case Form::InNestedRace: co_await (leave() || never.wait() || never.wait()); break;
        case Form::InBoth: co_await (never.wait() && leave()); break;
        case Form::InBothInRace: co_await ((leave() && never.wait()) || never.wait()); break;
        case Form::AsTuple:
            co_await (node(0).async_leave(boost::asio::as_tuple(use_awaitable)) || never.wait());
            break;
        }
    }
    void expect_leave_after_other_calls(Form awaited) {
        form = awaited;
        begin({.calls_max = 2}, {"stop", "a", "b", "c"});
        run_until_stopped(4s);
        EXPECT_EQ(outcome, "left");
        EXPECT_EQ(finished, (Texts{"stop", "a", "b", "c"}));
        EXPECT_LT(leave_time, 25s);
    }

    Form form = Form::Alone;
    Turnstile never;
};
INSTANTIATE_TEST_SUITE_P(On, CoroutineThatLeaves, all_places(), name_of_place);

TEST_P(CoroutineThatLeaves, DoesNotHoldTheLeaveWhichStillWaitsForTheOtherCalls) {
    expect_leave_after_other_calls(Form::Alone);
}

TEST_P(CoroutineThatLeaves, IsRecognisedOnTheLeftOfARace) {
    expect_leave_after_other_calls(Form::LeftOfRace);
}

TEST_P(CoroutineThatLeaves, IsRecognisedOnTheRightOfARace) {
    expect_leave_after_other_calls(Form::RightOfRace);
}

TEST_P(CoroutineThatLeaves, IsRecognisedInANestedRace) { expect_leave_after_other_calls(Form::InNestedRace); }

TEST_P(CoroutineThatLeaves, IsRecognisedBesideAnotherAwaitedOperation) {
    expect_leave_after_other_calls(Form::InBoth);
}

TEST_P(CoroutineThatLeaves, IsRecognisedInAMixedChain) { expect_leave_after_other_calls(Form::InBothInRace); }

TEST_P(CoroutineThatLeaves, IsRecognisedWithAnAdaptedToken) { expect_leave_after_other_calls(Form::AsTuple); }

TEST_P(CoroutineThatLeaves, MayHaveCompany) {
    begin({.calls_max = 2}, {"stop", "stop"});
    run_until_stopped(1s);
    EXPECT_EQ(outcome, "left");
    EXPECT_LT(leave_time, 15s);
}

TEST_P(CoroutineThatLeaves, FailsTheLeaveForATellThatItHoldsUp) {
    begin({.calls_max = 1}, {"stop", "a"});
    run_until_stopped();
    EXPECT_THAT(outcome, testing::HasSubstr("1 confirmed tell"));
    EXPECT_LT(leave_time, 15s);
}

TEST_P(CoroutinesOfAnEndingNode, AreWorkedOffByALeave) {
    start();
    serve(here());
    tell(1, Texts(10, "job"));
    ask(2, "last");
    begin_leave();
    run_until_stopped(2s);
    EXPECT_EQ(outcome, "left");
    EXPECT_EQ(finished_at_end, 11U);
    EXPECT_EQ(replies, (Texts{"last"}));
}

TEST_P(CoroutinesOfAnEndingNode, ProlongALeaveByTheirEndsAlone) {
    start();
    serve(here({.calls_max = 10}));
    tell(1, Texts(10, "job"));
    begin_leave();
    run_until_stopped(2s);
    EXPECT_EQ(outcome, "left");
    EXPECT_EQ(finished_at_end, 10U);
}

TEST_P(CoroutinesOfAnEndingNode, FailALeaveThatHasToGiveUp) {
    start();
    serve(here({.calls_max = 2}));
    ask(1, "open");
    tell(1, {"open", "waiting", "waiting"});
    run_for(20ms);
    tell(0, {"of the node itself"});
    muster::detail::set_exit_deadline(node(0), world->now() + 6s);
    begin_leave();
    run_until_stopped();
    EXPECT_EQ(outcome, "5 confirmed tells are unhandled");
    EXPECT_EQ(begun.size(), 2U);
    EXPECT_THAT(errors, testing::ElementsAre(Errc::closed));
    EXPECT_LT(leave_time, 6s);
    EXPECT_THAT(log(), testing::ContainsRegex("node.drain.incomplete[^\n]*tells=5"));
}

TEST_P(CoroutinesOfAnEndingNode, MayTakeLongAndHaveTheirTimeInTheLog) {
    start();
    serve(here());
    tell(1, {"long"});
    begin_leave();
    run_until_stopped(25s);
    EXPECT_EQ(outcome, "left");
    EXPECT_EQ(finished_at_end, 1U);
    EXPECT_THAT(log(), testing::ContainsRegex("node.stop.waiting[^\n]*with 1 tell[^\n]*at_most_s=1[01]. "));
    EXPECT_THAT(log(), testing::ContainsRegex("node.stop.waiting[^\n]*async_stopping"));
}

TEST_P(CoroutinesOfAnEndingNode, LearnOfTheLeaveAndSoDoNotHoldItUp) {
    using namespace boost::asio::experimental::awaitable_operators;
    start();
    const auto stream = [this](const Delivery& request) -> awaitable<void> {
        begun.emplace_back(request.text());
        auto either = turnstile.wait() || node(0).async_stopping(use_awaitable);
        const auto first = co_await std::move(either);
        (first.index() == 0 ? finished : cancelled).emplace_back(request.text());
    };
    registration = node(0).receive("/store", stream, here({.calls_max = 2})).value();
    tell(1, {"short", "endless", "second", "begins during the leave"});
    run_for(20ms);
    turnstile.release_one();
    run_for(20ms);
    EXPECT_EQ(finished, (Texts{"short"}));
    EXPECT_EQ(cancelled, Texts{});

    begin_leave();
    run_until_stopped();
    EXPECT_EQ(outcome, "left");
    EXPECT_THAT(cancelled, testing::UnorderedElementsAre("endless", "second", "begins during the leave"));
    EXPECT_THAT(log(), testing::Not(testing::HasSubstr("node.stop.waiting")));
}

TEST_P(CoroutinesOfAnEndingNode, GetTheTimeOfTheDrainIfTheyBeginAfterTheFlush) {
    start();
    serve(here());
    node(0).add_shutdown_task(ShutdownPhase::ClusterExitingDone, "after the flush",
                              [this](UniqueFunction<void()> done) {
                                  ask(0, "a");
                                  ask(0, "b");
                                  done();
                              });
    begin_leave();
    run_until_stopped(1200ms);
    EXPECT_EQ(outcome, "left");
    EXPECT_EQ(replies, (Texts{"a", "b"}));
}

TEST_P(CoroutinesOfAnEndingNode, AreCancelledAtOnceByADowningAndNoFurtherCallBegins) {
    start();
    serve(here());
    tell(1, {"open", "waiting"});
    run_for(20ms);
    const Instant downed_at = world->now();
    node(1).down(node(0).address());
    run_until_stopped();
    EXPECT_LT(world->now() - downed_at, 3s);
    EXPECT_EQ(cancelled, (Texts{"open"}));
    EXPECT_EQ(begun, (Texts{"open"}));
}

TEST_P(CoroutinesOfAnEndingNode, DelayNoDowningByIgnoringTheCancellation) {
    ignores_cancellation = true;
    start();
    serve(here());
    tell(1, {"open", "waiting"});
    run_for(20ms);
    bool has_stopped = false;
    node(0).on_stopped([&](ShutdownReason) {
        has_stopped = true;
        turnstile.release_all();
    });
    node(1).down(node(0).address());
    run_for(3s);
    EXPECT_TRUE(has_stopped);
    EXPECT_EQ(begun, (Texts{"open"}));
}

} // namespace
} // namespace muster::test
