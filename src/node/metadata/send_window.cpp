// SPDX-License-Identifier: Apache-2.0
#include "send_window.hpp"

#include <algorithm>

namespace muster::metadata {

std::optional<std::uint64_t> SendWindow::take_request(Instant now, bool measures) noexcept {
    if (!request_) {
        if (in_flight() < bytes_ / 2 && (round_trip_min_ || !measures)) return std::nullopt;
        request_ = AckRequest{sent_, now, now + request_back_off.first};
        return sent_;
    }
    if (now < request_->repeat_at) return std::nullopt;
    request_->repeat_at = now + request_back_off.after(++request_->repetitions);
    return sent_;
}

void SendWindow::on_ack(std::uint64_t position, Instant now) noexcept {
    if (!request_ || position < request_->position || position > sent_) return;
    const bool was_full = !has_room();
    acknowledged_ = position;

    const Duration round_trip = now - request_->sent_at;
    request_.reset();
    if (round_trip_min_) {
        const Duration queueing = round_trip - *round_trip_min_;
        if (was_full && queueing < queueing_min) bytes_ = std::min(bytes_ + bytes_ / 2, bytes_max);
        if (queueing > queueing_max) bytes_ = std::max(bytes_ / 2, bytes_min);
    }
    round_trip_min_ = std::min(round_trip_min_.value_or(round_trip), round_trip);
}

void SendWindow::reset() noexcept {
    acknowledged_ = sent_;
    request_.reset();
}

} // namespace muster::metadata
