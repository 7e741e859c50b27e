// SPDX-License-Identifier: Apache-2.0
#include "flight_window.hpp"

#include <algorithm>

namespace muster::transport {

Duration FlightWindow::drain_time() const noexcept {
    const Duration base = std::max(round_trip_min_, assumed_delay_);
    // Long paths have jitter, which must not be taken for a queue.
    const Duration jitter = std::min(round_trip_min_, drain_time_min);
    return base + std::max(drain_time_min + jitter, base / 2);
}

void FlightWindow::measured(std::size_t flight, Duration took, Instant now) noexcept {
    measured_at_ = now;
    round_trip_min_ = std::min(round_trip_min_, took);
    assumed_delay_ = std::min(assumed_delay_, took);
    // A few more bytes have raised the delay, so the path is slow, not long. Senders that share it would
    // otherwise take each other's queues for its delay, again and again.
    if (took > assumed_delay_ + drain_time_min / 2 && bytes_ < 4 * bytes_initial) assumed_delay_ = {};
    const Duration target = drain_time();
    // At most twice what was seen to drain: a short burst may have passed faster than the path sustains.
    const double scale =
        static_cast<double>(target.count()) / static_cast<double>(std::max(took, target / 2).count());
    const auto fitting = static_cast<std::size_t>(static_cast<double>(flight) * scale);
    // A late acknowledgement of a few bytes says little about the rate.
    const std::size_t lowest = flight < bytes_ / 2 ? bytes_ / 2 : 0;
    bytes_ = took <= target ? std::max(bytes_, fitting) : std::clamp(fitting, lowest, bytes_);
    bytes_ = std::clamp(bytes_, bytes_min, bytes_max);
    has_queued_ = has_queued_ || took - round_trip_min_ > (target - round_trip_min_) / 2;
    if (unconfirmed_bytes_ != 0 && round_trip_min_ >= restoring_round_trip_min) restore(flight, took);

    if (bytes_ > bytes_min || took <= target) {
        starved_since_.reset();
    } else if (!starved_since_) {
        starved_since_ = now;
    } else if (now - *starved_since_ >= starved_max) {
        assumed_delay_ = took;
        starved_since_.reset();
    }
}

/// What `took` exceeds the round trip by is at least the time that the path needed for `flight`. The window
/// returns to what passes at that rate within the margin, but not beyond its earlier or presumed size.
void FlightWindow::restore(std::size_t flight, Duration took) noexcept {
    const Duration target = drain_time();
    const Duration excess = std::max<Duration>(took - round_trip_min_, std::chrono::microseconds{1});
    const double scale =
        static_cast<double>((target - round_trip_min_).count()) / static_cast<double>(excess.count());
    const std::size_t limit = std::max(unconfirmed_bytes_, may_presume_ ? presumed_bytes : 0);
    const double passing = std::min(static_cast<double>(flight) * scale, static_cast<double>(limit));
    // Fewer bytes take no measurable time on a slow path either.
    if (took <= target && flight >= bytes_initial / 2)
        bytes_ = std::max(bytes_, static_cast<std::size_t>(passing));
    if (took > target || bytes_ >= limit) unconfirmed_bytes_ = 0;
}

void FlightWindow::age(Instant now, std::size_t waiting) noexcept {
    // To a new session, a path that others have filled looks long and fast. One message is worth that risk,
    // but a stream would keep the queue full.
    may_presume_ = !has_queued_ && waiting <= presumed_bytes;
    if (now - measured_at_ < stale_after) return;
    unconfirmed_bytes_ = std::max(unconfirmed_bytes_, std::min(bytes_, restored_bytes_max));
    bytes_ = std::min(bytes_, bytes_initial);
}

} // namespace muster::transport
