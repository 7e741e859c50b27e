// SPDX-License-Identifier: Apache-2.0
#pragma once
/// CallRun: the tells of a batch that a Dispatcher has looked up. A coroutine whose call has ended without
/// suspending takes the next one from here, if that is for an idle coroutine handler too. This saves parking
/// and resuming the coroutine for each tell.
#include "handler_table.hpp"
#include "mailbox/calls_at_once.hpp"
#include <utility>

namespace muster {

class CoroutineCall;
class HandlerMailbox;

/// For the node's loop, during a Reading of the table, which owns the mailboxes.
class CallRun {
public:
    /// `current` points to this object while it exists.
    explicit CallRun(CallRun*& current) noexcept : current_(current), outer_(std::exchange(current, this)) {}
    ~CallRun() { current_ = outer_; }
    CallRun(const CallRun&) = delete;
    CallRun& operator=(const CallRun&) = delete;

    /// Before the Dispatcher delivers `tell`. Those behind it may be taken, up to `end`, and `found` is an
    /// array with the handlers of all.
    void offer(const ReceivedTell& tell, const ReceivedTell* end, const HandlerTable::Found& found) noexcept {
        tell_ = &tell;
        end_ = end;
        found_ = &found;
    }
    /// The last one that was taken.
    const ReceivedTell& tell() const noexcept { return *tell_; }
    /// That of the last call.
    HandlerMailbox& mailbox() const noexcept { return *mailbox_; }

    /// Calls the coroutine handler of `mailbox` for the offered tell, or queues that if the handler is busy.
    void call_or_put(HandlerMailbox& mailbox, const Delivery& offered, Delivery::Port& port);
    /// For the coroutine of the last call, which has ended unlisted. True if `call` has begun the next one.
    bool begin_next(CoroutineCall& call);

private:
    CallRun*& current_;
    CallRun* const outer_;
    mail::CallsAtOnce at_once_;
    const ReceivedTell* tell_ = nullptr;
    const ReceivedTell* end_ = nullptr;
    const HandlerTable::Found* found_ = nullptr;
    HandlerMailbox* mailbox_ = nullptr;
};

} // namespace muster
