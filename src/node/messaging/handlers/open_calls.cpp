// SPDX-License-Identifier: Apache-2.0
#include "open_calls.hpp"

#include "base/ensure.hpp"
#include "call_run.hpp"
#include "net/delivery_turn.hpp"
#include <algorithm>
#include <boost/asio/dispatch.hpp>
#include <boost/asio/query.hpp>
#include <boost/asio/system_executor.hpp>
#include <thread>
#include <typeinfo>
#include <utility>

namespace muster {
namespace {

/// Only such a thread runs a dispatched function at once. Asio has no other way to ask any executor that.
bool runs_this_thread(const boost::asio::any_io_executor& executor) {
    if (executor.target_type() == typeid(boost::asio::system_executor)) return false; // it claims all threads
    const auto has_run_here = std::make_shared<std::atomic<bool>>(false);
    boost::asio::dispatch(executor, [has_run_here, caller = std::this_thread::get_id()] {
        *has_run_here = std::this_thread::get_id() == caller;
    });
    return *has_run_here;
}

bool is_started_by(const CoroutineCall& call, const CoroutineCallee* callee) noexcept {
    return call.is_started && (callee == nullptr || call.is_of(callee));
}

/// Whoever ends one of these three cancels the calls afterwards.
bool has_ended(const HandlerMailbox& mailbox, const CoroutineCallee& callee, const Delivery& tell) noexcept {
    const Delivery::Port* const port = detail::MailboxCall::of(tell).origin->port.get();
    return callee.has_ended() || mailbox.has_ended() || (port != nullptr && port->has_ended_calls);
}

void drop_for_ended(const Delivery& tell) {
    HandlerMailbox::report_drop(tell.raw(), *detail::MailboxCall::of(tell).origin, mail::Drop::Ended, true);
}

} // namespace

OpenCalls::OpenCalls(const std::shared_ptr<HandlerMailbox>& mailbox, std::size_t calls_max, bool has_strand)
    : mailbox_(mailbox), calls_max_(calls_max), parked_(has_strand ? mailbox->parked_calls() : nullptr),
      watch_(std::make_shared<StuckCallWatch>(mailbox, calls_max)) {}

std::shared_ptr<CoroutineCall> OpenCalls::new_call(const HandlerMailbox& mailbox,
                                                   const boost::asio::any_io_executor& executor) const {
    namespace execution = boost::asio::execution;
    if (!parked_) return std::make_shared<CoroutineCall>(nullptr, CallStrand{executor}, nullptr);
    // On such an executor co_spawn only queues a call, which a parked one could then overtake.
    const bool never_blocks = boost::asio::query(executor, execution::blocking) == execution::blocking.never;
    return std::make_shared<CoroutineCall>(mailbox.home_loop(), executor, never_blocks ? nullptr : parked_);
}

void OpenCalls::open(CoroutineCallee& callee, const Delivery& tell) {
    const std::shared_ptr<HandlerMailbox> mailbox = mailbox_.lock();
    if (!mailbox) return drop_for_ended(tell);
    open_in(*mailbox, callee, tell, nullptr);
}

void OpenCalls::open_in(HandlerMailbox& mailbox, CoroutineCallee& callee, const Delivery& tell,
                        CallRun* run) {
    // Only the call of the mailbox adds one, so one that could start now can also start a moment later.
    CoroutineCall* const parked = parked_ && !is_at_limit() ? parked_->last() : nullptr;
    if (parked == nullptr) [[unlikely]]
        return open_new(mailbox, callee, tell);

    if (!begin_unlisted(*parked, mailbox, callee, tell)) return;
    std::shared_ptr<CoroutineCall> call = parked_->take_last();
    if (call->resume(run)) [[likely]] {
        if (!parked_->put_back(call)) CoroutineCall::park(std::move(call));
        return;
    }
    HandlerMailbox& last = run != nullptr ? run->mailbox() : mailbox;
    last.open_calls()->list_running();
    last.open_calls()->note_suspended(last, *detail::MailboxCall::of(tell).origin);
}

bool OpenCalls::begin_unlisted(CoroutineCall& call, HandlerMailbox& mailbox, CoroutineCallee& callee,
                               const Delivery& tell) {
    call.assign(mailbox, callee, tell, /*begins_now=*/true);
    // Sequentially consistent: either an end is seen here, or it finds this call.
    unlisted_.store(&call);
    return !has_ended(mailbox, callee, tell) || !withdraw(call, callee, tell);
}

[[gnu::noinline]] bool OpenCalls::withdraw(CoroutineCall& call, const CoroutineCallee& callee,
                                           const Delivery& tell) {
    if (!take_back(call)) {
        cancel(&callee); // a thread that only waits may have listed it
        return false;
    }
    call.unassign();
    drop_for_ended(tell);
    return true;
}

[[gnu::noinline]] void OpenCalls::note_suspended(HandlerMailbox& mailbox, const mail::Origin& origin) {
    if (net::DeliveryTurn* const turn = net::DeliveryTurn::current()) turn->leave_work();
    if (!is_at_limit()) return;
    has_reached_limit_.store(true, std::memory_order_relaxed);
    if (mailbox.may_defer_stall() && mailbox.is_empty()) return mailbox.defer_stall(true);
    stall(mailbox, origin.port);
}

void OpenCalls::stall(HandlerMailbox& mailbox, const std::shared_ptr<Delivery::Port>& port) {
    mailbox.set_stall([this] { return is_at_limit(); });
    if (port) watch_->start(port);
}

[[gnu::noinline]] void OpenCalls::open_new(HandlerMailbox& mailbox, CoroutineCallee& callee,
                                           const Delivery& tell) {
    const std::shared_ptr<CoroutineCall> call = new_call(mailbox, *detail::MailboxCall::of(tell).executor);
    call->assign(mailbox, callee, tell, /*begins_now=*/false);
    std::unique_lock lock{mutex_};
    if (has_ended(mailbox, callee, tell)) {
        lock.unlock();
        return drop_for_ended(tell);
    }
    const bool starts = call->is_started = !is_at_limit();
    if (!starts) unstarted_.emplace_back(call);
    list(*call);
    lock.unlock();

    if (starts) (parked_ ? CoroutineCall::start : CoroutineCall::start_later)(CoroutineCall::Owner{call});
    if (open_ != 0) note_suspended(mailbox, *detail::MailboxCall::of(tell).origin);
}

std::unique_lock<BriefMutex> OpenCalls::lock_all() noexcept {
    std::unique_lock lock{mutex_};
    if (CoroutineCall* const call = unlisted_.exchange(nullptr)) list(*call);
    return lock;
}

void OpenCalls::list(CoroutineCall& call) noexcept {
    call.keep(mailbox_.lock());
    calls_.push_back(call);
    open_.store(open_.load(std::memory_order_relaxed) + 1, std::memory_order_release);
}

std::vector<mail::Token> OpenCalls::remove(CoroutineCall& call, HandlerMailbox& mailbox,
                                           bool is_at_home) noexcept {
    std::optional<CoroutineCall::Owner> next;
    std::unique_lock lock{mutex_};
    MUSTER_ENSURE(call.is_linked() && call.is_started, "a call ends once, and after its start");
    calls_.erase(calls_.iterator_to(call));
    const bool was_at_limit = is_at_limit();
    open_.store(open_.load(std::memory_order_relaxed) - 1, std::memory_order_release);
    ++ended_;
    if (!unstarted_.empty()) {
        next.emplace(std::move(unstarted_.front()));
        unstarted_.pop_front();
        (*next)->is_started = true;
    }
    std::vector<mail::Token> kept = std::move(call.kept);
    if (waiting_threads_ != 0) [[unlikely]] {
        ++removals_;
        removals_.notify_all();
    }
    lock.unlock();

    if (next) CoroutineCall::start_later(*std::move(next));
    if (!was_at_limit) return kept;
    if (has_reached_limit_ && mailbox.waiting_tells() == 0) has_reached_limit_ = false;
    if (is_at_home && mailbox.may_defer_stall() && !is_at_limit()) mailbox.defer_stall(false);
    // A stall begins only at home, so no other thread begins one while this one is there.
    if (!is_at_home || mailbox.is_stalled())
        mailbox.set_stall([&] { return mailbox.is_stalled() && is_at_limit(); });
    return kept;
}

// --- ending

void OpenCalls::cancel_if(const std::function<bool(const CoroutineCall&)>& is_chosen, bool spares_own_reply,
                          std::string_view cause) {
    std::vector<CoroutineCall::Asker> askers;
    {
        const std::unique_lock lock = lock_all();
        for (CoroutineCall& call : calls_) {
            if (call.is_cancelled() || !is_chosen(call)) continue;
            if (auto asker = call.cancel(spares_own_reply, cause)) askers.push_back(*std::move(asker));
        }
    }
    for (const CoroutineCall::Asker& asker : askers) asker.fail(cause);
}

void OpenCalls::cancel(const CoroutineCallee* callee) {
    cancel_if([callee](const CoroutineCall& call) { return callee == nullptr || call.is_of(callee); },
              /*spares_own_reply=*/true, handler_ended);
}

void OpenCalls::cancel_for_end_of(Delivery::Port& port) {
    const auto is_abandoned = [&port](const CoroutineCall& call) {
        if (call.origin().port.get() != &port) return false;
        ++port.abandoned_tells;
        return true;
    };
    cancel_if(is_abandoned, /*spares_own_reply=*/false, node_ended);
    watch_->forget_timer();
}

void OpenCalls::keep(const mail::Token& token, const CoroutineCallee* callee) {
    const std::unique_lock lock = lock_all();
    for (CoroutineCall& call : calls_)
        if (callee == nullptr || is_started_by(call, callee)) call.kept.push_back(token);
}

void OpenCalls::wait(const CoroutineCallee* callee) {
    const auto is_awaited = [callee](const CoroutineCall& call) { return is_started_by(call, callee); };
    const auto needs_this_thread = [&](const CoroutineCall& call) {
        return is_awaited(call) && call.needs_this_thread();
    };
    std::unique_lock lock = lock_all();
    const auto first = std::ranges::find_if(calls_, is_awaited);
    if (first == calls_.end() || std::ranges::any_of(calls_, needs_this_thread)) return;
    const boost::asio::any_io_executor executor = first->application_executor();
    lock.unlock();

    if (executor && runs_this_thread(executor)) return;
    lock.lock();
    ++waiting_threads_;
    while (std::ranges::any_of(calls_, is_awaited)) {
        const std::uint32_t seen = removals_;
        lock.unlock();
        removals_.wait(seen);
        lock.lock();
    }
    --waiting_threads_;
}

std::optional<mail::CallCounts> OpenCalls::counts() const {
    const std::scoped_lock lock{mutex_};
    if (callees_ == 0 && calls_.empty()) return std::nullopt;
    return mail::CallCounts{open_, ended_};
}

std::optional<std::uint64_t> OpenCalls::position_of(boost::asio::cancellation_slot awaiter) {
    const auto lock = lock_all();
    for (const CoroutineCall& call : calls_)
        if (call.awaits_here_with(awaiter)) return call.position();
    return std::nullopt;
}

std::size_t OpenCalls::count_before(std::uint64_t position) const {
    const std::scoped_lock lock{mutex_};
    return static_cast<std::size_t>(std::ranges::count_if(calls_, [position](const CoroutineCall& call) {
        return mail::Mailbox::is_not_after(call.position(), position);
    }));
}

} // namespace muster
