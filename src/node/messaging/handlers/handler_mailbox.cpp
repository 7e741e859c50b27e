// SPDX-License-Identifier: Apache-2.0
#include "handler_mailbox.hpp"

#include "base/ask_verdict.hpp"
#include "base/setting_limits.hpp"
#include "base/what_of.hpp"
#include "forwarding.hpp"
#include "net/application_calls.hpp"
#include "node/messaging/sending/outlet.hpp"
#include "open_calls.hpp"
#include <boost/asio/execution_context.hpp>
#include <boost/asio/query.hpp>
#include <cstring>
#include <utility>

namespace muster {
namespace {

mail::Limits limits_of(const MailboxOptions& options) noexcept {
    return {options.tells_max, options.bytes_max, options.reserve_bytes_max,
            options.overflow == MailboxOverflow::Reject, /*has_own_paths=*/true};
}

/// What is wrong with the options; empty if nothing is.
std::string advice_on(const MailboxOptions& options, const Delivery::Port* port, bool is_coroutine) {
    if (!options.executor && !options.worker && !is_coroutine) return "set a worker or an executor";
    if (!options.executor && !options.worker && !port)
        return "set an executor: the node's loop belongs to a running node, and this Dispatcher has none";
    if (options.calls_max == 0) return "set calls_max to at least 1";
    if (options.calls_max != 1 && !is_coroutine)
        return "calls_max is only for a coroutine with a mailbox of its own; leave it at 1, or pass the "
               "coroutine to receive, co_receive_prefix or Topics::subscribe";
    if (options.executor && options.worker) return "set a worker or an executor, not both";
    if (options.tells_max == 0) return "set tells_max to at least 1";
    if (options.bytes_max == 0) return "set bytes_max to at least 1";
    if (options.executor_timeout.count() <= 0 || options.executor_timeout > setting_duration_max)
        return "set executor_timeout to between 1 ms and 8760 hours";
    if (!options.worker) return {};
    if (!port) return "workers belong to a running node, and this Dispatcher has none";
    const std::size_t workers = port->loops.size() - 1;
    if (*options.worker == any_worker || *options.worker < workers) return {};
    return "there is no worker " + std::to_string(*options.worker) + ": the node has " +
           std::to_string(workers) + ", numbered from 0; raise the setting workers or use any_worker";
}

std::size_t loop_for(std::size_t worker, Delivery::Port& port) noexcept {
    const std::size_t workers = port.loops.size() - 1;
    if (worker != any_worker) return 1 + worker;
    return workers == 0 ? 0 : 1 + port.placed++ % workers;
}

/// Closes the mailboxes whose strands belong to one execution context, when that shuts down. A strand must
/// not outlive its context, and a mailbox whose registration was detached may.
class MailboxesInStrands final : public boost::asio::execution_context::service {
public:
    static inline boost::asio::execution_context::id id;

    explicit MailboxesInStrands(boost::asio::execution_context& context) : service(context) {}
    MailboxList mailboxes;

private:
    void shutdown() override {
        mailboxes.for_each([](mail::Mailbox& mailbox) { mailbox.close(mail::Drop::ExecutorStopped); });
    }
};

} // namespace

result<std::shared_ptr<HandlerMailbox>> HandlerMailbox::open(std::string name, Dispatcher::Handler handler,
                                                             const MailboxOptions& options,
                                                             const std::shared_ptr<Delivery::Port>& port,
                                                             mail::ExecutorRunners& runners) {
    if (std::string advice = advice_on(options, port.get(), /*is_coroutine=*/false); !advice.empty())
        return Error{Errc::invalid_argument, "mailbox of " + name, std::move(advice), {}};
    if (!options.worker)
        return make<HandlerMailbox>(std::move(name), runners.of(options.executor), std::move(handler),
                                    options, nullptr, std::size_t{0});
    const std::size_t loop = loop_for(*options.worker, *port);
    return make<HandlerMailbox>(std::move(name), port->loops[loop]->inbox(), std::move(handler), options,
                                port, loop);
}

result<HandlerMailbox::WithCoroutine>
HandlerMailbox::open_for_coroutine(std::string name, Dispatcher::CoroutineHandler handler,
                                   const MailboxOptions& options,
                                   const std::shared_ptr<Delivery::Port>& port) {
    if (std::string advice = advice_on(options, port.get(), /*is_coroutine=*/true); !advice.empty())
        return Error{Errc::invalid_argument, "mailbox of " + name, std::move(advice), {}};
    std::shared_ptr<HandlerMailbox> mailbox;
    if (options.executor) {
        auto runner = std::make_shared<mail::ExecutorRunner>(CallStrand{options.executor});
        mailbox = make<HandlerMailbox>(std::move(name), std::move(runner), nullptr, options, nullptr,
                                       std::size_t{0});
        auto& context = boost::asio::query(options.executor, boost::asio::execution::context);
        boost::asio::use_service<MailboxesInStrands>(context).mailboxes.add(mailbox);
    } else {
        const std::size_t loop = options.worker ? loop_for(*options.worker, *port) : 0;
        mailbox =
            make<HandlerMailbox>(std::move(name), port->loops[loop]->inbox(), nullptr, options, port, loop);
    }

    mailbox->make_open_calls(options.calls_max, /*has_strand=*/true);
    auto callee = std::make_shared<CoroutineCallee>(mailbox->open_calls_owner_, std::move(handler));
    mailbox->callee_ = callee.get();
    mailbox->set_hot(callee.get());
    mailbox->handler_ = [callee](const Delivery& tell) { callee->open_call(tell); };
    return WithCoroutine{std::move(mailbox), std::move(callee)};
}

HandlerMailbox::HandlerMailbox(std::string name, mail::Place place, Dispatcher::Handler handler,
                               const MailboxOptions& options, const std::shared_ptr<Delivery::Port>& port,
                               std::size_t loop)
    : Mailbox(std::move(name), std::move(place), limits_of(options)), handler_(std::move(handler)),
      home_(port), loop_(loop), executor_timeout_(options.executor_timeout),
      asks_expire_(options.asks_expire) {
    // A std::function begins with a pointer to its closure, or with the closure's first capture.
    const void* closure = nullptr;
    std::memcpy(static_cast<void*>(&closure), static_cast<const void*>(&handler_), sizeof closure);
    set_hot(closure);
}

bool HandlerMailbox::admits(const Delivery& tell, const Delivery::Port* port) {
    if (!may_expire(tell.raw(), port)) return true;
    if (!admission_) admission_ = std::make_unique<AskAdmission>();
    return admission_->admits(tell, *port, is_coroutine() ? open_calls()->reached_limit() : 0);
}

template <class Handler>
[[gnu::always_inline]] inline void
HandlerMailbox::call_handler(const ReceivedTell& tell, std::string_view path, const mail::Origin& origin,
                             const boost::asio::any_io_executor& executor, const Handler& handler) noexcept {
    const detail::MailboxCall call{this, &executor, &origin};
    Delivery::Port* const port = origin.port.get();
    const Delivery delivery{tell, path, port, &call};
    const bool expires = may_expire(tell, port);
    try {
        if (expires && !admits(delivery, port)) return;
        net::note_application_call();
        handler(delivery);
        if (expires && !is_coroutine()) admission_->note_handled(admission_->admitted_at(), *port);
    } catch (...) {
        if (!port) return;
        const std::string what = what_of(std::current_exception());
        port->note_handler_failed(delivery.path(), what);
        delivery.fail(what);
    }
}

bool HandlerMailbox::handle(const ReceivedTell& tell, const mail::Origin& origin,
                            const mail::Caller& caller) noexcept {
    const std::string_view path = origin.port ? origin.port->own_path(tell.target_path) : tell.target_path;
    call_handler(tell, path, origin, caller.executor, handler_);
    return true;
}

void HandlerMailbox::call_in_run(const Delivery& tell, const mail::Origin& origin,
                                 const boost::asio::any_io_executor& executor, CallRun& run) noexcept {
    call_handler(tell.raw(), tell.path(), origin, executor,
                 [&](const Delivery& delivery) { open_calls()->open_in(*this, *callee_, delivery, &run); });
}

/// A UniqueFunction is a pointer to its closure.
std::array<const void*, 3> HandlerMailbox::call_memory() const noexcept {
    if (!is_coroutine()) return {};
    const void* closure = nullptr;
    std::memcpy(static_cast<void*>(&closure), static_cast<const void*>(&callee_->handler()), sizeof closure);
    return {open_calls(), callee_, closure};
}

std::optional<Instant> HandlerMailbox::node_time(const mail::Origin& origin) const {
    std::optional<Instant> now;
    if (origin.port)
        origin.port->node.gate->pass([&now](const net::Runtime& runtime) { now = runtime.monotonic_now(); });
    return now;
}

void HandlerMailbox::drop(const ReceivedTell& tell, const mail::Origin& origin, mail::Drop reason) {
    report_drop(tell, origin, reason, open_calls() != nullptr);
}

void HandlerMailbox::report_drop(const ReceivedTell& tell, const mail::Origin& origin, mail::Drop reason,
                                 bool is_for_coroutine) {
    Delivery::Port* const port = origin.port.get();
    if (!port) return;
    if (is_for_coroutine && port->has_ended_calls) ++port->abandoned_tells;
    const auto report = [&](Counter* counter, AskFailure failure, std::string_view cause) {
        port->node.gate->pass([&](net::Runtime&) { counter->add(); });
        const ReplyTarget asker{tell, port};
        if (!asker || !awaits_answer(asker.path())) return;
        if (!asker.is_forwarded()) return port->replies->reject(asker.node(), asker.path(), failure, cause);
        // The handler that forwarded the ask has run. The first byte of a payload is its AskFailure.
        const Error why = read_ask_failure(ask_failure_payload(failure, cause), {});
        const std::string said = ask_failure_payload(weaken_verdict(why));
        port->replies->reject(asker.node(), asker.path(), static_cast<AskFailure>(said.front()),
                              std::string_view{said}.substr(1));
    };
    switch (reason) {
    case mail::Drop::Full:
        return report(port->mailboxes.full, AskFailure::LimitReached,
                      "the mailbox is full; the ask has not run");
    case mail::Drop::Ended: return report(port->mailboxes.ended, AskFailure::NoRecipient, {});
    case mail::Drop::ExecutorStopped:
        return report(port->mailboxes.stopped, AskFailure::Failed,
                      "the handler's executor has stopped; the ask has not run");
    }
}

void HandlerMailbox::end(std::shared_ptr<void> life) noexcept {
    mail::Token after_calls = std::move(life);
    if (home_)
        after_calls = mail::make_token(
            [self = std::static_pointer_cast<HandlerMailbox>(shared_from_this()),
             kept = std::move(after_calls)]() mutable { self->release_handler(std::move(kept)); });
    close(mail::Drop::Ended, home_ ? nullptr : after_calls);
    if (OpenCalls* const calls = open_calls()) {
        calls->cancel(nullptr);
        calls->keep(after_calls, nullptr);
    }
}

void HandlerMailbox::wait_for_calls() const noexcept {
    wait();
    if (OpenCalls* const calls = open_calls()) calls->wait(nullptr);
}

/// A posted task runs between calls. The handler goes first: its captures may tell.
void HandlerMailbox::release_handler(std::shared_ptr<void> life) {
    home_->loops[loop_]->post(
        [self = std::static_pointer_cast<HandlerMailbox>(shared_from_this()), life = std::move(life)] {
            self->handler_ = nullptr;
            if (!life) return;
            self->home_->node.pass([&](net::Runtime&, const Sender& sender) {
                if (Outlet* const outlet = sender.outlet()) outlet->keep_until_sent(life);
            });
        });
}

// --- coroutine handlers

void HandlerMailbox::make_open_calls(std::size_t calls_max, bool has_strand) {
    open_calls_owner_ = std::make_shared<OpenCalls>(
        std::static_pointer_cast<HandlerMailbox>(shared_from_this()), calls_max, has_strand);
    open_calls_.store(open_calls_owner_.get(), std::memory_order_release);
}

std::shared_ptr<mail::CoroutineRecipient> HandlerMailbox::add_coroutine(Dispatcher::CoroutineHandler handler,
                                                                        MailboxList& list) {
    std::call_once(has_open_calls_, [&] {
        make_open_calls(1, /*has_strand=*/home_ != nullptr);
        list.add(weak_from_this());
    });
    return std::make_shared<CoroutineCallee>(open_calls_owner_, std::move(handler));
}

void HandlerMailbox::begin_deferred_stall() { open_calls()->stall(*this, home_); }

void HandlerMailbox::keep_behind_calls(const mail::Token& token) {
    keep_while_busy(mail::make_token([calls = open_calls_owner_, token] { calls->keep(token, nullptr); }));
}

/// On a loop, a call that ignores its cancellation must not hold up the tokens of the node's end. A mailbox
/// on an executor gets none, and stays open because its Dispatcher may serve another node later.
void HandlerMailbox::end_calls_of(Delivery::Port& port) {
    if (is_on_loop_of(&port) && (is_coroutine() || is_stalled())) close(mail::Drop::Ended);
    open_calls()->cancel_for_end_of(port);
}

std::optional<Instant> HandlerMailbox::admitted_at(const Delivery& ask) const noexcept {
    if (!is_coroutine() || !may_expire(ask.raw(), detail::MailboxCall::of(ask).origin->port.get()))
        return std::nullopt;
    return admission_->admitted_at();
}

std::optional<mail::CallCounts> HandlerMailbox::call_counts() const noexcept {
    const OpenCalls* const calls = open_calls();
    return calls != nullptr ? calls->counts() : std::nullopt;
}

std::size_t HandlerMailbox::open_calls_before(std::uint64_t position) const noexcept {
    const OpenCalls* const calls = open_calls();
    return calls != nullptr ? calls->count_before(position) : 0;
}

// --- executors that have stopped

void HandlerMailbox::on_lane_paused(const mail::Origin& origin) {
    if (!origin.port) return;
    origin.port->node.gate->pass([&](net::Runtime&) { origin.port->mailboxes.paused->add(); });
    if (!home_ && !is_watching_.exchange(true)) watch_executor(origin.port);
}

/// Asio cannot tell whether an executor has stopped, so a timer checks that posted jobs start.
void HandlerMailbox::watch_executor(const std::shared_ptr<Delivery::Port>& port) {
    auto check = [weak = weak_from_this(), port, before = activity()] {
        if (const auto self = weak.lock()) static_cast<HandlerMailbox&>(*self).check_executor(port, before);
    };
    probe_executor();
    port->node.call_after(executor_timeout_, std::move(check)).detach();
}

void HandlerMailbox::check_executor(const std::shared_ptr<Delivery::Port>& port,
                                    std::uint64_t activity_before) {
    is_watching_ = false;
    if (!pauses_lanes()) return;
    if (activity() != activity_before || !waits_for_turn()) {
        if (!is_watching_.exchange(true)) watch_executor(port);
        return;
    }
    give_up_pausing();
    port->node.gate->pass([&](net::Runtime& runtime) {
        runtime.log().error("node.mailbox.stalled", {}, {{"target", name()}});
    });
}

} // namespace muster
