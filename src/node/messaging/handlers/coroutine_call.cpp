// SPDX-License-Identifier: Apache-2.0
#include "coroutine_call.hpp"

#include "base/ask_verdict.hpp"
#include "base/ensure.hpp"
#include "base/what_of.hpp"
#include "call_run.hpp"
#include "forwarding.hpp"
#include "net/loop_holds.hpp"
#include "open_calls.hpp"
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/error.hpp>
#include <boost/asio/multiple_exceptions.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/query.hpp>
#include <boost/asio/this_coro.hpp>
#include <muster/net/log_uncaught.hpp>
#include <typeinfo>
#include <utility>

namespace muster {
namespace {

/// A busy loop then spawns its coroutines anew, which is rare enough to cost nothing.
constexpr std::chrono::seconds parked_time_max{1};

/// With bind_cancellation_slot, co_spawn would dispatch each signal, perhaps beyond the end of its call.
struct CancellableSpawn : detail::LogUncaught {
    using cancellation_slot_type = boost::asio::cancellation_slot;
    cancellation_slot_type get_cancellation_slot() const noexcept { return slot; }
    cancellation_slot_type slot;
};

std::string_view own_path_of(const ReceivedTell& tell, const Delivery::Port* port) noexcept {
    return port != nullptr ? port->own_path(tell.target_path) : tell.target_path;
}

/// The application's executor may be that of a loop.
std::shared_ptr<const void> hold_context_of(const boost::asio::any_io_executor& executor) {
    return net::LoopHolds::of(boost::asio::query(executor, boost::asio::execution::context)).take();
}

/// Equal for two calls from one function if nothing was added to the stack below it.
[[gnu::noinline]] const void* stack_position() noexcept {
    asm volatile(""); // or a compiler could reuse the result across a suspension
    return __builtin_frame_address(0);
}

/// What a coroutine throws when it follows a cancellation.
bool reports_cancellation(const std::exception_ptr& thrown) noexcept {
    try {
        std::rethrow_exception(thrown);
    } catch (const ErrorException& error) {
        return error.error() == Errc::cancelled || error.error() == Errc::closed;
    } catch (const boost::system::system_error& error) {
        return error.code() == boost::asio::error::operation_aborted;
    } catch (const boost::asio::multiple_exceptions& errors) { // of both operands of || or &&
        return reports_cancellation(errors.first_exception());
    } catch (...) {
        return false;
    }
}

} // namespace

void CoroutineCall::Asker::fail(std::string_view cause) const {
    port->replies->reject(node, path, AskFailure::Failed, weaken_verdict(std::string{cause}));
}

CoroutineCall::CoroutineCall(std::shared_ptr<LoopMessaging> loop, boost::asio::any_io_executor executor,
                             std::shared_ptr<ParkedCalls> parked)
    : loop_(std::move(loop)), loop_hold_(loop_ ? loop_->hold() : hold_context_of(executor)),
      executor_(std::move(executor)), parked_(std::move(parked)) {}

detail::CallValue* detail::CallValue::of(const Delivery& delivery) noexcept {
    return delivery.call_ != nullptr ? std::exchange(delivery.call_->value, nullptr) : nullptr;
}

void CoroutineCall::assign(HandlerMailbox& mailbox, CoroutineCallee& callee, const Delivery& tell,
                           bool begins_now) {
    const mail::Origin& from = *detail::MailboxCall::of(tell).origin;
    const ReceivedTell& seen = begins_now && !callee.handler().keeps_tell() ? letter_.borrow(tell.raw(), from)
                                                                            : letter_.copy(tell.raw(), from);
    context_ = {&mailbox, &executor_, &from, &value_};
    Delivery::Port* const port = from.port.get();
    delivery_.emplace(seen, &seen == &tell.raw() ? tell.path() : own_path_of(seen, port), port, &context_);

    opened_on_ = std::this_thread::get_id();
    position_ = mailbox.progress();
    admitted_at_ = tell.raw().time ? mailbox.admitted_at(tell) : std::nullopt;
    is_ask_settled_.store(false, std::memory_order_relaxed);
    callee_ = &callee;
    calls_.store(mailbox.open_calls(), std::memory_order_relaxed);
}

void CoroutineCall::keep(std::shared_ptr<HandlerMailbox> mailbox) noexcept {
    MUSTER_ENSURE(mailbox != nullptr, "whoever begins a call has an owner of its mailbox");
    mailbox_ = std::move(mailbox);
    callee_owner_ = callee_->shared_from_this();
    letter_.keep();
    is_listed_.store(true, std::memory_order_release);
}

void CoroutineCall::ensure_listed() noexcept {
    if (!is_listed_.load(std::memory_order_acquire)) calls().list_running();
}

void CoroutineCall::unassign() noexcept {
    calls_.store(nullptr, std::memory_order_relaxed);
    letter_.clear();
}

// --- running

void CoroutineCall::start(Owner call) {
    const boost::asio::any_io_executor executor = call->executor_;
    const CancellableSpawn token{{}, call->cancellation_.slot()};
    // co_spawn keeps the function, and with it the cancellation signal, until it has finished.
    boost::asio::co_spawn(
        executor, [owner = std::move(call)] { return owner->serve(); }, token);
}

void CoroutineCall::start_later(Owner call) {
    const boost::asio::any_io_executor executor = call->lasting_executor();
    boost::asio::post(executor, [owner = std::move(call)]() mutable { start(std::move(owner)); });
}

bool CoroutineCall::resume(CallRun* run) {
    run_ = run;
    blocks_.give();
    try {
        suspended_.resume();
    } catch (...) {
        // Asio initiates an operation after the coroutine has suspended, so serve() cannot catch what that
        // throws.
        if (has_call()) note_thrown(std::current_exception());
    }
    if (!has_ended_unlisted_) return false;
    has_ended_unlisted_ = false;
    return static_cast<bool>(suspended_);
}

auto CoroutineCall::next_call() {
    auto suspend = [this](auto handler) {
        suspended_.set(std::move(handler));
        if (has_ended_unlisted_) return;
        if (!has_call()) return park(shared_from_this());
        shared_from_this()->resume(); // which catches for the first call too
    };
    return boost::asio::async_initiate<const boost::asio::deferred_t&, void()>(std::move(suspend),
                                                                               boost::asio::deferred);
}

boost::asio::awaitable<void> CoroutineCall::serve() {
    for (const void* resumed_at = nullptr;;) {
        const boost::asio::cancellation_state state = co_await boost::asio::this_coro::cancellation_state;
        awaiting_slot_ = state.slot();
        // An operation that completes inside its initiation, as a tell may, resumes the handler on top of the
        // program's code. That must return before another call begins.
        if (!has_ended_unlisted_ || stack_position() != resumed_at || !take_next_tell()) {
            auto assigned = next_call();
            co_await std::move(assigned);
            resumed_at = stack_position();
        }
        bool has_returned = false;
        try {
            if (is_cancelled()) {
                note_skipped();
            } else {
                auto work = callee_->handler().start(*delivery_);
                co_await std::move(work);
                has_returned = true;
                note_returned();
            }
        } catch (...) {
            note_thrown(std::current_exception());
        }

        if (!has_returned || !end_unlisted()) {
            ensure_listed();
            const bool is_at_home =
                parked_ && (detail::loop_executes_inline(executor_) || runs_in_this_thread());
            // An application's executor gets no timer, so there a call parks only for a backlog.
            const bool is_needed = loop_ || !mailbox_->is_empty();
            if (is_at_home && loop_) blocks_.take();
            end(is_at_home);
            if (!is_at_home || !is_needed || is_cancelled() || parked_->is_full()) co_return;
        }
        // The handler may have changed both.
        co_await boost::asio::this_coro::reset_cancellation_state();
        co_await boost::asio::this_coro::throw_if_cancelled(true);
    }
}

void CoroutineCall::park(std::shared_ptr<CoroutineCall> call) {
    CoroutineCall& self = *call; // its coroutine keeps it
    try {
        mail::Token token = self.parked_->add(std::move(call));
        if (!token) [[likely]]
            return;
        if (self.loop_)
            self.loop_->keep_for(parked_time_max, std::move(token));
        else
            boost::asio::post(self.executor_, [kept = std::move(token)] {});
    } catch (const std::bad_alloc&) {
        self.end_parked();
    }
}

void CoroutineCall::note_skipped() const {
    if (const Delivery::Port* const port = origin().port.get())
        port->node.gate->pass([port](net::Runtime&) { port->mailboxes.ended->add(); });
}

void CoroutineCall::note_returned() {
    is_ask_settled_.store(true, std::memory_order_release);
    if (admitted_at_ && !is_cancelled())
        static_cast<HandlerMailbox*>(context_.mailbox)->note_call_took(*admitted_at_, *origin().port);
}

void CoroutineCall::note_thrown(const std::exception_ptr& thrown) {
    if (!origin().port || (is_cancelled() && reports_cancellation(thrown))) return;
    const std::string what = what_of(thrown);
    ensure_listed();
    Delivery::Port* const port = origin().port.get();
    const Delivery failed{letter_.tell(), own_path_of(letter_.tell(), port), port, &context_};
    port->note_handler_failed(failed.path(), what);
    if (!is_ask_settled_.exchange(true)) failed.fail(what);
}

// --- ending

const boost::asio::any_io_executor& CoroutineCall::lasting_executor() const noexcept {
    return loop_ ? loop_->lasting_executor() : executor_;
}

const CallStrand& CoroutineCall::strand() const noexcept {
    MUSTER_ENSURE(executor_.target_type() == typeid(CallStrand), "a call on an executor runs in a strand");
    return *executor_.target<CallStrand>();
}

boost::asio::any_io_executor CoroutineCall::application_executor() const {
    return loop_ ? boost::asio::any_io_executor{} : strand().get_inner_executor();
}

bool CoroutineCall::runs_in_this_thread() const {
    return loop_ ? loop_->is_running_here() : strand().running_in_this_thread();
}

/// The thread that has opened the call may be the only one that runs its loop or executor.
bool CoroutineCall::needs_this_thread() const {
    return opened_on_ == std::this_thread::get_id() || runs_in_this_thread();
}

std::optional<CoroutineCall::Asker> CoroutineCall::take_asker() {
    if (is_ask_settled_.load(std::memory_order_acquire) || is_ask_settled_.exchange(true))
        return std::nullopt;
    const ReplyTarget target{letter_.tell(), origin().port.get()};
    if (!origin().port || !target || !awaits_answer(target.path())) return std::nullopt;
    return Asker{origin().port, target.node(), std::string{target.path()}};
}

std::optional<CoroutineCall::Asker> CoroutineCall::cancel(bool spares_own_reply, std::string_view cause) {
    if (is_cancelled_.exchange(true)) return std::nullopt;
    std::optional<Asker> asker = spares_own_reply && runs_in_this_thread() ? std::nullopt : take_asker();
    if (!is_started) return asker;

    boost::asio::post(lasting_executor(), [weak = weak_from_this(), cause] {
        const std::shared_ptr<CoroutineCall> self = weak.lock();
        if (!self || !self->has_call()) return;
        if (const std::optional<Asker> waiting = self->take_asker()) waiting->fail(cause);
        self->cancellation_.emit(boost::asio::cancellation_type::terminal);
    });
    return asker;
}

[[gnu::always_inline]] inline bool CoroutineCall::end_unlisted() noexcept {
    // While the call is unlisted, its first thread is inside resume().
    if (is_listed_.load(std::memory_order_relaxed) || opened_on_ != std::this_thread::get_id() ||
        !calls().take_back(*this))
        return false;
    unassign();
    has_ended_unlisted_ = true;
    return true;
}

inline bool CoroutineCall::take_next_tell() {
    if (run_ == nullptr || !run_->begin_next(*this)) return false;
    has_ended_unlisted_ = false;
    return true;
}

void CoroutineCall::end(bool is_at_home) noexcept {
    ensure_listed();
    try {
        if (const std::optional<Asker> asker = take_asker())
            asker->fail(is_cancelled() ? OpenCalls::handler_ended : OpenCalls::executor_stopped);
    } catch (const std::bad_alloc&) { // NOLINT(bugprone-empty-catch): the ask times out
    }
    callee_owner_.reset(); // first, because the handler's captures may tell
    const std::shared_ptr<HandlerMailbox> mailbox = std::move(mailbox_);
    const std::vector<mail::Token> tokens = mailbox->open_calls()->remove(*this, *mailbox, is_at_home);
    is_listed_.store(false, std::memory_order_relaxed);
    unassign();
}

} // namespace muster
