// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Limits the unacknowledged bytes of one link, because a heartbeat has to wait for all bytes in flight.
#include "base/back_off.hpp"
#include "base/delay_budgets.hpp"
#include <chrono>
#include <cstdint>
#include <muster/time.hpp>
#include <optional>

namespace muster::metadata {

/// An Ack is requested with the first frame, to measure the round trip, and then only when half of the window
/// is used. So a lone update needs none. A full window grows if its Ack comes promptly, and any window halves
/// if its Ack shows a queue.
class SendWindow {
public:
    static constexpr std::uint64_t bytes_min = std::uint64_t{4} * 1024;
    static constexpr std::uint64_t bytes_max = std::uint64_t{32} * 1024;
    /// The window grows below the first delay beyond the shortest round trip, and shrinks above the second.
    static constexpr Duration queueing_min = delay_budgets::metadata_queueing_min;
    static constexpr Duration queueing_max = delay_budgets::metadata_queueing_max;

    bool has_room() const noexcept { return in_flight() < bytes_; }
    std::uint64_t in_flight() const noexcept { return sent_ - acknowledged_; }
    void on_sent(std::size_t bytes) noexcept { sent_ += bytes; }
    /// The position to request an Ack for, if a request is due. `measures`: also if the round trip is
    /// unknown.
    std::optional<std::uint64_t> take_request(Instant now, bool measures) noexcept;
    void on_ack(std::uint64_t position, Instant now) noexcept;
    /// The connection is a new one, so nothing is in flight.
    void reset() noexcept;
    /// When a request has to be repeated. Instant::max(): never.
    Instant next_due() const noexcept { return request_ ? request_->repeat_at : Instant::max(); }

private:
    static constexpr BackOff request_back_off{std::chrono::milliseconds{500}, std::chrono::seconds{8}};

    struct AckRequest {
        std::uint64_t position = 0;
        Instant sent_at;
        Instant repeat_at;
        unsigned repetitions = 0;
    };

    std::uint64_t bytes_ = 2 * bytes_min;
    std::uint64_t sent_ = 0;
    std::uint64_t acknowledged_ = 0;
    std::optional<AckRequest> request_;
    std::optional<Duration> round_trip_min_;
};

} // namespace muster::metadata
