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
    CallsAtOnce() noexcept : turn_(net::DeliveryTurn::current()) {
        if (turn_ != nullptr && !turn_->begin_batch()) turn_ = nullptr;
    }
    ~CallsAtOnce() {
        if (inbox_ != nullptr) finish();
        if (turn_ != nullptr) turn_->end_batch();
    }
    CallsAtOnce(const CallsAtOnce&) = delete;
    CallsAtOnce& operator=(const CallsAtOnce&) = delete;

    /// False if the tell needs a letter. Otherwise the caller calls the recipient, and then end(). `mailbox`
    /// is on the node's loop, and outlives this object.
    [[gnu::always_inline]] bool begin(Mailbox& mailbox, const ReceivedTell& tell, const Origin& origin) {
        // Block::add() decides whether a larger payload may keep its buffer.
        if (turn_ == nullptr || mailbox.is_slow_ || mailbox.defers_stall_ || mailbox.rejects_ ||
            tell.payload.size() >= wire::shared_payload_bytes_min) [[unlikely]] {
            if (turn_ != nullptr && mailbox.defers_stall_) turn_->leave_work();
            return false;
        }
        if (inbox_ == nullptr) [[unlikely]]
            prepare(*mailbox.inbox());
        if (!mailbox.take_if_idle(origin, *caller_)) [[unlikely]] {
            turn_->leave_work();
            return false;
        }
        inbox_->current_.store(&mailbox, std::memory_order_release);
        called_ = &mailbox;
        return true;
    }
    /// Of the last call that has begun. Idempotent.
    [[gnu::always_inline]] void end() noexcept {
        Mailbox* const mailbox = std::exchange(called_, nullptr);
        if (mailbox == nullptr) return;
        mailbox->caller_.store(nullptr, std::memory_order_release);
        if (++untimed_ >= inbox_->batch_at_once_) [[unlikely]]
            lap(mailbox);
    }
    /// After begin() has succeeded.
    const boost::asio::any_io_executor& executor() const noexcept { return executor_; }

private:
    void prepare(Inbox& inbox);
    void lap(Mailbox* last) noexcept;
    void finish() noexcept;

    net::DeliveryTurn* turn_;
    // From the first call on.
    Inbox* inbox_ = nullptr;
    boost::asio::any_io_executor executor_;
    std::optional<Caller> caller_;
    Mailbox* called_ = nullptr;
    std::size_t untimed_ = 0;
};

} // namespace muster::detail::mail
