// SPDX-License-Identifier: Apache-2.0
#pragma once
/// spawn_blocking: runs work on an executor of the application, while a coroutine on a loop awaits it.
#include <muster/language.hpp> // first

#include <atomic>
#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/associated_cancellation_slot.hpp>
#include <boost/asio/associated_executor.hpp>
#include <boost/asio/async_result.hpp>
#include <boost/asio/awaitable.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/dispatch.hpp>
#include <boost/asio/execution_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/prefer.hpp>
#include <boost/asio/query.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <concepts>
#include <exception>
#include <memory>
#include <muster/sync_function.hpp>
#include <optional>
#include <tuple>
#include <type_traits>
#include <utility>

namespace muster {
namespace detail {

/// If `context` is a loop of a Runtime, it stays allocated while the result lives.
std::shared_ptr<const void> hold_loop(boost::asio::execution_context& context);
/// The executor of the loop that this thread is running, or else `fallback`.
boost::asio::any_io_executor running_loop_or(const boost::asio::any_io_executor& fallback);
/// A boost::system::system_error with the code operation_aborted.
std::exception_ptr aborted_work(const char* cause);

template <class Result>
struct WorkValue {
    using Type = std::decay_t<Result>;
};
template <LazyCoroutine Coroutine>
struct WorkValue<Coroutine> {
    using Type = typename Coroutine::value_type;
};
/// What the function `Work` returns, or what the coroutine that it starts returns.
template <class Work>
using WorkValueOf = typename WorkValue<std::invoke_result_t<Work&>>::Type;

/// The state of one spawn_blocking(). `Value` is empty for work that returns nothing.
///
/// Whoever claims the operation first completes it: the executor's job, or a cancellation. The work and its
/// captures are destroyed before the handler is submitted, so they never outlive the caller's variables.
template <class Work, class Handler, class... Value>
class BlockingWork {
public:
    using HandlerExecutor = boost::asio::associated_executor_t<Handler, boost::asio::any_io_executor>;

    BlockingWork(Work work, Handler handler, const HandlerExecutor& of_handler)
        : hold_(hold_of(of_handler)), work_(std::move(work)),
          waiter_(std::in_place, track(of_handler), std::move(handler)) {}

    /// The handler runs on `caller` unless it has an executor of its own.
    static void start(const boost::asio::any_io_executor& executor, Work work, Handler handler,
                      const boost::asio::any_io_executor& caller) {
        auto slot = boost::asio::get_associated_cancellation_slot(handler);
        const HandlerExecutor of_handler = boost::asio::get_associated_executor(handler, caller);
        auto self = std::make_shared<BlockingWork>(std::move(work), std::move(handler), of_handler);
        // The slot is never cleared, because it may belong to another thread than the one that completes.
        if (slot.is_connected())
            slot.assign([weak = std::weak_ptr{self}](boost::asio::cancellation_type /*any*/) {
                if (const auto waiting = weak.lock(); waiting && waiting->claim())
                    waiting->abort("the work was cancelled before it began");
            });
        boost::asio::post(executor, [executor, job = Job{std::move(self)}]() mutable {
            if (job.claim()) run(executor, std::move(job));
        });
    }

private:
    static auto track(const HandlerExecutor& executor) {
        return boost::asio::prefer(executor, boost::asio::execution::outstanding_work.tracked);
    }
    using TrackedExecutor = std::decay_t<decltype(track(std::declval<HandlerExecutor>()))>;

    /// The executor's share of the operation. An executor that ends may destroy it, run or not.
    class Job {
    public:
        explicit Job(std::shared_ptr<BlockingWork> operation) noexcept : operation_(std::move(operation)) {}
        Job(Job&&) noexcept = default;
        Job& operator=(Job&&) = delete;
        ~Job() {
            if (operation_ && (has_claimed_ || operation_->claim()))
                operation_->abort("the executor has ended before the work");
        }
        bool claim() noexcept { return has_claimed_ = operation_->claim(); }
        Work& work() const noexcept { return *operation_->work_; }
        void operator()(std::exception_ptr thrown, Value... value) {
            std::exchange(operation_, nullptr)
                ->complete(/*may_dispatch=*/true, std::move(thrown), std::move(value)...);
        }

    private:
        std::shared_ptr<BlockingWork> operation_;
        bool has_claimed_ = false;
    };

    static std::shared_ptr<const void> hold_of(const HandlerExecutor& executor) {
        if constexpr (boost::asio::can_query<HandlerExecutor, boost::asio::execution::context_t>::value)
            return hold_loop(boost::asio::query(executor, boost::asio::execution::context));
        else
            return nullptr;
    }

    static void run(const boost::asio::any_io_executor& executor, Job job) {
        using Result = std::invoke_result_t<Work&>;
        if constexpr (is_asio_awaitable<Result>) {
            // co_spawn refuses a function that returns a derived class, such as ReadAwaitable.
            using Base = boost::asio::awaitable<typename Result::value_type, typename Result::executor_type>;
            // A Job has no cancellation slot, so no cancellation crosses threads inside co_spawn.
            const auto begin = [&work = job.work()]() -> Base { return work(); };
            boost::asio::co_spawn(executor, begin, std::move(job));
        } else {
            std::exception_ptr thrown;
            std::optional<std::tuple<Value...>> outcome;
            try {
                if constexpr (sizeof...(Value) == 0)
                    job.work()();
                else
                    outcome.emplace(job.work()());
            } catch (...) {
                thrown = std::current_exception();
            }
            if (!outcome) return job(std::move(thrown), Value{}...);
            job(nullptr, std::get<Value>(*std::move(outcome))...);
        }
    }

    bool claim() noexcept { return !is_claimed_.exchange(true); }
    void abort(const char* cause) { complete(/*may_dispatch=*/false, aborted_work(cause), Value{}...); }

    void complete(bool may_dispatch, std::exception_ptr thrown, Value... value) {
        const std::shared_ptr<const void> hold = std::move(hold_); // until the loop has taken the handler
        work_.reset();
        const TrackedExecutor executor = std::move(waiter_->first);
        auto call = [handler = std::move(waiter_->second), thrown = std::move(thrown),
                     ... value = std::move(value)]() mutable {
            std::move(handler)(std::move(thrown), std::move(value)...);
        };
        waiter_.reset();
        if (may_dispatch)
            boost::asio::dispatch(executor, std::move(call));
        else
            boost::asio::post(executor, std::move(call));
    }

    // Only the thread that has claimed the operation uses these three.
    std::shared_ptr<const void> hold_;
    std::optional<Work> work_;
    std::optional<std::pair<TrackedExecutor, Handler>> waiter_;
    std::atomic<bool> is_claimed_{false};
};

template <class... Value>
struct StartBlockingWork {
    using executor_type = boost::asio::any_io_executor;
    /// cancel_after sets its timer here. On a busy pool, that timer would fire too late.
    executor_type get_executor() const noexcept { return caller; }
    template <class Handler, class Work>
    void operator()(Handler handler, Work work) const {
        refuse_coroutine<Handler, std::exception_ptr, Value...>();
        BlockingWork<Work, Handler, Value...>::start(executor, std::move(work), std::move(handler), caller);
    }

    executor_type executor;
    executor_type caller = running_loop_or(executor);
};

template <class... Value, class Token, class Work>
auto initiate_blocking_work(boost::asio::any_io_executor executor, Work work, Token&& token) {
    static_assert((std::is_default_constructible_v<Value> && ...),
                  "muster: the work of spawn_blocking must return a type with a default constructor, because "
                  "Asio passes a value beside an exception; wrap it in std::optional");
    return boost::asio::async_initiate<Token, void(std::exception_ptr, Value...)>(
        StartBlockingWork<Value...>{std::move(executor)}, token, std::move(work));
}

} // namespace detail

/// Runs `work` on `executor`, and completes with its value or its exception (guide/tells.md, Blocking work).
/// `work` is a function without arguments, an `awaitable`, or a function that returns one:
///
///     auto read = [path] { return read_file(path); }; // named: g++ 12 miscompiles a temporary in a co_await
///     const std::string text = co_await muster::spawn_blocking(pool, std::move(read), use_awaitable);
///
/// The completion signature is that of co_spawn: void(std::exception_ptr, T), or void(std::exception_ptr). A
/// handler without an executor of its own runs on the loop or worker that has called the function, or else on
/// `executor`. Any thread may call the function.
///
/// A cancellation skips work that has not begun. It never reaches work that has begun: the operation then
/// waits, and completes as without the cancellation. Work that is skipped, or that the end of the executor's
/// context destroys, completes with a boost::system::system_error whose code is operation_aborted.
///
/// The work may outlast the caller's Runtime, unless that is simulated. The caller is then never resumed, but
/// destroyed when the work ends.
///
/// Use this in place of co_spawn on another thread. Before Boost 1.85, that can end the process if its caller
/// is cancelled, unless its token has an empty cancellation slot.
template <class Work, class Token>
    requires std::invocable<Work&> || detail::is_asio_awaitable<Work>
auto spawn_blocking(boost::asio::any_io_executor executor, Work work, Token&& token) {
    if constexpr (detail::is_asio_awaitable<Work>) {
        auto hand_over = [coroutine = std::move(work)]() mutable { return std::move(coroutine); };
        return muster::spawn_blocking(std::move(executor), std::move(hand_over), std::forward<Token>(token));
    } else if constexpr (std::is_void_v<detail::WorkValueOf<Work>>) {
        return detail::initiate_blocking_work<>(std::move(executor), std::move(work),
                                                std::forward<Token>(token));
    } else {
        return detail::initiate_blocking_work<detail::WorkValueOf<Work>>(std::move(executor), std::move(work),
                                                                         std::forward<Token>(token));
    }
}

/// The same on the executor of `context`, such as a thread_pool.
template <std::derived_from<boost::asio::execution_context> Context, class Work, class Token>
auto spawn_blocking(Context& context, Work work, Token&& token) {
    return muster::spawn_blocking(boost::asio::any_io_executor{context.get_executor()}, std::move(work),
                                  std::forward<Token>(token));
}

} // namespace muster
