// SPDX-License-Identifier: Apache-2.0
#include "call_run.hpp"

#include "handler_lookup.hpp"
#include "net/application_calls.hpp"
#include "open_calls.hpp"

namespace muster {

void CallRun::call_or_put(HandlerMailbox& mailbox, const Delivery& offered, Delivery::Port& port) {
    const ReceivedTell& tell = offered.raw();
    const mail::Origin& origin = port.origin_of(tell);
    if (!at_once_.begin(mailbox, tell, origin)) return mailbox.put_from_loop(tell, origin);
    mailbox_ = &mailbox;
    mailbox.call_in_run(offered, origin, at_once_.executor(), *this);
    at_once_.end();
}

/// It leaves all that is unusual to the Dispatcher.
bool CallRun::begin_next(CoroutineCall& call) {
    if (tell_ + 1 == end_) return false;
    const ReceivedTell& tell = tell_[1];
    const HandlerTable::Found& found = found_[1];
    if (!found.slot || !found.is_current() || tell.gate != tell_->gate || tell.from != tell_->from)
        return false;
    const mail::Origin& origin = call.origin();
    Delivery::Port* const port = origin.port.get();
    const auto* const queued = found.slot->handler.target<MailboxEnqueue>();
    if (queued == nullptr || !queued->mailbox->is_coroutine_on_loop_of(port)) return false;

    HandlerMailbox& mailbox = *queued->mailbox;
    at_once_.end();
    if (!at_once_.begin(mailbox, tell, origin)) return false;
    ++tell_;
    ++found_;
    mailbox_ = &mailbox;
    const bool is_exact = found.slot->path.match() == HandlerTable::Match::Exact;
    const detail::MailboxCall context{&mailbox, &at_once_.executor(), &origin};
    const Delivery delivery{tell, is_exact ? found.slot->path.text() : port->own_path(tell.target_path), port,
                            &context};
    if (tell.time && !mailbox.admits(delivery, port)) return false;
    net::note_application_call();
    return mailbox.open_calls()->begin_unlisted(call, mailbox, mailbox.callee(), delivery);
}

} // namespace muster
