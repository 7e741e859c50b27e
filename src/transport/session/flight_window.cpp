// SPDX-License-Identifier: Apache-2.0
#include "flight_window.hpp"

#include "base/invariants.hpp"
#include <algorithm>
#include <muster/ensure.hpp>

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
/// Where this session has filled the path, the queue may be that of other sessions, so only half of it
/// counts.
Duration FlightWindow::margin() const noexcept {
    if (bytes_ < large_window_bytes) return margin_min;
    const Duration delay = has_filled_path_ ? (round_trip_min_ + base_delay_) / 2 : base_delay_;
    return std::min(margin_min + delay, margin_max);
}

void FlightWindow::measured(std::size_t flight, Duration took, Instant now,
                            std::optional<Instant> peer_time) noexcept {
    const CheckOnReturn checked{[this] { check(); }};
    Sample sample{flight, took, now - peer_time.value_or(now)};
    round_trip_min_ = std::min(round_trip_min_, took);
    lower_base_delay(sample);

    if (probe_) return now - took < probe_->began_at ? drain(sample) : end_probe(sample);

    sample.took -= excused_delay(sample);
    if (sample.took <= target()) grow(sample);
    if (!is_probe_due(sample, now)) return;
    probe_ = Probe{.began_at = now, .bytes = bytes_};
    drain(sample);
}

/// The offset between the clocks cancels in the sum. Their drift can only lower it, until the next probe.
void FlightWindow::lower_base_delay(const Sample& sample) noexcept {
    forward_min_ = std::min(forward_min_, sample.took - sample.back);
    back_min_ = std::min(back_min_, sample.back);
    base_delay_ = std::clamp(forward_min_ + back_min_, round_trip_min_, base_delay_);
}

/// On a long path the peer's stream has a wider margin than a small window, whose Acks wait behind it. If
/// that window carries the stream's receipts, a probe stops the stream, and then blames the receipts for its
/// queue. The last limit bounds the error from clock drift.
Duration FlightWindow::excused_delay(const Sample& sample) const noexcept {
    if (bytes_ >= large_window_bytes) return {};
    return std::min({sample.back - back_min_, sample.took - base_delay_, 2 * round_trip_min_});
}

/// A few small messages in a large window build no queue, so their delay says nothing about the path's rate.
bool FlightWindow::can_be_cause(const Sample& sample) const noexcept {
    return sample.flight >= std::min(bytes_ / 4, bytes_initial);
}

/// Until it has filled the path once, the window doubles with each round trip, as in TCP's slow start.
/// The last step stays within the margin, unless the base delay is longer than that. Later steps are
/// small, because all sessions on a link grow into the room that the probe of one of them leaves.
void FlightWindow::grow(const Sample& sample) noexcept {
    const Duration step = (margin_min + round_trip_min_) / 4;
    const Duration time = has_filled_path_ ? std::min(target(), sample.took + step)
                                           : std::max(drain_time() - margin() / 8, 2 * base_delay_);
    bytes_ = std::max(bytes_, sample.bytes_within(time));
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
    const Duration time = round_trip_min_ - std::min(round_trip_min_, margin_min) / 2;
    probe_->loaded = loaded;
    probe_->bytes = std::clamp(loaded.bytes_within(time), bytes_min, probe_->bytes);
}

void FlightWindow::end_probe(const Sample& unloaded) noexcept {
    base_delay_ = unloaded.took;
    forward_min_ = Duration::max();
    back_min_ = probe_->loaded.back;
    lower_base_delay(unloaded);

    if (probe_->loaded.took > target() && can_be_cause(probe_->loaded)) {
        bytes_ = std::clamp(probe_->loaded.bytes_within(target()), bytes_min, bytes_);
        has_filled_path_ = true;
    }

    probe_.reset();
    above_target_since_.reset();
    above_margin_since_.reset();
}

void FlightWindow::check() const noexcept {
    MUSTER_ENSURE(bytes() >= bytes_min, "a window always lets a segment pass");
    MUSTER_ENSURE(bytes() <= bytes_, "a probe does not widen the window");
    MUSTER_ENSURE(round_trip_min_ <= base_delay_, "the base delay includes the shortest round trip");
    MUSTER_ENSURE(margin() <= margin_max, "the margin stays within its budget");
}

} // namespace muster::transport
