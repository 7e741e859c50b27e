// SPDX-License-Identifier: Apache-2.0
/// The coroutines that run one call after the other.
#include "fixture.hpp"
#include "net/loop_holds.hpp"
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/this_coro.hpp>

namespace muster::test::parking_test {
namespace {

namespace this_coro = boost::asio::this_coro;
using ::testing::ElementsAre;

class ParkedCoroutines : public CoroutineAnywhere {
protected:
    /// Those that run a call or are parked. Each has a hold on its context.
    long coroutines() {
        boost::asio::any_io_executor place = executor.get_executor();
        if (GetParam() == Place::NodeLoop) place = (*world)[0].runtime->executor();
        if (GetParam() == Place::Worker) place = node(0).workers()[0]->executor();
        auto& context = boost::asio::query(place, boost::asio::execution::context);
        return net::LoopHolds::of(context).take().use_count() - 2;
    }
};

TEST_P(ParkedCoroutines, PassNeitherAFilterNorThrowIfCancelledOnToTheNextCall) {
    std::vector<bool> throws;
    const auto handler = [&](const Delivery& message) -> awaitable<void> {
        throws.push_back(co_await this_coro::throw_if_cancelled());
        if (message.text() == "waits") {
            auto wait = turnstile.wait();
            const result<void> released = co_await std::move(wait);
            if (!released) cancelled.emplace_back(message.text());
            co_return;
        }
        co_await this_coro::throw_if_cancelled(false);
        co_await this_coro::reset_cancellation_state(boost::asio::disable_cancellation{});
    };
    registration = node(0).receive("/store", handler, here()).value();
    tell(1, {"changes", "changes", "waits"});
    run_for(10ms);
    ASSERT_EQ(coroutines(), 1);
    registration.end();
    run_for(10ms);
    EXPECT_THAT(throws, ElementsAre(true, true, true));
    EXPECT_THAT(cancelled, ElementsAre("waits"));
}

TEST_P(ParkedCoroutines, GiveTheCancellationOfOneHandlerToNoOther) {
    Registration other;
    const auto ends_itself = [&](const Delivery&) -> awaitable<void> {
        other.end(); // its signal is posted, and arrives after this call
        co_return;
    };
    other = node(0).receive("/other", ends_itself, here()).value();
    serve(here());
    ASSERT_EQ(node(1).tell(node(0).actor("/other"), {}), TellResult::Queued);
    ask(1, "later");
    run_for(10ms);
    turnstile.release_all();
    run_for(10ms);
    EXPECT_THAT(replies, ElementsAre("later"));
}

TEST_P(ParkedCoroutines, AreLimitedAndEndWhenNoTellComes) {
    serve(here({.calls_max = 2000}));
    tell(1, Texts(2000, "x"));
    run_for(50ms);
    ASSERT_EQ(coroutines(), 2000);
    turnstile.release_all();
    run_for(50ms);
    EXPECT_EQ(coroutines(), GetParam() == Place::Executor ? 0 : 1024);
    run_for(1s);
    EXPECT_EQ(coroutines(), 0);
}

TEST_P(ParkedCoroutines, ServeABacklogWithOneAndLeaveAnIoContextWithoutWork) {
    std::vector<long> counts;
    const auto handler = [&](const Delivery&) -> awaitable<void> {
        counts.push_back(coroutines());
        co_return;
    };
    registration = node(0).receive("/store", handler, here()).value();
    tell(1, Texts(10, "x"));
    world->run_for(10ms);
    executor.run();
    EXPECT_EQ(counts, std::vector<long>(10, 1));
    EXPECT_EQ(coroutines(), GetParam() == Place::Executor ? 0 : 1);
}

TEST_P(ParkedCoroutines, BeginNoCallInsideTheCompletionOfAnother) {
    UniqueFunction<void()> resume;
    const auto suspend = [&resume](auto handler) { resume = std::move(handler); };
    boost::asio::any_io_executor home;
    const auto handler = [&](const Delivery& message) -> awaitable<void> {
        begun.emplace_back(message.text());
        home = co_await this_coro::executor;
        if (message.text() != "first") co_return;
        auto suspended = boost::asio::async_initiate<decltype(use_awaitable), void()>(suspend, use_awaitable);
        co_await std::move(suspended);
        finished.emplace_back(message.text());
    };
    registration = node(0).receive("/store", handler, here()).value();
    tell(1, {"first", "second"});
    run_for(10ms);
    boost::asio::post(std::exchange(home, {}), [&] {
        std::exchange(resume, {})();
        EXPECT_THAT(finished, ElementsAre("first"));
        EXPECT_THAT(begun, ElementsAre("first"));
    });
    run_for(10ms);
    EXPECT_THAT(begun, ElementsAre("first", "second"));
}

TEST_P(ParkedCoroutines, EndWithACallThatHasMovedToAnotherExecutor) {
    boost::asio::io_context elsewhere;
    const auto handler = [&](const Delivery& message) -> awaitable<void> {
        begun.emplace_back(message.text());
        auto moved = boost::asio::post(boost::asio::bind_executor(elsewhere, use_awaitable));
        co_await std::move(moved);
    };
    registration = node(0).receive("/store", handler, here()).value();
    tell(1, {"first", "second"});
    for (const long left : {1, 0}) {
        run_for(10ms);
        elsewhere.restart();
        ASSERT_EQ(elsewhere.poll(), 1U);
        run_for(10ms);
        EXPECT_EQ(coroutines(), left);
    }
    EXPECT_THAT(begun, ElementsAre("first", "second"));
}

TEST_P(ParkedCoroutines, GoOnAfterAHandlerHasThrown) {
    const auto handler = [&](const Delivery& message) -> awaitable<void> {
        begun.push_back(std::string{message.text()} + std::to_string(coroutines()));
        throw std::runtime_error{"no"};
        co_return;
    };
    registration = node(0).receive("/store", handler, here()).value();
    for (const char* const question : {"a", "b"}) ask(1, question);
    run_for(10ms);
    EXPECT_THAT(begun, ElementsAre("a1", "b1"));
    EXPECT_EQ(errors.size(), 2U);
}

using CoroutinesOnAnExecutor = CoroutineFixture;

TEST_F(CoroutinesOnAnExecutor, BeginInOrderAndAreCancelledIfItNeverBlocks) {
    start();
    serve({.executor = boost::asio::require(executor.get_executor(), boost::asio::execution::blocking.never),
           .calls_max = 2});
    tell(1, {"a", "b", "c", "d", "e"});
    run_for(10ms);
    turnstile.release_all();
    run_for(10ms);
    turnstile.release_one(); // its completion is queued ahead of the cancellation
    registration.end();
    run_for(10ms);
    EXPECT_THAT(begun, ElementsAre("a", "b", "c", "d"));
    EXPECT_THAT(cancelled, ElementsAre("d"));
}

TEST_F(CoroutinesOnAnExecutor, AreFreedIfItsContextEndsWhileOneIsParked) {
    start();
    std::optional<boost::asio::io_context> context{std::in_place};
    const auto handler = [&](const Delivery& message) -> awaitable<void> {
        begun.emplace_back(message.text());
        co_return;
    };
    registration = node(0).receive("/store", handler, {.executor = context->get_executor()}).value();
    const std::weak_ptr<const void> hold = net::LoopHolds::of(*context).take();
    tell(1, Texts(100, "x"));
    run_for(10ms);
    ASSERT_EQ(context->poll_one(), 1U);
    ASSERT_EQ(hold.use_count(), 2);
    context.reset();
    EXPECT_TRUE(hold.expired());
}

INSTANTIATE_TEST_SUITE_P(Places, ParkedCoroutines, all_places(), name_of_place);

} // namespace
} // namespace muster::test::parking_test
