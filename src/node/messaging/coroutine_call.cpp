// SPDX-License-Identifier: Apache-2.0
#include "coroutine_call.hpp"

#include "base/what_of.hpp"
#include "forwarding.hpp"
#include "net/loop_holds.hpp"
#include "open_calls.hpp"
#include <boost/asio/cancellation_state.hpp>
#include <boost/asio/error.hpp>
#include <boost/asio/multiple_exceptions.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/prefer.hpp>
#include <boost/asio/query.hpp>
#include <muster/ensure.hpp>
#include <typeinfo>
#include <utility>

namespace muster {
namespace {

/// What Asio runs for each co_spawn. It is internal to Asio, and the same in Boost 1.81 and 1.90.
using CoroutineChain = boost::asio::detail::awaitable_thread<boost::asio::any_io_executor>;

/// What has to be copied of `tell`. A payload with an owner is shared instead.
ReceivedTell without_shared_payload(ReceivedTell tell) noexcept {
    if (std::exchange(tell.payload_owner, nullptr) != nullptr) tell.payload = {};
    return tell;
}

std::string_view own_path_of(const ReceivedTell& tell, const Delivery::Port* port) noexcept {
    return port != nullptr ? port->own_path(tell.target_path) : tell.target_path;
}

/// The application's executor may be that of a loop.
std::shared_ptr<const void> hold_context_of(const boost::asio::any_io_executor& executor) {
    return net::LoopHolds::of(boost::asio::query(executor, boost::asio::execution::context)).take();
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
    port->replies->reject(node, path, AskFailure::Failed, cause);
}

CoroutineCall::CoroutineCall(std::shared_ptr<HandlerMailbox> mailbox, std::shared_ptr<CoroutineCallee> callee,
                             const Delivery& tell, boost::asio::any_io_executor executor)
    : mailbox_(std::move(mailbox)), callee_(std::move(callee)), callee_id_(callee_.get()),
      loop_(mailbox_->home_loop()), loop_hold_(loop_ ? loop_->hold() : hold_context_of(executor)),
      executor_(std::move(executor)), position_(mailbox_->progress()),
      admitted_at_(mailbox_->admitted_at(tell)),
      shared_payload_(tell.raw().payload_owner != nullptr ? tell.retain() : Slice{}),
      letter_(mail::Letter::size_of(without_shared_payload(tell.raw()))),
      tell_(letter_.add(nullptr, without_shared_payload(tell.raw()), *detail::MailboxCall::of(tell).origin)
                .view()),
      context_{mailbox_.get(), &executor_, letter_.front().origin},
      delivery_(tell_, own_path_of(tell_, origin().port.get()), origin().port.get(), &context_) {
    if (shared_payload_.owner() == nullptr) return;
    tell_.payload = shared_payload_.bytes();
    tell_.payload_owner = shared_payload_.owner();
}

// --- running

/// This does the work of co_spawn without its dispatch and its final post, which cost as much as the rest of
/// a call. The caller is already on the executor, and nobody waits for a completion.
void CoroutineCall::start(Owner call) {
    const std::shared_ptr<CoroutineCall> self = call->shared_from_this();
    const boost::asio::cancellation_slot slot = self->cancellation_.slot();
    const boost::asio::cancellation_state state{slot};
    CoroutineChain chain{run(std::move(call), self), self->executor_, slot, state};
    try {
        chain.launch();
    } catch (...) {
        // Asio initiates an operation after the coroutine has suspended, so run() cannot catch what that
        // throws.
        if (self->mailbox_) self->note_thrown(std::current_exception());
    }
}

void CoroutineCall::start_later(Owner call) {
    const boost::asio::any_io_executor executor = call->lasting_executor();
    boost::asio::post(executor, [owner = std::move(call)]() mutable { start(std::move(owner)); });
}

/// `signal_owner` keeps the cancellation signal until Asio has finished with the coroutine.
CoroutineCall::EntryPoint CoroutineCall::run(Owner owner,
                                             [[maybe_unused]] std::shared_ptr<CoroutineCall> signal_owner) {
    const boost::asio::any_io_executor outstanding_work = owner->track_work();
    const Owner call = std::move(owner);
    if (call->is_cancelled()) {
        call->note_skipped();
        co_return;
    }
    try {
        auto work = call->callee_->handler().start(call->delivery_);
        co_await std::move(work);
        call->note_returned();
    } catch (...) {
        call->note_thrown(std::current_exception());
    }
}

boost::asio::any_io_executor CoroutineCall::track_work() const {
    if (loop_) return {};
    return boost::asio::prefer(executor_, boost::asio::execution::outstanding_work.tracked);
}

void CoroutineCall::note_skipped() const {
    if (const Delivery::Port* const port = origin().port.get())
        port->node.gate->pass([port](net::Runtime&) { port->mailboxes.ended->add(); });
}

void CoroutineCall::note_returned() {
    is_ask_settled_.store(true, std::memory_order_release);
    if (admitted_at_ && !is_cancelled()) mailbox_->note_call_took(*admitted_at_, *origin().port);
}

void CoroutineCall::note_thrown(const std::exception_ptr& thrown) {
    if (!origin().port || (is_cancelled() && reports_cancellation(thrown))) return;
    const std::string what = what_of(thrown);
    origin().port->note_handler_failed(delivery_.path(), what);
    if (!is_ask_settled_.exchange(true)) delivery_.fail(what);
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
    const ReplyTarget target{tell_, origin().port.get()};
    if (!origin().port || !target || !awaits_answer(target.path())) return std::nullopt;
    return Asker{origin().port, target.node(), std::string{target.path()}};
}

std::optional<CoroutineCall::Asker> CoroutineCall::cancel(bool spares_own_reply, std::string_view cause) {
    if (is_cancelled_.exchange(true)) return std::nullopt;
    std::optional<Asker> asker = spares_own_reply && runs_in_this_thread() ? std::nullopt : take_asker();
    if (!is_started) return asker;

    boost::asio::post(lasting_executor(), [weak = weak_from_this(), cause] {
        const std::shared_ptr<CoroutineCall> self = weak.lock();
        if (!self || !self->mailbox_) return;
        if (const std::optional<Asker> waiting = self->take_asker()) waiting->fail(cause);
        self->cancellation_.emit(boost::asio::cancellation_type::terminal);
    });
    return asker;
}

void CoroutineCall::end() noexcept {
    try {
        if (const std::optional<Asker> asker = take_asker())
            asker->fail(is_cancelled() ? OpenCalls::handler_ended : OpenCalls::executor_stopped);
    } catch (const std::bad_alloc&) { // NOLINT(bugprone-empty-catch): the ask times out
    }
    callee_.reset(); // first, because the handler's captures may tell
    const std::shared_ptr<HandlerMailbox> mailbox = std::exchange(mailbox_, nullptr);
    const std::vector<mail::Token> tokens = mailbox->open_calls()->remove(*this);
    letter_.clear();
    shared_payload_ = {};
}

} // namespace muster
