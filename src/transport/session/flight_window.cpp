// SPDX-License-Identifier: Apache-2.0
#include "flight_window.hpp"

#include <algorithm>

namespace muster::transport {
namespace {

/// About TCP's initial window of ten packets.
constexpr std::size_t large_window_bytes = 16 * 1024;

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

/// A long delay varies by about its own size, through lost packets or another program's congestion control.
/// So the margin grows with it, but only for a large window. Senders of a few packets each must not outbid
/// each other until the queue overflows, because TCP would repair their losses only after a timeout.
Duration FlightWindow::margin() const noexcept {
    return bytes_ < large_window_bytes ? margin_min : std::min(margin_min + base_delay_, margin_max);
}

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

/// A few small messages in a large window build no queue, so their delay says nothing about the path's rate.
bool FlightWindow::can_be_cause(const Sample& sample) const noexcept {
    return sample.flight >= std::min(bytes_ / 4, bytes_initial);
}

/// Until it has filled the path once, the window doubles with each round trip, as in TCP's slow start.
void FlightWindow::grow(const Sample& sample) noexcept {
    bytes_ = std::max(bytes_, has_filled_path_ ? sample.bytes_within(target()) : 2 * sample.flight);
}

/// The delay has to last, as in CoDel. The queue of a burst is gone after a round trip, and the late
/// acknowledgements that follow a stall or a lost packet arrive together.
bool FlightWindow::is_probe_due(const Sample& sample, Instant now) noexcept {
    const bool is_held_back = sample.took > target() && sample.flight >= bytes_ / 2;
    const bool is_late = sample.took > drain_time() && can_be_cause(sample);
    const Duration above_target = time_held(is_held_back, above_target_since_, now);
    const Duration above_margin = time_held(is_late, above_margin_since_, now);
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
    if (probe_->loaded.took > target() && can_be_cause(probe_->loaded)) {
        bytes_ = std::clamp(probe_->loaded.bytes_within(target()), bytes_min, bytes_);
        has_filled_path_ = true;
    }

    probe_.reset();
    above_target_since_.reset();
    above_margin_since_.reset();
}

} // namespace muster::transport
