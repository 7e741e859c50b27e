// SPDX-License-Identifier: Apache-2.0
#include "relay_pace.hpp"

#include <algorithm>
#include <utility>

namespace muster {
namespace {

/// A version costs a member about a third of this in CPU time. So batches of records use a third of one core
/// in the whole cluster, whatever its size.
constexpr Duration batch_window_per_member = std::chrono::milliseconds{1};
/// Members that have failed but are not yet accused never acknowledge. A small cluster hardly waits for them.
constexpr Duration hold_per_member = std::chrono::milliseconds{4};

constexpr std::size_t three_quarters_of(std::size_t n) noexcept { return n * 3 / 4; }

} // namespace

Duration RelayPace::batch_window(std::size_t members) const noexcept {
    return std::min(batch_window_per_member * static_cast<Duration::rep>(members), gossip_interval_);
}

Duration RelayPace::hold_max(std::size_t members) const noexcept {
    return std::min(hold_per_member * static_cast<Duration::rep>(members), gossip_interval_);
}

void RelayPace::begin(const Relay& relay, std::vector<UniqueAddress> recipients, Instant now) {
    version_before_ = std::exchange(last_, relay).version;
    waiting_ = std::move(recipients);
    acks_missing_ = three_quarters_of(waiting_.size());
    began_ = next_slice_ = now;
    flight_end_ = acks_missing_ == 0 ? now : hold_end();
}

std::vector<UniqueAddress> RelayPace::take_slice(Instant now) {
    if (now < next_slice_) return {};
    if (!last_.is_sliced || waiting_.size() <= slice_size) return std::exchange(waiting_, {});
    const auto end = waiting_.begin() + slice_size;
    std::vector<UniqueAddress> slice(waiting_.begin(), end);
    waiting_.erase(waiting_.begin(), end);
    slice_acks_missing_ = three_quarters_of(slice_size);
    // Without acks, the slices are spread evenly over the hold.
    next_slice_ = now + hold_max(last_.members) / static_cast<Duration::rep>(1 + last_.members / slice_size);
    return slice;
}

void RelayPace::on_ack(const Hash128& version, Instant now) noexcept {
    if (version == version_before_) return;
    if (acks_missing_ == 1) flight_end_ = std::min(flight_end_, now);
    if (acks_missing_ != 0) --acks_missing_;
    if (slice_acks_missing_ == 1) next_slice_ = std::min(next_slice_, now);
    if (slice_acks_missing_ != 0) --slice_acks_missing_;
}

Instant RelayPace::next(ChangeKind kind) const noexcept {
    if (kind == ChangeKind::Members || last_.kind == ChangeKind::Members) return flight_end_;
    // Members that were slow to acknowledge get as long again for their heartbeats.
    const Duration flight = flight_end_ - began_;
    return began_ + std::clamp(2 * flight, batch_window(last_.members), hold_max(last_.members));
}

} // namespace muster
