// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Keeps the callers of async_tell and async_publish at the pace of their link (flow-control.md, Pacing).
///
/// Pacing changes neither whether nor when a tell is queued. It only delays the report of success. That still
/// delays the caller's next tell, which a leave may then cut off. So only pace_bursts turns pacing on.
#include "net/send_budget.hpp"
#include "transport/paced_target.hpp"
#include <muster/node/awaited_send.hpp>

namespace muster::detail {

/// Stands in for the caller of a send. It passes a failure on at once, and success when it is destroyed. So a
/// queued tell also succeeds if its node ends meanwhile.
class PacedSend final : public Completable<result<void>> {
public:
    explicit PacedSend(SendCaller caller) noexcept : caller_(std::move(caller)) {}
    ~PacedSend() override {
        if (is_queued_) caller_->complete({});
    }
    PacedSend(const PacedSend&) = delete;
    PacedSend& operator=(const PacedSend&) = delete;

    void complete(result<void> outcome) override {
        if (is_queued_) return;
        if (!outcome) return caller_->complete(std::move(outcome));
        is_queued_ = true;
        caller_->note_queued();
    }
    bool is_over() const noexcept override { return caller_->is_over(); }
    bool is_paced() const noexcept override { return true; }

private:
    const SendCaller caller_;
    std::atomic<bool> is_queued_{false};
};

/// Whether `tell` needs pace(). `target` may be null.
inline bool needs_pacing(const PacedTarget* target, const Tell& tell) noexcept {
    return target != nullptr && target->may_hold() && !tell.priority && !tell.reply;
}

/// Only a loop ends a hold, so a thread that runs one could wait for its own future for ever.
inline bool may_block_loop(const SendCaller& caller) noexcept {
    return caller->is_future() && net::SendBudget::of_this_thread().has_run_loop();
}

/// Replaces `caller` with a PacedSend that `target` may hold. Call it before the tell is queued, once for
/// each target of the send, and let go of `caller` after completing it.
inline void pace(SendCaller& caller, PacedTarget& target, std::string_view recipient, const Tell& tell,
                 Duration timeout = Duration::max()) {
    if (may_block_loop(caller)) return;
    if (!caller->is_paced()) caller = std::make_shared<PacedSend>(std::move(caller));
    target.hold(caller, recipient, tell.payload.size(), timeout);
}

} // namespace muster::detail
