// SPDX-License-Identifier: Apache-2.0
/// Coroutine handlers and event readers beside other threads.
#include "running_node.hpp"
#include <array>
#include <atomic>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/strand.hpp>
#include <boost/asio/this_coro.hpp>
#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_future.hpp>
#include <future>
#include <gtest/gtest.h>
#include <latch>
#include <muster/net/spawn_blocking.hpp>
#include <muster/node/typed.hpp>
#include <muster/sharding/topics.hpp>
#include <thread>
#include <vector>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

boost::asio::awaitable<void> yield_coroutine() {
    const auto executor = co_await boost::asio::this_coro::executor;
    co_await boost::asio::post(executor, boost::asio::use_awaitable);
}

boost::asio::awaitable<void> block_coroutine_until(std::latch& begun, std::latch& released) {
    begun.count_down();
    released.wait();
    co_return;
}

struct EchoedNumber {
    static constexpr auto manifest = "echoed-number";
    int number = 0;
};

/// Returns how many asks got their own reply.
boost::asio::awaitable<int> ask_in_turn(TypedNode typed, ActorAddress to, int count) {
    int matches = 0;
    for (EchoedNumber asked; asked.number < count; ++asked.number) {
        auto ask = typed.async_ask<EchoedNumber>(to, asked, 60s, boost::asio::use_awaitable);
        const result<EchoedNumber> reply = co_await std::move(ask);
        if (reply && reply->number == asked.number) ++matches;
    }
    co_return matches;
}

TEST(CoroutineThreads, AwaitedAsksGetTheirRepliesOnOwnAndForeignLoopsAndOnAPool) {
    constexpr int count = 200;
    boost::asio::thread_pool pool{2};
    RunningNode server;
    RunningNode client{&server, 1};
    const Registration echo = TypedNode{*server.node}
                                  .receive<EchoedNumber>("/echo", [](const EchoedNumber& one) { return one; })
                                  .value();
    const std::array<boost::asio::any_io_executor, 4> executors{
        client.runtime->executor(), client.node->workers()[0]->executor(), server.runtime->executor(),
        pool.get_executor()};
    std::vector<std::future<int>> matches;
    matches.reserve(executors.size());
    for (const boost::asio::any_io_executor& executor : executors)
        matches.push_back(boost::asio::co_spawn(
            executor, ask_in_turn(TypedNode{*client.node}, server.node->actor("/echo"), count),
            boost::asio::use_future));
    for (std::future<int>& one : matches) EXPECT_EQ(one.get(), count);
    pool.join();
}

TEST(CoroutineThreads, CallsOnAPoolNeverRunInParallelAndKeepTheirLimit) {
    constexpr int count = 2000;
    boost::asio::thread_pool pool{4};
    RunningNode server;
    RunningNode client{&server};
    int open = 0; // without a lock, so ThreadSanitizer sees calls that overlap
    int open_max = 0;
    int next = 0;
    const auto handle = [&](const Delivery& ask) -> boost::asio::awaitable<void> {
        EXPECT_EQ(ask.text(), std::to_string(next++));
        open_max = std::max(open_max, ++open);
        for (int i = 0; i < 3; ++i) co_await yield_coroutine();
        --open;
        static_cast<void>(ask.reply(text(ask.text())));
    };
    Registration registration =
        server.node->receive("/store", handle, {.executor = pool.get_executor(), .calls_max = 8}).value();

    std::vector<std::future<result<Answer>>> answers;
    answers.reserve(count);
    for (int i = 0; i < count; ++i)
        answers.push_back(client.node->async_ask(server.node->actor("/store"), text(std::to_string(i)), 60s,
                                                 boost::asio::use_future));
    for (int i = 0; i < count; ++i) EXPECT_EQ(answers[i].get().value().payload.text(), std::to_string(i));
    registration.end_and_wait();
    EXPECT_LE(open_max, 8);
    EXPECT_EQ(open, 0);
}

TEST(CoroutineThreads, EndAndWaitOutlastsACallThatAwaitsAnotherThreadWhileItsAskFailsAtOnce) {
    boost::asio::thread_pool pool{2};
    RunningNode server{nullptr, 1};
    for (const MailboxOptions& place :
         {MailboxOptions{}, on_worker(0), MailboxOptions{pool.get_executor()}}) {
        std::latch begun{1};
        std::latch released{1};
        bool has_returned = false;
        const auto handle = [&](const Delivery&) -> boost::asio::awaitable<void> {
            // The token that spawn_blocking.hpp recommends for a co_spawn on another thread.
            auto blocked = co_spawn(
                pool, block_coroutine_until(begun, released),
                bind_cancellation_slot(boost::asio::cancellation_slot{}, boost::asio::use_awaitable));
            co_await std::move(blocked);
            has_returned = true;
        };
        Registration registration = server.node->receive("/store", handle, place).value();
        auto answer = server.node->async_ask(server.node->actor("/store"), {}, 60s, boost::asio::use_future);
        begun.wait();
        const std::jthread releasing{[&] {
            EXPECT_EQ(answer.get().error(), Errc::closed);
            released.count_down();
        }};
        registration.end_and_wait();
        EXPECT_TRUE(has_returned);
    }
}

TEST(CoroutineThreads, AnEndFindsACallThatHasNotSuspendedYet) {
    boost::asio::thread_pool pool{1};
    RunningNode server{nullptr, 1};
    RunningNode client{&server};
    for (const MailboxOptions& place : {MailboxOptions{}, on_worker(0)}) {
        std::latch begun{1};
        std::latch released{1};
        bool was_cancelled = false;
        const auto handle = [&](const Delivery& message) -> boost::asio::awaitable<void> {
            if (message.text() == "warm") co_return;
            begun.count_down();
            released.wait();
            const auto executor = co_await boost::asio::this_coro::executor;
            boost::asio::steady_timer timer{executor, 60s};
            boost::system::error_code error;
            auto waited = timer.async_wait(redirect_error(boost::asio::use_awaitable, error));
            co_await std::move(waited);
            was_cancelled = error == boost::asio::error::operation_aborted;
        };
        Registration registration = server.node->receive("/store", handle, place).value();
        for (const char* const word : {"warm", "runs"})
            ASSERT_EQ(client.node->tell(server.node->actor("/store"), text(word)), TellResult::Queued);
        begun.wait();
        auto ended = co_spawn(pool, registration.co_end_and_wait(), boost::asio::use_future);
        post(pool, [&released] { released.count_down(); }); // once that coroutine waits
        ended.get().value();
        EXPECT_TRUE(was_cancelled);
    }
}

TEST(CoroutineThreads, ACallMayMoveToAnotherThreadAndEndThereAtOnce) {
    constexpr int count = 2000;
    boost::asio::thread_pool pool{1};
    RunningNode server{nullptr, 1};
    RunningNode client{&server};
    for (MailboxOptions place : {MailboxOptions{}, on_worker(0)}) {
        std::latch handled{count};
        const auto handle = [&](const Delivery& message) -> boost::asio::awaitable<void> {
            const std::string_view number = message.text();
            auto moved = boost::asio::post(boost::asio::bind_executor(pool, boost::asio::use_awaitable));
            if (number.back() % 2 != 0) co_await std::move(moved);
            EXPECT_TRUE(message.path().ends_with(number));
            handled.count_down();
        };
        place.calls_max = 8;
        Registration registration = server.node->co_receive_prefix("/store/", handle, place).value();
        for (int i = 0; i < count; ++i) {
            const std::string number = std::to_string(i);
            ASSERT_EQ(client.node->tell(server.node->actor("/store/" + number), text(number)),
                      TellResult::Queued);
        }
        handled.wait();
        registration.end_and_wait();
    }
}

TEST(CoroutineThreads, ADowningSkipsTheBlockingWorkThatWaitsAndTheRestOutlastsTheRuntime) {
    for (const MailboxOptions& place :
         {MailboxOptions{.calls_max = 4}, MailboxOptions{.worker = 0, .calls_max = 4}}) {
        boost::asio::thread_pool pool{1};
        std::latch spawned{5}; // four calls, and the work of the first
        std::latch skipped{3};
        std::latch released{1};
        const auto calls = std::make_shared<int>();
        int begun = 0;
        const auto handle = [&](const Delivery&) -> boost::asio::awaitable<void> {
            const std::shared_ptr<void> open{calls.get(), [&skipped, calls](void*) {
                                                 if (!skipped.try_wait()) skipped.count_down();
                                             }};
            const auto work = [&] {
                if (++begun == 1) spawned.count_down();
                released.wait();
            };
            spawned.count_down();
            co_await spawn_blocking(pool, work, boost::asio::use_awaitable);
        };
        {
            RunningNode server{nullptr, 1};
            const Registration registration = server.node->receive("/store", handle, place).value();
            for (int i = 0; i < 4; ++i) server.node->tell(server.node->actor("/store"), {});
            spawned.wait();
            server.node->down(server.node->address());
            skipped.wait();
        }
        EXPECT_EQ(calls.use_count(), 2) << "one call is open";
        released.count_down();
        pool.join();
        EXPECT_EQ(calls.use_count(), 1);
        EXPECT_EQ(begun, 1);
    }
}

TEST(CoroutineThreads, EndAndWaitDoesNotBlockTheStrandThatItsCallsNeed) {
    boost::asio::thread_pool pool{4};
    const auto strand = boost::asio::make_strand(pool);
    RunningNode server;
    for (int round = 0; round < 20; ++round) {
        std::promise<void> begun;
        std::promise<void> ended;
        const auto sleep = [&](const Delivery&) -> boost::asio::awaitable<void> {
            boost::asio::steady_timer timer{co_await boost::asio::this_coro::executor, 1h};
            begun.set_value();
            boost::system::error_code error;
            co_await timer.async_wait(boost::asio::redirect_error(boost::asio::use_awaitable, error));
            ended.set_value();
        };
        Registration registration = server.node->receive("/store", sleep, {.executor = strand}).value();
        server.node->tell(server.node->actor("/store"), {});
        begun.get_future().wait();
        boost::asio::post(strand, boost::asio::use_future([&] { registration.end_and_wait(); })).get();
        EXPECT_EQ(ended.get_future().wait_for(60s), std::future_status::ready);
        boost::asio::post(strand, boost::asio::use_future).get(); // the call has left `ended`
    }
}

TEST(CoroutineThreads, HandlersEndWhileTellsKeepArriving) {
    boost::asio::thread_pool pool{3};
    RunningNode server{nullptr, 1};
    const ActorAddress store = server.node->actor("/store");
    const std::jthread sender{[&](const std::stop_token& stop) {
        for (; !stop.stop_requested(); std::this_thread::yield())
            static_cast<void>(server.node->tell(store, {}));
    }};
    for (int round = 0; round < 60; ++round) {
        const auto steps = std::make_unique<std::atomic<int>>(0); // freed after the wait
        const auto handle = [counted = steps.get()](const Delivery&) -> boost::asio::awaitable<void> {
            ++*counted;
            co_await yield_coroutine();
            ++*counted;
        };
        MailboxOptions place{.overflow = MailboxOverflow::Reject, .calls_max = 4};
        if (round % 3 == 1) place.worker = 0;
        if (round % 3 == 2) place.executor = pool.get_executor();
        Registration registration = server.node->receive("/store", handle, place).value();
        while (*steps < 20) std::this_thread::yield();
        registration.end_and_wait();
        const int at_end = *steps;
        std::this_thread::yield();
        ASSERT_EQ(*steps, at_end);
    }
}

TEST(CoroutineThreads, SubscribersOfASharedMailboxOnAPoolNeverOverlap) {
    constexpr int count = 500;
    boost::asio::thread_pool pool{4};
    RunningNode server;
    Topics topics = Topics::start(*server.node).value();
    int calls = 0; // without a lock
    std::latch handled{std::ptrdiff_t{3} * count};
    const auto slow = [&](const Delivery&) -> boost::asio::awaitable<void> {
        const int before = calls;
        co_await yield_coroutine();
        calls = before + 1;
        handled.count_down();
    };
    const auto plain = [&](const Delivery&) {
        ++calls;
        handled.count_down();
    };
    const auto shared = topics.make_mailbox("view", {.executor = pool.get_executor()}).value();
    std::array subscribers{shared.co_subscribe("news", slow).value(), shared.subscribe("news", plain).value(),
                           shared.co_subscribe("news", slow).value()};
    topics.async_subscribed("news", 60s, boost::asio::use_future).get().value();
    for (int i = 0; i < count; ++i) topics.async_publish("news", {}, boost::asio::use_future).get().value();
    handled.wait();
    for (Registration& subscriber : subscribers) subscriber.end_and_wait();
    EXPECT_EQ(calls, 3 * count);
}

TEST(CoroutineThreads, AReaderGetsEveryEventThatAnotherThreadPublishes) {
    constexpr int count = 1000;
    ClusterEventBus bus;
    boost::asio::thread_pool pool{2};
    const auto read = [](ClusterEventReader events) -> boost::asio::awaitable<int> {
        int seen = 0;
        while (const auto event = co_await events.next()) ++seen;
        co_return seen;
    };
    auto seen = co_spawn(pool, read(bus.read()), boost::asio::use_future);
    for (int i = 0; i < count; ++i) bus.publish(ClusterShuttingDown{});
    bus.close();
    EXPECT_EQ(seen.get(), count);
}

} // namespace
} // namespace muster::test
