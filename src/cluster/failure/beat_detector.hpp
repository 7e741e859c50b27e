// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A failure detector for heartbeats that say when the next one comes (protocol.md §12.8).
#include <muster/cluster/failure/phi_accrual.hpp>
#include <muster/cluster/protocol/settings.hpp>
#include <muster/time.hpp>

namespace muster {

/// Phi accrual over how late heartbeats come, not over their intervals: so a peer may change its pace without
/// being suspected. It knows the instant at which it will have lost patience, so that a timer can wait for
/// it. A value; nothing here reads a clock.
class BeatDetector {
public:
    /// Uses threshold, max_sample_size, min_std_deviation and acceptable_heartbeat_pause, of the ranges
    /// stated there. Until expect() or heard() it judges from the clock's beginning.
    explicit BeatDetector(const FailureDetectorSettings& settings);

    /// Silence counts from `now` on; something is to come `within` that time. Nothing is learned from what
    /// was before, nor from the interval that ends next.
    void expect(Instant now, Duration within) noexcept;
    /// The same with what was promised last.
    void restart(Instant now) noexcept { expect(now, promised_); }
    /// A sign of life; the next one is to come `within` that time. A lateness that ends an outage is not
    /// recorded.
    HeartbeatRecorded heard(Instant now, Duration within);
    /// As heard(), for a sign of life that nobody has promised, and that so says nothing about lateness.
    void renew(Instant now, Duration within) noexcept {
        last_ = now;
        promised_ = within;
    }

    /// The first instant at which phi reaches the threshold if nothing comes.
    Instant deadline() const noexcept;
    bool is_available(Instant now) const noexcept { return now < deadline(); }
    double phi(Instant now) const noexcept;
    double threshold() const noexcept { return threshold_; }
    Instant last() const noexcept { return last_; }
    Duration promised() const noexcept { return promised_; }

private:
    double mean_ms() const noexcept;
    double std_deviation_ms() const noexcept;

    HeartbeatHistory lateness_;
    double threshold_;
    double deviations_; ///< above the mean, at which phi is the threshold
    double min_std_deviation_ms_;
    Duration pause_;
    Instant last_{};
    Duration promised_{};
    bool is_first_ = true; ///< the next interval means nothing
};

} // namespace muster
