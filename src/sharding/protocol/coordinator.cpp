// SPDX-License-Identifier: Apache-2.0
#include "coordinator.hpp"

#include <algorithm>
#include <utility>

namespace muster::sharding {
namespace {

constexpr std::chrono::milliseconds round_interval_min{5};
/// A lease epoch is the upper part of a group's epoch. So tokens rise even if all participants have crashed.
constexpr unsigned round_bits = 20;

} // namespace

Coordinator::Coordinator(const GroupSettings& settings, Roster& roster, Port& port)
    : settings_(settings), roster_(roster), port_(port),
      placement_(settings.placed_as.value_or(settings.name), settings.count) {}

void Coordinator::on(NodeId, const Reject& reject) {
    highest_ = std::max(highest_, reject.promised);
    if (round_ && reject.promised >= round_->epoch()) is_outdated_ = true;
}

void Coordinator::on(NodeId, const Leaving&) { is_outdated_ = true; }

void Coordinator::on_takeover(Epoch lease_epoch) {
    awaits_takeover_ = false;
    is_cleared_ = !std::exchange(is_takeover_stale_, false);
    is_outdated_ = true;
    // Another group's floor may have raised the lease's epoch beyond what fits.
    highest_ = std::max(highest_, std::min(lease_epoch, Epoch{3} << (61 - round_bits)) << round_bits);
}

bool Coordinator::can_create() {
    if (!round_->lacks_shards()) return false;
    if (!is_cleared_ && !awaits_takeover_) {
        awaits_takeover_ = true;
        port_.take_over(highest_ >> round_bits);
    }
    return is_cleared_;
}

void Coordinator::tend(Instant now) {
    due_ = Instant::max();
    if (!roster_.is_ready() || roster_.oldest_host() != roster_.self()) return resign();
    if (is_current()) {
        if (round_->is_ready_to_plan()) round_->plan(placement_, can_create(), now);
        round_->tend(now);
        is_outdated_ = round_->has_failed();
        if (!is_outdated_) return;
    }
    due_ = next_round_at_;
    if (now < next_round_at_) return;
    due_ = Instant::max();
    next_round_at_ = now + round_interval_min;
    highest_ = std::max(highest_, roster_.promised()) + 1;
    version_ = roster_.version();
    is_outdated_ = false;
    round_.emplace(settings_, roster_, highest_);
}

Instant Coordinator::next_due() const noexcept {
    return is_current() ? std::min(due_, round_->next_due()) : due_;
}

} // namespace muster::sharding
