// SPDX-License-Identifier: Apache-2.0
/// spawn_blocking between the loops of a real Runtime and a thread pool.
#include <muster/net/spawn_blocking.hpp>

#include "../support/loop_life.hpp"
#include "net/runtime_gate.hpp"
#include <array>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/experimental/awaitable_operators.hpp>
#include <boost/asio/experimental/parallel_group.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/strand.hpp>
#include <boost/asio/this_coro.hpp>
#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_future.hpp>
#include <future>
#include <gtest/gtest.h>
#include <latch>
#include <muster/runtime.hpp>
#include <stdexcept>
#include <string>
#include <thread>

#if BOOST_VERSION >= 108600
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/cancel_after.hpp>
#endif

namespace muster::blocking_test {
namespace {

namespace asio = boost::asio;
using namespace asio::experimental::awaitable_operators;
using namespace std::chrono_literals;
using asio::awaitable;
using asio::use_awaitable;

bool is_aborted(const std::exception_ptr& thrown) {
    try {
        if (thrown) std::rethrow_exception(thrown);
    } catch (const boost::system::system_error& error) {
        return error.code() == asio::error::operation_aborted;
    }
    return false;
}

awaitable<std::string> twice(std::string text) {
    asio::steady_timer timer{co_await asio::this_coro::executor, 1ms};
    co_await timer.async_wait(use_awaitable);
    if (text.empty()) throw std::runtime_error{"no text"};
    co_return text + text;
}

class SpawnBlocking : public testing::Test {
protected:
    SpawnBlocking() { runtime->start_thread(); }

    /// The callers: on the loop, on a worker, and on a strand of another pool.
    std::vector<asio::any_io_executor> callers() {
        return {runtime->executor(), runtime->worker(0).value()->executor(), asio::make_strand(callers_pool)};
    }
    template <class Body>
    static void run_on(const asio::any_io_executor& caller, Body body) {
        co_spawn(caller, std::move(body), asio::use_future).get();
    }
    /// Keeps the only thread of `pool` busy until `released`.
    void occupy_pool(std::latch& released) {
        asio::post(pool, [&released] { released.wait(); });
    }
    void drain_pool() { asio::post(pool, asio::use_future).get(); }

    std::unique_ptr<net::Runtime> runtime = make_runtime().value();
    asio::thread_pool callers_pool{2};
    asio::thread_pool pool{1};
    const std::string long_text = std::string(100, 'x'); // on the heap, so ASan sees a second destruction
};

TEST_F(SpawnBlocking, RunsAFunctionOnThePoolAndResumesTheCallerOnItsOwnExecutor) {
    run_on(runtime->executor(), [&]() -> awaitable<void> {
        auto work = [&, owned = std::make_unique<std::string>(long_text)]() mutable {
            EXPECT_TRUE(pool.get_executor().running_in_this_thread());
            return std::move(owned);
        };
        const auto text = co_await spawn_blocking(pool, std::move(work), use_awaitable);
        EXPECT_TRUE(runtime->in_runtime_thread());
        EXPECT_EQ(*text, long_text);

        bool has_run = false;
        co_await spawn_blocking(
            pool, [&] { has_run = true; }, use_awaitable);
        EXPECT_TRUE(has_run);
    });
}

TEST_F(SpawnBlocking, RunsAnAwaitableOrAFunctionThatReturnsOne) {
    for (const auto& caller : callers())
        run_on(caller, [&]() -> awaitable<void> {
            const std::string first = co_await spawn_blocking(pool, twice(long_text), use_awaitable);
            EXPECT_EQ(first, long_text + long_text);

            const auto strand = asio::make_strand(pool);
            const auto work = [&strand, text = long_text]() -> awaitable<std::string> {
                static_cast<void>(co_await twice("a"));
                EXPECT_TRUE(strand.running_in_this_thread());
                co_return text; // the closure outlives the suspension
            };
            const std::string second = co_await spawn_blocking(strand, work, use_awaitable);
            EXPECT_EQ(second, long_text);
        });
}

TEST_F(SpawnBlocking, PassesAnExceptionOn) {
    const auto fail = []() -> int { throw std::runtime_error{"it fails"}; };
    EXPECT_THROW(spawn_blocking(pool, fail, asio::use_future).get(), std::runtime_error);
    EXPECT_THROW(spawn_blocking(pool, twice(""), asio::use_future).get(), std::runtime_error);
}

TEST_F(SpawnBlocking, TakesACallbackAndStartsADeferredOperationOnlyWhenItIsCompleted) {
    std::atomic<int> calls{0};
    auto deferred = spawn_blocking(
        pool, [&] { return ++calls; }, asio::deferred);
    drain_pool();
    EXPECT_EQ(calls, 0);

    std::promise<int> value;
    std::move(deferred)(
        [&](const std::exception_ptr& thrown, int count) { value.set_value(thrown ? -1 : count); });
    EXPECT_EQ(value.get_future().get(), 1);
    drain_pool();
}

TEST_F(SpawnBlocking, DestroysTheWorkBeforeTheCallerGoesOnAndKeepsTheCallersContextRunning) {
    asio::io_context caller;
    auto capture = std::make_shared<int>();
    const std::weak_ptr<int> captured = capture;
    bool has_completed = false;
    spawn_blocking(
        pool, [kept = std::move(capture)] {}, asio::bind_executor(caller, [&](const std::exception_ptr&) {
            EXPECT_TRUE(captured.expired());
            has_completed = true;
        }));
    caller.run();
    EXPECT_TRUE(has_completed);
    drain_pool();
}

TEST_F(SpawnBlocking, SkipsWorkThatHasNotBegunWhenItLosesInAnOr) {
    for (const auto& caller : callers()) {
        std::latch released{1};
        occupy_pool(released);
        bool has_run = false;
        run_on(caller, [&]() -> awaitable<void> {
            auto blocked = spawn_blocking(
                pool, [&] { has_run = true; }, use_awaitable);
            auto race = std::move(blocked) || twice("a");
            const auto winner = co_await std::move(race); // it does not wait for the pool
            EXPECT_EQ(winner.index(), 1U);
        });
        released.count_down();
        drain_pool();
        EXPECT_FALSE(has_run);
    }
}

TEST_F(SpawnBlocking, IsCancelledOnTheCallersLoopByTokensThatUseItsExecutor) {
    std::latch released{1};
    occupy_pool(released);
    run_on(runtime->executor(), [&]() -> awaitable<void> {
        const auto work = [] { ADD_FAILURE() << "the work was not skipped"; };
        asio::steady_timer timer{runtime->executor(), 1ms};
        auto group = asio::experimental::make_parallel_group(spawn_blocking(pool, work, asio::deferred),
                                                             timer.async_wait(asio::deferred));
        auto race = group.async_wait(asio::experimental::wait_for_one{}, use_awaitable);
        const auto outcome = co_await std::move(race);
        EXPECT_TRUE(is_aborted(std::get<1>(outcome)));
#if BOOST_VERSION >= 108600
        auto timed = spawn_blocking(pool, work, asio::cancel_after(1ms, asio::as_tuple(use_awaitable)));
        const auto thrown = co_await std::move(timed);
        EXPECT_TRUE(is_aborted(std::get<0>(thrown)));
#endif
    });
    released.count_down();
    drain_pool();
}

TEST_F(SpawnBlocking, WaitsForWorkThatHasBegunAndKeepsTheCancellationFromIt) {
    for (const auto& caller : callers()) {
        std::latch begun{1};
        std::latch released{1};
        const auto work = [&]() -> awaitable<std::string> {
            begun.count_down();
            released.wait();
            co_return co_await twice("a"); // it would throw after a cancellation
        };
        asio::cancellation_signal signal;
        std::promise<std::string> outcome;
        const auto on_done = [&](const std::exception_ptr& thrown, const std::string& text) {
            outcome.set_value(thrown ? "thrown" : text);
        };
        spawn_blocking(pool, work, bind_cancellation_slot(signal.slot(), bind_executor(caller, on_done)));
        begun.wait();
        asio::post(caller, asio::use_future([&] { signal.emit(asio::cancellation_type::terminal); })).get();
        released.count_down();
        EXPECT_EQ(outcome.get_future().get(), "aa");
        asio::post(caller, asio::use_future).get(); // on_done has left `outcome`
    }
}

TEST_F(SpawnBlocking, CompletesOnceWhenACancellationRacesWithTheWork) {
    asio::thread_pool wide{3};
    for (const auto& caller : callers())
        run_on(caller, [&]() -> awaitable<void> {
            for (int round = 0; round < 300; ++round) {
                std::array<int, 2> steps{}; // without a lock: the operands have ended when the race has
                auto left = spawn_blocking(
                    wide, [&] { return ++steps[0]; }, use_awaitable);
                auto right = spawn_blocking(
                    wide, [&] { return ++steps[1]; }, use_awaitable);
                if (round % 2 == 0) {
                    auto race = std::move(left) || std::move(right);
                    const auto winner = co_await std::move(race);
                    EXPECT_EQ(steps.at(winner.index()), 1);
                    EXPECT_LE(steps[0] + steps[1], 2);
                } else {
                    auto both = std::move(left) && std::move(right);
                    const auto values = co_await std::move(both);
                    EXPECT_EQ(values, std::tuple(1, 1));
                }
            }
        });
}

TEST_F(SpawnBlocking, FailsIfItsExecutorIsDestroyedBeforeOrDuringTheWork) {
    const auto wait_for_ever = []() -> awaitable<void> {
        asio::steady_timer timer{co_await asio::this_coro::executor, 1h};
        co_await timer.async_wait(use_awaitable);
    };
    for (const bool has_begun : {false, true}) {
        asio::io_context caller;
        std::exception_ptr error;
        {
            asio::io_context ending;
            spawn_blocking(
                ending, wait_for_ever,
                asio::bind_executor(caller, [&](const std::exception_ptr& thrown) { error = thrown; }));
            if (has_begun) ending.poll();
        }
        caller.run();
        EXPECT_TRUE(is_aborted(error));
    }
}

// --- work that outlasts the caller's Runtime

enum class Loop : std::uint8_t { Auto, Epoll, Hosted };

class WorkThatOutlastsItsRuntime : public testing::TestWithParam<std::tuple<Loop, bool>> {};
INSTANTIATE_TEST_SUITE_P(OnLoopOrWorker, WorkThatOutlastsItsRuntime,
                         testing::Combine(testing::Values(Loop::Auto, Loop::Epoll, Loop::Hosted),
                                          testing::Bool()));

TEST_P(WorkThatOutlastsItsRuntime, DestroysItsCallerWhenItEndsAndThenLetsTheLoopsBeFreed) {
    const auto [kind, is_on_worker] = GetParam();
    asio::thread_pool pool{1};
    std::latch released{1};
    std::atomic<bool> has_begun{false};
    std::weak_ptr<int> coroutine;
    std::weak_ptr<void> loop;
    std::weak_ptr<LogSink> log;
    const auto call = [&](asio::any_io_executor main_loop) -> awaitable<void> {
        const auto alive = std::make_shared<int>();
        coroutine = alive;
        const asio::steady_timer of_main_loop{main_loop, 1h}; // its destructor uses a service of that loop
        const auto work = [&] {
            has_begun = true;
            released.wait();
        };
        co_await spawn_blocking(pool, work, use_awaitable);
        ADD_FAILURE() << "a loop that has ended resumes a coroutine";
    };
    {
        asio::io_context host;
        net::RuntimeOptions options{.log_sink = std::make_shared<MemoryLogSink>()};
        log = options.log_sink;
        auto runtime =
            kind == Loop::Hosted
                ? make_runtime(host, std::move(options))
                : make_runtime(kind == Loop::Auto ? Backend::Auto : Backend::Epoll, std::move(options))
                      .value();
        loop = test::LoopLife::of(*runtime);
        net::Runtime& place = is_on_worker ? *runtime->worker(0).value() : *runtime;
        co_spawn(place.executor(), call(runtime->executor()), log_uncaught);
        while (!has_begun) {
            host.poll();
            runtime->run_until(runtime->monotonic_now() + 1ms);
        }
        const auto gate = lifetime_gate(place);
        runtime.reset();
        EXPECT_TRUE(gate->is_closed()) << "no handle reaches the Runtime";
        host.run(); // it has no work left
    }
    EXPECT_TRUE(log.expired()) << "only the loops outlive the Runtime";
    make_runtime().value().reset();
    EXPECT_FALSE(loop.expired());
    EXPECT_FALSE(coroutine.expired());

    released.count_down();
    pool.join();
    EXPECT_TRUE(coroutine.expired());
    make_runtime().value().reset();
    EXPECT_TRUE(loop.expired());
}

} // namespace
} // namespace muster::blocking_test
