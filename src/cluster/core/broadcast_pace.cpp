// SPDX-License-Identifier: Apache-2.0
#include "broadcast_pace.hpp"

#include <algorithm>
#include <utility>

namespace muster {
namespace {

/// A version costs a member about a third of this in CPU time. So batches of records use a third of one core
/// in the whole cluster, whatever its size.
constexpr Duration batch_window_per_member = std::chrono::milliseconds{1};
/// Members that have failed but are not yet accused never acknowledge. A small cluster hardly waits for them.
constexpr Duration hold_per_member = std::chrono::milliseconds{4};
/// A broadcast to more members takes longer than a gossip interval when CPU is short. A limit that did not
/// grow would then start the next one, and so keep the CPU full.
constexpr Duration::rep members_per_interval = 250;

constexpr std::size_t three_quarters_of(std::size_t n) noexcept { return n * 3 / 4; }

} // namespace

Duration BroadcastPace::batch_window(std::size_t members) const noexcept {
    return std::min(batch_window_per_member * static_cast<Duration::rep>(members), gossip_interval_);
}

Duration BroadcastPace::hold_max(std::size_t members) const noexcept {
    const auto count = static_cast<Duration::rep>(members);
    return std::min(hold_per_member * count,
                    std::max(gossip_interval_, gossip_interval_ * count / members_per_interval));
}

void BroadcastPace::begin(const Broadcast& broadcast, std::vector<UniqueAddress> recipients, Instant now) {
    version_before_ = std::exchange(last_, broadcast).version;
    waiting_ = std::move(recipients);
    acks_missing_ = three_quarters_of(waiting_.size());
    began_ = next_batch_ = now;
    flight_end_ = acks_missing_ == 0 ? now : hold_end();
}

std::vector<UniqueAddress> BroadcastPace::take_batch(Instant now) {
    if (now < next_batch_) return {};
    if (!last_.is_batched || waiting_.size() <= batch_size) return std::exchange(waiting_, {});
    const auto end = waiting_.begin() + batch_size;
    std::vector<UniqueAddress> batch(waiting_.begin(), end);
    waiting_.erase(waiting_.begin(), end);
    batch_acks_missing_ = three_quarters_of(batch_size);
    // Without acks, the batches are spread evenly over the hold.
    next_batch_ = now + hold_max(last_.members) / static_cast<Duration::rep>(1 + last_.members / batch_size);
    return batch;
}

void BroadcastPace::on_ack(const Hash128& version, Instant now) noexcept {
    if (version == version_before_) return;
    if (acks_missing_ == 1) flight_end_ = std::min(flight_end_, now);
    if (acks_missing_ != 0) --acks_missing_;
    if (batch_acks_missing_ == 1) next_batch_ = std::min(next_batch_, now);
    if (batch_acks_missing_ != 0) --batch_acks_missing_;
}

Instant BroadcastPace::next(ChangeKind kind) const noexcept {
    if (kind == ChangeKind::Members || last_.kind == ChangeKind::Members) return flight_end_;
    // Members that were slow to acknowledge get as long again for their heartbeats.
    const Duration flight = flight_end_ - began_;
    return began_ + std::clamp(2 * flight, batch_window(last_.members), hold_max(last_.members));
}

} // namespace muster
