// SPDX-License-Identifier: Apache-2.0
#include <muster/cluster/failure/phi_accrual.hpp>

#include "base/ensure.hpp"
#include <algorithm>

namespace muster {

using std::chrono::milliseconds;

PhiAccrualFailureDetector::PhiAccrualFailureDetector(const PhiAccrualSettings& settings)
    : history_(settings.max_sample_size), threshold_(settings.threshold),
      first_estimate_(settings.heartbeat_interval), min_std_deviation_(settings.min_std_deviation),
      acceptable_pause_(settings.acceptable_heartbeat_pause) {
    MUSTER_ENSURE(threshold_ > 0.0, "threshold must be > 0");
    MUSTER_ENSURE(min_std_deviation_ > milliseconds{0}, "min_std_deviation must be > 0");
    MUSTER_ENSURE(acceptable_pause_ >= milliseconds{0}, "acceptable_heartbeat_pause must be >= 0");
    MUSTER_ENSURE(first_estimate_ > milliseconds{0}, "heartbeat_interval must be > 0");
}

void PhiAccrualFailureDetector::bootstrap() {
    // Two samples around the estimate: a mean with a deviation, so that the second heartbeat does not
    // collapse the deviation to its floor.
    const milliseconds quarter = first_estimate_ / 4;
    history_.add(first_estimate_ - quarter);
    history_.add(first_estimate_ + quarter);
}

HeartbeatRecorded PhiAccrualFailureDetector::heartbeat(Instant now) {
    HeartbeatRecorded outcome;
    if (!last_) {
        bootstrap();
    } else {
        outcome.interval = std::max(milliseconds{0}, std::chrono::floor<milliseconds>(now - *last_));
        outcome.recorded = is_available(now);
        if (outcome.recorded) history_.add(outcome.interval);
        outcome.growing = outcome.recorded && acceptable_pause_ > milliseconds{0} &&
                          outcome.interval >= acceptable_pause_ / 3 * 2;
    }
    last_ = now;
    return outcome;
}

void PhiAccrualFailureDetector::heartbeat_unrecorded(Instant now) {
    if (!last_) bootstrap();
    last_ = now;
}

double PhiAccrualFailureDetector::phi(Instant now) const noexcept {
    if (!last_) return 0.0;
    const double since_last = std::chrono::duration<double, std::milli>(now - *last_).count();
    const double mean = history_.mean() + static_cast<double>(acceptable_pause_.count());
    const double deviation =
        std::max(history_.std_deviation(), static_cast<double>(min_std_deviation_.count()));
    return muster::phi(since_last, mean, deviation);
}

} // namespace muster
