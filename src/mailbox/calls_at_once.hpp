// SPDX-License-Identifier: Apache-2.0
#pragma once
/// CallsAtOnce: the calls of one batch of received tells that begin without a letter, because their mailbox
/// is idle. They are timed as those of a job, so a slow recipient still gets its own queue.
#include "inbox.hpp"
#include "net/delivery_turn.hpp"
#include "wire/shared_payloads.hpp"
#include <optional>
#include <utility>

namespace muster::detail::mail {

/// For the node's loop. Outside a DeliveryTurn, and inside another batch, it makes no call.
class CallsAtOnce {
public:
    /// `current` points to this object while it exists.
    explicit CallsAtOnce(CallsAtOnce*& current) noexcept
        : current_(current), outer_(std::exchange(current, this)), turn_(net::DeliveryTurn::current()) {
        if (turn_ != nullptr && !turn_->begin_batch()) turn_ = nullptr;
    }
    ~CallsAtOnce() {
        if (inbox_ != nullptr) finish();
        if (turn_ != nullptr) turn_->end_batch();
        current_ = outer_;
    }
    CallsAtOnce(const CallsAtOnce&) = delete;
    CallsAtOnce& operator=(const CallsAtOnce&) = delete;

    /// Runs `recipient(caller)`, which must not throw. False if the tell needs a letter instead. `mailbox` is
    /// on the node's loop, and outlives this object.
    template <class Recipient>
    bool call(Mailbox& mailbox, const ReceivedTell& tell, const Origin& origin, const Recipient& recipient) {
        // Block::add() decides whether a larger payload may keep its buffer.
        if (turn_ == nullptr || mailbox.is_slow_ || mailbox.rejects_ ||
            tell.payload.size() >= wire::shared_payload_bytes_min) [[unlikely]]
            return false;
        if (inbox_ == nullptr) [[unlikely]]
            begin(*mailbox.inbox());
        if (!mailbox.take_if_idle(origin, *caller_)) [[unlikely]] {
            turn_->leave_work();
            return false;
        }
        inbox_->current_.store(&mailbox, std::memory_order_release);
        recipient(*caller_);
        mailbox.caller_.store(nullptr, std::memory_order_release);
        if (++untimed_ >= inbox_->batch_at_once_) [[unlikely]]
            lap(&mailbox);
        return true;
    }

private:
    void begin(Inbox& inbox);
    void lap(Mailbox* last) noexcept;
    void finish() noexcept;

    CallsAtOnce*& current_;
    CallsAtOnce* const outer_;
    net::DeliveryTurn* turn_;
    // From the first call on.
    Inbox* inbox_ = nullptr;
    boost::asio::any_io_executor executor_;
    std::optional<Caller> caller_;
    std::size_t untimed_ = 0;
};

} // namespace muster::detail::mail
