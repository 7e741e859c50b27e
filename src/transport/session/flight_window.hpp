// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Limits the bytes in flight on a connection by the time they take to drain (sessions.md, Bytes in flight).
#include <cstddef>
#include <muster/time.hpp>
#include <optional>

namespace muster::transport {

class FlightWindow {
public:
    static constexpr std::size_t bytes_min = 512;
    static constexpr std::size_t bytes_initial = 4 * 1024;
    static constexpr std::size_t bytes_max = 1024 * 1024 * 1024;
    static constexpr Duration drain_time_min = std::chrono::milliseconds{60};
    /// A delay that lasts this long at the smallest window is assumed to belong to the path.
    static constexpr Duration starved_max = std::chrono::seconds{3};
    /// A rate that was not measured for this long has to be confirmed, starting from bytes_initial.
    static constexpr Duration stale_after = std::chrono::seconds{5};
    /// The most that one confirmation restores. A token bucket lets a short burst pass at any rate, so this
    /// bounds the queue on a path that was throttled during the pause.
    static constexpr std::size_t restored_bytes_max = 256 * 1024;
    /// The same for a path that has never been the bottleneck, however little it has carried.
    static constexpr std::size_t presumed_bytes = 128 * 1024;
    /// On a shorter path the window only doubles, which restores it within drain_time_min. That is too little
    /// to gain for a burst that may overflow the queue behind a token bucket, and so cost heartbeats.
    static constexpr Duration restoring_round_trip_min = std::chrono::milliseconds{10};

    explicit FlightWindow(Duration round_trip = {}) noexcept : round_trip_min_(round_trip) {}

    std::size_t bytes() const noexcept { return bytes_; }
    /// How long a full window should take until it is acknowledged.
    Duration drain_time() const noexcept;
    /// `flight` bytes were in flight, and the last of them was acknowledged after `took`.
    void measured(std::size_t flight, Duration took, Instant now) noexcept;
    /// To be called before a send, for which `waiting` bytes are ready.
    void age(Instant now, std::size_t waiting) noexcept;

private:
    void restore(std::size_t flight, Duration took) noexcept;

    std::size_t bytes_ = bytes_initial;
    std::size_t unconfirmed_bytes_ = 0; ///< what the window may return to, until it has or the path is slower
    bool has_queued_ = false;           ///< a flight has used up half of the margin
    bool may_presume_ = false;
    Duration round_trip_min_;
    Duration assumed_delay_{};
    Instant measured_at_{};
    std::optional<Instant> starved_since_;
};

} // namespace muster::transport
