// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How far a node can trust its own timeouts (protocol.md §12.9), after Lifeguard's local health multiplier.
#include <cstdint>
#include <muster/cluster/protocol/effects.hpp>
#include <muster/cluster/protocol/settings.hpp>
#include <muster/time.hpp>
#include <optional>

namespace muster {

/// Of an optional connection, within the node's dial budget.
enum class DialPriority : std::uint8_t {
    High, ///< for failure detection, or in place of a connection that is known to be stuck
    Low,  ///< it may only save time, and leaves half of the budget to the others
};

/// A bounded score that late timers and refuted alarms raise, and quiet time lowers. It is the only place
/// that decides whether this node is late. Reads no clock; one thread.
class LocalHealth {
public:
    static constexpr unsigned score_max = 8;
    /// How often in a row lateness may postpone an accusation: a node that is always late must still accuse.
    /// One that is_starved() waits for starved_silence_max() too.
    static constexpr unsigned excuses_max = 3;

    explicit LocalHealth(const FailureDetectorSettings& settings) noexcept;
    /// `margin` is how much later than the survivors a cut-off node may stop. Stretches take a part of it.
    void fit_into(Duration margin) noexcept { margin_ = margin; }
    /// The majority wins every partition, so a node that hears it need not hurry. Enables is_starved().
    void expect_majority_to_survive() noexcept { majority_survives_ = true; }

    // --- inputs
    /// Reports a timer or tick, also a punctual one. Timers that one stall has delayed count once.
    void on_timer(Instant due, Instant now, Effects& out);
    /// A member that seemed silent has turned out to be alive.
    void on_refuted(Instant now, Effects& out);
    /// Whether so many monitors are heard that this node is not cut off from the majority.
    void set_hears_majority(bool hears) noexcept { hears_majority_ = hears; }

    // --- state
    /// 0 is healthy. As of the last input.
    unsigned score() const noexcept { return score_; }
    /// The score without its first point: a single event says nothing about the future.
    unsigned level() const noexcept { return score_ == 0 ? 0 : score_ - 1; }
    /// Whether a timer is so overdue that silence may be this node's fault.
    bool is_late(Instant due, Instant now) const noexcept { return now - due >= late_after_; }
    /// Whether it is so overdue that other nodes may have given up on this one.
    bool is_stall(Instant due, Instant now) const noexcept { return now - due >= stall_after_; }
    /// How often timers were late, and how often that was a stall. Both only grow.
    std::uint64_t late_timers() const noexcept { return late_timers_; }
    std::uint64_t stalls() const noexcept { return stalls_; }
    /// The total length of all stalls. Only grows.
    Duration stalled() const noexcept { return stalled_; }
    /// By how much the last two timers were both late, at most 100 ms. Zero a second after them.
    Duration lag(Instant now) const noexcept;
    /// Whether this node keeps stalling, but is not cut off. It then accuses later, and gossips less.
    bool is_starved() const noexcept;

    // --- stretched times; at level 0 each is the configured one
    /// Lifeguard's local health multiplier: 1 to score_max.
    unsigned patience() const noexcept { return level() + 1; }
    /// `base` times patience().
    Duration stretch(Duration base) const noexcept { return base * patience(); }
    /// One TCP retransmission timeout per level.
    Duration retransmissions() const noexcept;
    /// The longest that a member may be silent when nothing shows that it lives. At most detection_max().
    Duration silence_max() const noexcept;
    /// The longest that it may be silent while witnesses or probes show that it lives.
    Duration vouched_silence_max() const noexcept;
    /// For how long late timers may postpone an accusation. Grows with the stalls; 0 unless is_starved().
    Duration starved_silence_max() const noexcept;
    /// After this time without a reply a probe has failed.
    Duration probe_timeout() const noexcept;

private:
    void raise(Instant now, Effects& out);
    void recover(Instant now) noexcept;
    Duration within_margin(Duration wanted, Duration::rep parts) const noexcept;

    Duration heartbeat_interval_;
    Duration acceptable_pause_;
    Duration alone_after_;
    Duration late_after_;
    Duration stall_after_;
    Duration probe_timeout_; ///< at level 0
    std::optional<Duration> margin_;

    unsigned score_ = 0;
    std::optional<Instant> raised_at_;
    Instant recovers_at_{}; ///< by one point
    std::uint64_t late_timers_ = 0;
    std::uint64_t stalls_ = 0;
    Duration stalled_{};
    Instant counted_until_ = Instant::min(); ///< lateness before it is in the figures above
    Instant lag_measured_ = Instant::min();
    Duration last_lateness_{};
    Duration lag_{};
    Instant series_ends_ = Instant::min(); ///< a stall before this time continues a series of stalls
    Duration mean_stall_{};                ///< a moving average over that series, without its first stall
    bool majority_survives_ = false;
    bool hears_majority_ = false;
};

} // namespace muster
