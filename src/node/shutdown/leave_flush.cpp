// SPDX-License-Identifier: Apache-2.0
#include "leave_flush.hpp"

#include "wire/recipient_gate.hpp"
#include <algorithm>
#include <string>
#include <utility>

namespace muster {
namespace {

constexpr std::chrono::milliseconds leave_flush_poll_interval{10};

} // namespace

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

void LeaveFlush::start(const Gossip& gossip, Wait wait) {
    wait_ = std::move(wait);
    if (!wait_.has_waiting_replies()) wait_.has_waiting_replies = nullptr;
    active_at_ = runtime_.monotonic_now();
    mark(gossip);
    refuse_bursts();
    poll();
}

void LeaveFlush::refuse_bursts() { transport_.excess_budget()->accepts_bursts = false; }

void LeaveFlush::poll() {
    // The mark follows the end of the reply lane until the last of those replies has entered it.
    if (wait_.has_waiting_replies && pending_marks_ == 0) {
        if (!wait_.has_waiting_replies()) wait_.has_waiting_replies = nullptr;
        mark(wire::Lane::Reply);
    }

    const Instant now = runtime_.monotonic_now();
    const Instant progress = std::max(report_->last_progress(), wait_.poll_mailboxes(now));
    active_at_ = std::max(active_at_, progress);
    const bool is_report_complete = pending_marks_ == 0 && !wait_.has_waiting_replies;
    if ((is_report_complete ? progress : active_at_) <= now - stall_max || !wait_.has_time())
        return std::exchange(wait_, {}).done();
    wait_.on_waiting();
    timer_.set(runtime_, now + leave_flush_poll_interval, weak_from_this(), &LeaveFlush::poll);
}

std::optional<Error> LeaveFlush::finish() {
    timer_.cancel(runtime_);
    wait_ = {};
    const std::optional<std::uint64_t> tells = report_->unconfirmed();
    if (!tells) return std::nullopt;
    const std::string number = std::to_string(*tells);
    runtime_.log().warning("node.leave.unconfirmed", {}, {{"tells", number}});
    return Error{Errc::timed_out, "leave",
                 number + (*tells == 1 ? " tell is" : " tells are") + " unconfirmed"};
}

std::optional<Error> LeaveFlush::report_unhandled(std::size_t tells) {
    if (tells == 0) return std::nullopt;
    const std::string number = std::to_string(tells);
    runtime_.log().warning("node.leave.unhandled", {}, {{"tells", number}});
    return Error{Errc::timed_out, "leave",
                 number + (tells == 1 ? " confirmed tell is" : " confirmed tells are") + " unhandled"};
}

} // namespace muster
