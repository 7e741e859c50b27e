// SPDX-License-Identifier: Apache-2.0
#include "beat_detector.hpp"

#include "base/ensure.hpp"
#include "base/mutants.hpp"
#include <algorithm>

namespace muster {

using std::chrono::milliseconds;

namespace {

using Milliseconds = std::chrono::duration<double, std::milli>;

/// phi() grows with the distance from the mean, so halving finds where it reaches `threshold`. Beyond some 22
/// deviations it is infinite.
double deviations_at(double threshold) noexcept {
    double low = 0.0;
    double high = 32.0;
    for (int i = 0; i < 50; ++i) {
        const double middle = (low + high) / 2;
        (phi(middle, 0.0, 1.0) < threshold ? low : high) = middle;
    }
    return high;
}

} // namespace

BeatDetector::BeatDetector(const FailureDetectorSettings& settings)
    : lateness_(settings.max_sample_size), threshold_(settings.threshold),
      deviations_(deviations_at(settings.threshold)),
      min_std_deviation_ms_(static_cast<double>(settings.min_std_deviation.count())),
      pause_(settings.acceptable_heartbeat_pause) {
    MUSTER_ENSURE(threshold_ > 0.0, "failure-detector.threshold must be > 0");
    MUSTER_ENSURE(min_std_deviation_ms_ > 0.0, "failure-detector.min-std-deviation must be > 0");
}

void BeatDetector::expect(Instant now, Duration within) noexcept {
    last_ = now;
    promised_ = within;
    is_first_ = true;
}

HeartbeatRecorded BeatDetector::heard(Instant now, Duration within) {
    HeartbeatRecorded outcome;
    outcome.interval = std::max(milliseconds{0}, std::chrono::floor<milliseconds>(now - last_));
    outcome.recorded = !is_first_ && (is_available(now) || MUSTER_MUTANT(outage_recorded));
    const auto late = std::max(milliseconds{0}, std::chrono::floor<milliseconds>(now - last_ - promised_));
    if (outcome.recorded) lateness_.add(late);
    outcome.growing = outcome.recorded && pause_ > Duration::zero() && late >= pause_ / 3 * 2;
    last_ = now;
    promised_ = within;
    is_first_ = false;
    return outcome;
}

double BeatDetector::mean_ms() const noexcept {
    return Milliseconds(promised_ + pause_).count() + lateness_.mean();
}

double BeatDetector::std_deviation_ms() const noexcept {
    return std::max(lateness_.std_deviation(), min_std_deviation_ms_);
}

Instant BeatDetector::deadline() const noexcept {
    // With a year for each setting it is some 25 years, and a Duration holds 292.
    const Milliseconds patience{mean_ms() + deviations_ * std_deviation_ms()};
    return last_ + std::chrono::duration_cast<Duration>(patience);
}

double BeatDetector::phi(Instant now) const noexcept {
    return muster::phi(Milliseconds(now - last_).count(), mean_ms(), std_deviation_ms());
}

} // namespace muster
