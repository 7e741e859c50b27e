// SPDX-License-Identifier: Apache-2.0
#pragma once
/// AskOnLoop is the asker of a coroutine that runs on one of muster's loops. If the reply arrives on that
/// loop, the coroutine goes on inside the delivery, and decodes the reply where it lies.
#include "net/loop_context.hpp"
#include <atomic>
#include <muster/node/awaited_ask.hpp>
#include <typeinfo>

namespace muster {

/// The completion handler of a coroutine that awaits an ask, on any executor.
struct ResumeAskWaiter {
    using executor_type = boost::asio::any_io_executor;
    using cancellation_slot_type = boost::asio::cancellation_slot;
    executor_type get_executor() const noexcept { return waiter.get_executor(); }
    cancellation_slot_type get_cancellation_slot() const noexcept { return waiter.get_cancellation_slot(); }
    void operator()(result<Answer>&& answer) {
        if (answer) return waiter(detail::view_of(*answer));
        Error why = std::move(answer).error();
        waiter({.error = &why});
    }

    detail::AskWaiter waiter;
};

/// As a PendingCompletion. A loop counts no outstanding work, so this needs no type-erased executor.
class AskOnLoop final : public detail::Completable<result<Answer>> {
public:
    AskOnLoop(detail::AskWaiter&& waiter, net::LoopExecutor loop) noexcept
        : waiter_(std::move(waiter)), loop_(loop) {}

    /// Null for another asker. It compares addresses, because == compares the names of unequal types.
    static AskOnLoop* of(detail::Completable<result<Answer>>& asker) noexcept {
        return &typeid(asker) == &typeid(AskOnLoop) ? static_cast<AskOnLoop*>(&asker) : nullptr;
    }
    /// In place of complete_at_once(). Does nothing and returns false outside the coroutine's loop.
    bool try_resume(const detail::AnswerView& answer) {
        if (!loop_.executes_inline()) return false;
        if (claim()) loop_.execute([&] { detail::AskWaiter{std::move(waiter_)}(answer); });
        return true;
    }

    void complete(result<Answer> answer) override {
        if (claim()) loop_.context().post(Resumption{{std::move(waiter_)}, std::move(answer)});
    }
    void complete_at_once(result<Answer> answer) override {
        if (claim()) loop_.execute(Resumption{{std::move(waiter_)}, std::move(answer)});
    }
    bool is_over() const noexcept override { return is_claimed_.load(std::memory_order_relaxed); }
    const void* context() const noexcept override {
        return static_cast<const boost::asio::execution_context*>(&loop_.context());
    }

private:
    struct Resumption {
        void operator()() { resume(std::move(answer)); }

        ResumeAskWaiter resume;
        result<Answer> answer;
    };

    /// Only the caller that gets true touches `waiter_`.
    bool claim() noexcept { return !is_claimed_.exchange(true, std::memory_order_acq_rel); }

    detail::AskWaiter waiter_;
    const net::LoopExecutor loop_;
    std::atomic<bool> is_claimed_{false};
};

} // namespace muster
