// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ProgressReport: tells the gates of the lanes which of their tells a full mailbox has taken, so that only
/// waiting tells count against a sender (flow-control.md, At the receiver).
///
/// A report takes the gate's lock, so consecutive tells of one lane and recipient are reported together.
#include "letters.hpp"
#include <memory>
#include <string>

namespace muster::detail::mail {

/// Not thread-safe.
class ProgressReport {
public:
    /// `letter` is a tell with a gate. With `is_of_prefix` all targets belong to one recipient.
    void add(const Letter& letter, bool is_of_prefix) {
        const ReceivedTell tell = letter.view();
        if (gate_ != letter.origin->gate || (!is_of_prefix && target_ != tell.target_path)) flush();
        if (tells_ == 0) {
            gate_ = letter.origin->gate;
            target_ = tell.target_path;
        }
        ++tells_;
        payload_bytes_ += tell.payload.size();
        if (tells_ >= batch_tells_max || payload_bytes_ >= batch_bytes_max) flush();
    }

private:
    static constexpr std::size_t batch_tells_max = 32;
    static constexpr std::size_t batch_bytes_max = std::size_t{32} << 10;

    void flush() {
        if (tells_ != 0) gate_->report_progress_at(target_, tells_, payload_bytes_);
        tells_ = payload_bytes_ = 0;
    }

    std::shared_ptr<DeliveryGate> gate_;
    std::string target_;
    std::size_t tells_ = 0;
    std::size_t payload_bytes_ = 0;
};

} // namespace muster::detail::mail
