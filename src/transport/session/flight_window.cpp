// SPDX-License-Identifier: Apache-2.0
#include "flight_window.hpp"

#include <algorithm>

namespace muster::transport {
namespace {

/// For how long a condition has held at every call. `since` is its state.
Duration time_held(bool holds, std::optional<Instant>& since, Instant now) noexcept {
    since = holds ? std::optional{since.value_or(now)} : std::nullopt;
    return now - since.value_or(now);
}

} // namespace

std::size_t FlightWindow::Sample::bytes_within(Duration time) const noexcept {
    // At most twice what was seen to pass, because a token bucket lets a short burst through at any rate.
    if (time >= 2 * took) return 2 * flight;
    const double scale = static_cast<double>(time.count()) / static_cast<double>(took.count());
    return static_cast<std::size_t>(static_cast<double>(flight) * scale);
}

/// On a long path, jitter and the repair of a lost packet must not be taken for a queue.
Duration FlightWindow::margin() const noexcept { return margin_min + std::min(round_trip_min_, margin_min); }

void FlightWindow::measured(std::size_t flight, Duration took, Instant now) noexcept {
    const Sample sample{flight, took};
    round_trip_min_ = std::min(round_trip_min_, took);
    base_delay_ = std::min(base_delay_, took);

    if (probe_) return now - took < probe_->began_at ? drain(sample) : end_probe(took);

    if (took <= target()) grow(sample);
    if (!is_probe_due(sample, now)) return;
    probe_ = Probe{.began_at = now, .bytes = bytes_};
    drain(sample);
}

/// Until it has filled the path once, the window doubles with each round trip, as in TCP's slow start. Later
/// it grows by the share that would reach the target. Behind a long delay that is too slow, so the share is
/// then computed as for a shorter one.
void FlightWindow::grow(const Sample& sample) noexcept {
    const Sample shortened{sample.flight, std::min(sample.took, 2 * margin())};
    const std::size_t fitting = shortened.bytes_within(shortened.took + target() - sample.took);
    bytes_ = std::max(bytes_, has_filled_path_ ? fitting : 2 * sample.flight);
}

/// The delay has to last, as in CoDel. The queue of a burst is gone after a round trip, and the late
/// acknowledgements that follow a stall or a lost packet arrive together.
bool FlightWindow::is_probe_due(const Sample& sample, Instant now) noexcept {
    const bool is_held_back = sample.took > target() && sample.flight >= bytes_ / 2;
    const Duration above_target = time_held(is_held_back, above_target_since_, now);
    const Duration above_margin = time_held(sample.took > drain_time(), above_margin_since_, now);
    return above_margin >= std::max(margin() / 2, round_trip_min_) || above_target >= probe_interval;
}

/// The bytes that pass in the shortest round trip need no queue. The probe allows fewer, because the
/// session may never have seen the path without a queue.
void FlightWindow::drain(const Sample& loaded) noexcept {
    const Duration time = round_trip_min_ - std::min(round_trip_min_, margin()) / 2;
    probe_->loaded = loaded;
    probe_->bytes = std::clamp(loaded.bytes_within(time), bytes_min, probe_->bytes);
}

void FlightWindow::end_probe(Duration base_delay) noexcept {
    base_delay_ = base_delay;
    if (probe_->loaded.took > target()) {
        bytes_ = std::clamp(probe_->loaded.bytes_within(target()), bytes_min, bytes_);
        has_filled_path_ = true;
    }

    probe_.reset();
    above_target_since_.reset();
    above_margin_since_.reset();
}

} // namespace muster::transport
