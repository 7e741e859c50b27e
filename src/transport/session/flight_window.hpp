// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Limits a session's bytes in flight, so that they do not delay heartbeats (flow-control.md, Bytes in
/// flight).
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
/// A window that is not in use becomes *idle*. Old measurements may no longer hold, so an idle window shrinks
/// to the bandwidth-delay product of the path, where the delay includes the wait for a busy loop at either
/// end. A session may have measured the path while no other session used the node's uplink. So sessions that
/// wake together divide that product, unless the uplink has carried as much for those sessions before
/// (flow-control.md, Idle windows).
#include "base/delay_budgets.hpp"
#include "uplink.hpp"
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
    bool is_idle() const noexcept { return is_idle_; }
    /// Before a send, with `flight` bytes in flight. `others`: the node's other sessions.
    void share(std::size_t flight, const UplinkLoad& others, Instant now) noexcept;
    /// `flight` bytes were in flight, and the last of them was acknowledged after `took`. The peer sent that
    /// acknowledgement at `peer_time`, by its own clock. If the acknowledgement was requested,
    /// `requested_behind` is what all sessions had in flight up to the earliest such request.
    void measured(std::size_t flight, Duration took, Instant now, std::optional<Instant> peer_time = {},
                  const UplinkLoad& others = {}, std::optional<std::size_t> requested_behind = {}) noexcept;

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
    /// A request for an immediate acknowledgement.
    struct Request {
        std::size_t bytes_ahead = 0; ///< of all sessions, whose transmission may explain `took`
        Duration took{};             ///< 0 if there was no request
    };
    /// What the uplink can take at once, judging by what it has carried in time for several sessions.
    struct Carried {
        std::size_t own = 0;
        std::size_t total = 0;
    };

    Duration margin() const noexcept;
    Duration target() const noexcept { return base_delay_ + margin() / 2; }
    Duration excused_delay(const Sample& sample) const noexcept;
    bool can_be_cause(const Sample& sample) const noexcept;
    void lower_base_delay(const Sample& sample) noexcept;
    std::size_t whole_bytes() const noexcept;
    std::size_t share_beside(const UplinkLoad& others) const noexcept;
    void note_request(const Sample& sample, std::optional<std::size_t> requested_behind) noexcept;
    Duration round_trip_with_loops(const Sample& sample) const noexcept;
    void note_path(const Sample& sample, const UplinkLoad& others) noexcept;
    void note_use(const Sample& sample, const UplinkLoad& others, Instant now) noexcept;
    void note_carried(const Sample& sample, const UplinkLoad& others) noexcept;
    void grow(const Sample& sample, const UplinkLoad& others) noexcept;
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

    std::size_t measured_bytes_ = bytes_initial; ///< the largest window since a probe has lowered it
    std::size_t path_bytes_ = 0;                 ///< what fills the path
    std::size_t grown_bytes_ = 0;                ///< what the samples since the last pause allow
    Duration took_min_{};                        ///< since the window was last idle
    Request first_request_;                      ///< likewise
    Carried carried_;
    Instant used_at_{};
    bool is_idle_ = true;
    std::optional<Instant> late_at_; ///< the first late sample since the last pause
};

} // namespace muster::transport
