// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ProgressReport: tells the gates of the lanes which of their tells a full mailbox has taken, so that only
/// waiting tells count against a sender (flow-control.md, At the receiver).
///
/// A report takes the gate's lock, so consecutive tells of one lane and recipient are reported together.
#include "letters.hpp"
#include "wire/recipient_gate.hpp"
#include <memory>
#include <string>

namespace muster::detail::mail {

/// Not thread-safe.
class ProgressReport {
public:
    /// `bound` is that of the mailbox, or null.
    explicit ProgressReport(const wire::BacklogBound* bound) noexcept : handled_{.bound = bound} {}

    /// `letter` is a tell with a RecipientGate. With `is_of_prefix` all targets belong to one recipient.
    void add(const Letter& letter, bool is_of_prefix) {
        const ReceivedTell tell = letter.view();
        wire::RecipientGate* const gate = letter.origin->recipient_gate;
        if (gate_.get() != gate || (!is_of_prefix && target_ != tell.target_path)) flush();
        if (handled_.tells == 0) {
            gate_ = {letter.origin->gate, gate};
            target_ = tell.target_path;
        }
        ++handled_.tells;
        handled_.payload_bytes += tell.payload.size();
        if (tell.time) ++handled_.timed_asks;
        if (handled_.tells >= batch_tells_max || handled_.payload_bytes >= batch_bytes_max) flush();
    }

private:
    static constexpr std::size_t batch_tells_max = 32;
    static constexpr std::size_t batch_bytes_max = std::size_t{32} << 10;

    void flush() {
        if (handled_.tells != 0) gate_->report_handled(target_, handled_);
        handled_ = {.bound = handled_.bound};
    }

    std::shared_ptr<wire::RecipientGate> gate_;
    std::string target_;
    wire::HeldRecipients::Handled handled_;
};

} // namespace muster::detail::mail
