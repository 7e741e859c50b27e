// SPDX-License-Identifier: Apache-2.0
#include "handler_mailbox.hpp"

#include "base/setting_limits.hpp"
#include "base/what_of.hpp"
#include "forwarding.hpp"
#include "net/application_calls.hpp"
#include "outlet.hpp"
#include <cstring>
#include <utility>

namespace muster {
namespace {

mail::Limits limits_of(const MailboxOptions& options) noexcept {
    return {options.tells_max, options.bytes_max, options.reserve_bytes_max,
            options.overflow == MailboxOverflow::Reject, /*has_own_paths=*/true};
}

/// What is wrong with the options; empty if nothing is.
std::string advice_on(const MailboxOptions& options, const Delivery::Port* port) {
    if (!options.executor && !options.worker) return "set a worker or an executor";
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

} // namespace

result<std::shared_ptr<HandlerMailbox>> HandlerMailbox::open(std::string name, Dispatcher::Handler handler,
                                                             const MailboxOptions& options,
                                                             const std::shared_ptr<Delivery::Port>& port,
                                                             mail::ExecutorRunners& runners) {
    if (std::string advice = advice_on(options, port.get()); !advice.empty())
        return Error{Errc::invalid_argument, "mailbox of " + name, std::move(advice), {}};
    if (!options.worker)
        return make<HandlerMailbox>(std::move(name), runners.of(options.executor), std::move(handler),
                                    options, nullptr, std::size_t{0});
    const std::size_t loop = loop_for(*options.worker, *port);
    return make<HandlerMailbox>(std::move(name), port->loops[loop]->inbox(), std::move(handler), options,
                                port, loop);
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

bool HandlerMailbox::handle(const ReceivedTell& tell, const mail::Origin& origin,
                            const mail::Caller& caller) noexcept {
    const detail::MailboxCall call{this, &caller.executor, &origin};
    Delivery::Port* const port = origin.port.get();
    const Delivery delivery{tell, port ? port->own_path(tell.target_path) : tell.target_path, port, &call};
    const bool may_expire = tell.time && port != nullptr && asks_expire_.value_or(port->asks_expire);
    try {
        if (may_expire) {
            if (!admission_) admission_ = std::make_unique<AskAdmission>();
            if (!admission_->admits(delivery, *port)) return true;
        }
        net::note_application_call();
        handler_(delivery);
        if (may_expire) admission_->note_handled(*port);
    } catch (...) {
        if (!port) return true;
        const std::string what = what_of(std::current_exception());
        port->note_handler_failed(delivery.path(), what);
        delivery.fail(what);
    }
    return true;
}

void HandlerMailbox::drop(const ReceivedTell& tell, const mail::Origin& origin, mail::Drop reason) {
    const Delivery::Port* const port = origin.port.get();
    if (!port) return;
    const auto report = [&](Counter* counter, AskFailure failure, std::string_view cause) {
        port->node.gate->pass([&](net::Runtime&) { counter->add(); });
        const ReplyTarget asker{tell, port};
        if (asker && awaits_answer(asker.path()))
            port->replies->reject(asker.node(), asker.path(), failure, cause);
    };
    switch (reason) {
    case mail::Drop::Full:
        return report(port->mailboxes.full, AskFailure::LimitReached, "the mailbox is full");
    case mail::Drop::Ended: return report(port->mailboxes.ended, AskFailure::NoRecipient, {});
    case mail::Drop::ExecutorStopped:
        return report(port->mailboxes.stopped, AskFailure::Failed, "the handler's executor has stopped");
    }
}

void HandlerMailbox::end(std::shared_ptr<void> life) noexcept {
    if (!home_) return close(mail::Drop::Ended, std::move(life));
    close(mail::Drop::Ended);
    // A posted task runs between calls. The handler goes first: its captures may tell.
    home_->loops[loop_]->post(
        [self = std::static_pointer_cast<HandlerMailbox>(shared_from_this()), life = std::move(life)] {
            self->handler_ = nullptr;
            if (!life) return;
            self->home_->node.pass([&](net::Runtime&, const Sender& sender) {
                if (Outlet* const outlet = sender.outlet()) outlet->keep_until_sent(life);
            });
        });
}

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
