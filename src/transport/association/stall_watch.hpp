// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Notices that the tells for a peer get no response (protocol.md §12.11).
#include <algorithm>
#include <cstdint>
#include <muster/time.hpp>
#include <optional>
#include <utility>

namespace muster::transport {

/// Spans the connections to one address. A peer that withholds credit still acknowledges keepalives, so
/// backpressure is no stall.
class StallWatch {
public:
    static constexpr Duration stalled_after = std::chrono::seconds{3};
    /// A longer gap between two checks is a pause of this process, and is not held against the peer.
    static constexpr Duration gap_max = std::chrono::seconds{1};

    enum class Report : std::uint8_t { None, Stalled, Ended };

    void on_response() noexcept { has_response_ = true; }
    bool is_stalled() const noexcept { return is_reported_; }

    /// To be called at least once a second while there are tells. `limit`: stalled_after, or more on a late
    /// node.
    Report check(bool has_tells, Duration limit, Instant now) noexcept {
        const bool has_response = std::exchange(has_response_, false);
        const bool goes_on = has_tells && !has_response && checked_at_;
        waited_ = goes_on ? waited_ + std::min(now - checked_at_.value_or(now), gap_max) : Duration{};
        checked_at_ = has_tells ? std::optional{now} : std::nullopt;
        if (has_response) return std::exchange(is_reported_, false) ? Report::Ended : Report::None;
        if (waited_ < limit) return Report::None;
        is_reported_ = true;
        return Report::Stalled;
    }

private:
    Duration waited_{};
    std::optional<Instant> checked_at_; ///< empty: the last check found no tells
    bool has_response_ = false;
    bool is_reported_ = false; ///< a stall that no response has ended yet
};

} // namespace muster::transport
