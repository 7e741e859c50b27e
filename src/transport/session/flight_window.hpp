// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Limits a session's bytes in flight, so that they do not delay heartbeats (sessions.md, Bytes in flight).
///
/// The rule: the session's own bytes may lengthen the round trip by a margin, and no more.
///
/// The *base delay* is the round trip without those bytes. It includes the queues that others have filled.
/// The window grows until it adds half of the margin to that. A longer round trip does not show who caused
/// it, so the sender *probes*, as BBR does: it lets its own bytes leave the queues, and measures the base
/// delay again. The window then shrinks only for the part of the delay that went away.
///
/// Two floods in opposite directions would each take the other's queue for base delay, and outbid each other
/// without end. So the base delay is the sum of two one-way delays, each with a minimum of its own.
///
/// Nothing but a probe lowers the window, so a pause costs nothing. Sharing the link is left to TCP.
#include "base/delay_budgets.hpp"
#include <cstddef>
#include <muster/time.hpp>
#include <optional>

namespace muster::transport {

class FlightWindow {
public:
    /// Less would be mostly headers.
    static constexpr std::size_t bytes_min = 512;
    /// What a link of 1 Mbit/s carries in half of the smallest margin.
    static constexpr std::size_t bytes_initial = 4 * 1024;
    static constexpr Duration margin_min = delay_budgets::flight_margin_min;
    static constexpr Duration margin_max = delay_budgets::flight_margin_max;
    /// The time between two probes while the delay keeps the window from growing, but is within the margin.
    static constexpr Duration probe_interval = std::chrono::seconds{2};

    explicit FlightWindow(Duration round_trip = {}) noexcept
        : round_trip_min_(round_trip), base_delay_(round_trip) {}

    /// How many bytes may be in flight now.
    std::size_t bytes() const noexcept { return probe_ ? probe_->bytes : bytes_; }
    /// The longest that a full window should take until it is acknowledged.
    Duration drain_time() const noexcept { return base_delay_ + margin(); }
    /// `flight` bytes were in flight, and the last of them was acknowledged after `took`. The peer sent that
    /// acknowledgement at `peer_time`, by its own clock.
    void measured(std::size_t flight, Duration took, Instant now,
                  std::optional<Instant> peer_time = {}) noexcept;

private:
    struct Sample {
        /// The bytes that pass in `time` at this sample's rate.
        std::size_t bytes_within(Duration time) const noexcept;

        std::size_t flight = 0;
        Duration took{};
        Duration back{}; ///< the acknowledgement's part of `took`, plus the offset between the clocks
    };
    struct Probe {
        Instant began_at;
        std::size_t bytes = 0; ///< the window meanwhile
        Sample loaded;         ///< the newest sample of bytes that were sent before the probe
    };

    Duration margin() const noexcept;
    Duration target() const noexcept { return base_delay_ + margin() / 2; }
    Duration excused_delay(const Sample& sample) const noexcept;
    bool can_be_cause(const Sample& sample) const noexcept;
    void lower_base_delay(const Sample& sample) noexcept;
    void grow(const Sample& sample) noexcept;
    bool is_probe_due(const Sample& sample, Instant now) noexcept;
    void drain(const Sample& loaded) noexcept;
    void end_probe(const Sample& unloaded) noexcept;
    /// Invariants (ENSURE), at the end of an input.
    void check() const noexcept;

    std::size_t bytes_ = bytes_initial;
    bool has_filled_path_ = false; ///< a probe has found that the session's own bytes caused the delay
    Duration round_trip_min_;
    Duration base_delay_;
    Duration forward_min_ = Duration::max(); ///< since the last probe
    Duration back_min_ = Duration::max();
    std::optional<Instant> above_target_since_; ///< while the window is in use
    std::optional<Instant> above_margin_since_;
    std::optional<Probe> probe_;
};

} // namespace muster::transport
