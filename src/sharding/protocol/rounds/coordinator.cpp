// SPDX-License-Identifier: Apache-2.0
#include "coordinator.hpp"

#include <algorithm>

namespace muster::sharding {
namespace {

constexpr std::chrono::milliseconds round_interval_min{5};

} // namespace

Coordinator::Coordinator(const GroupSettings& settings, Roster& roster, Takeover& takeover,
                         Placement& placement)
    : settings_(settings), roster_(roster), takeover_(takeover), placement_(placement) {}

void Coordinator::on(NodeId, const Reject& reject) {
    takeover_.note_epoch(reject.promised);
    if (round_ && reject.promised >= round_->epoch()) is_outdated_ = true;
}

void Coordinator::on(NodeId, const Leaving&) { is_outdated_ = true; }

void Coordinator::resign() noexcept {
    round_.reset();
    due_ = Instant::max();
}

std::optional<Epoch> Coordinator::tend(Instant now) {
    due_ = Instant::max();
    const bool is_last = !roster_.needs_rounds();
    if (is_current()) {
        if (round_->has_settled()) return round_->epoch();
        if (round_->is_ready_to_plan())
            round_->plan(placement_, !is_last && round_->lacks_shards() && takeover_.clear(), now);
        round_->tend(now);
        is_outdated_ = round_->has_failed();
        if (!is_outdated_) return std::nullopt;
    }
    if (now < next_round_at_) {
        due_ = next_round_at_;
        return std::nullopt;
    }
    next_round_at_ = now + round_interval_min;
    version_ = roster_.version();
    is_outdated_ = false;
    round_.emplace(settings_, roster_, takeover_.next_epoch(roster_.promised()), is_last);
    return std::nullopt;
}

Instant Coordinator::next_due() const noexcept {
    return is_current() ? std::min(due_, round_->next_due()) : due_;
}

} // namespace muster::sharding
