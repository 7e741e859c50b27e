// SPDX-License-Identifier: Apache-2.0
#include "leave_flush.hpp"

#include <algorithm>
#include <utility>

namespace muster {

void LeaveFlush::mark(const Gossip& gossip) {
    if (!std::exchange(has_marked_, true))
        for (const Tombstone& tombstone : gossip.tombstones()) departed_.insert(tombstone.node.address());
    for (const Member& member : gossip.members()) departed_.erase(member.address());
    report_->set_departed(departed_);
    observe(gossip);

    for (const wire::Lane lane : wire::all_lanes) mark(lane);
}

void LeaveFlush::observe(const Gossip& gossip) {
    for (const Member& member : gossip.members()) {
        if (member.status() == MemberStatus::Down ||
            !gossip.reachability().is_reachable(member.unique_address()))
            suspected_.insert(member.address());
        else
            suspected_.erase(member.address());
    }
    report_->set_suspected(suspected_);
}

void LeaveFlush::mark(wire::Lane lane) {
    transport_.mark_tells(report_, lane);
    ++pending_marks_;
    transport_.when_settled([weak = weak_from_this()] {
        if (const auto self = weak.lock()) --self->pending_marks_;
    });
}

void LeaveFlush::start(const Gossip& gossip, std::function<bool()> has_waiting_replies, Instant now) {
    if (has_waiting_replies()) has_waiting_replies_ = std::move(has_waiting_replies);
    active_at_ = now;
    mark(gossip);
}

Instant LeaveFlush::awaited_until(Instant /*now*/) {
    // The mark follows the end of the reply lane until the last of those replies has entered it.
    if (has_waiting_replies_ && pending_marks_ == 0) {
        if (!has_waiting_replies_()) has_waiting_replies_ = nullptr;
        mark(wire::Lane::Reply);
    }

    const Instant progress = report_->last_progress();
    active_at_ = std::max(active_at_, progress);
    const bool is_report_complete = pending_marks_ == 0 && !has_waiting_replies_;
    if (!is_report_complete) return active_at_ + stall_max;
    return progress == Instant::min() ? finished : progress + stall_max;
}

} // namespace muster
