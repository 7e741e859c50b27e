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
    /// A rate that was not measured for this long is forgotten.
    static constexpr Duration stale_after = std::chrono::seconds{5};

    explicit FlightWindow(Duration round_trip = {}) noexcept : round_trip_min_(round_trip) {}

    std::size_t bytes() const noexcept { return bytes_; }
    /// How long a full window should take until it is acknowledged.
    Duration drain_time() const noexcept;
    /// `flight` bytes were in flight, and the last of them was acknowledged after `took`.
    void measured(std::size_t flight, Duration took, Instant now) noexcept;
    /// To be called before a send.
    void age(Instant now) noexcept;

private:
    std::size_t bytes_ = bytes_initial;
    Duration round_trip_min_;
    Duration assumed_delay_{};
    Instant measured_at_{};
    std::optional<Instant> starved_since_;
};

} // namespace muster::transport
