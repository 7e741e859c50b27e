// SPDX-License-Identifier: Apache-2.0
#include "polling_decider.hpp"

#include "electorate.hpp"
#include <algorithm>
#include <utility>

namespace muster {
namespace {

/// Whether this node is accused, and some Up member is not. The others then follow another leader.
bool leads_only_in_own_view(const SbrModel& model) {
    return !model.reachability().is_reachable(model.self()) &&
           std::ranges::any_of(model.all_members(), [&](const Member& m) {
               return m.status() == MemberStatus::Up && model.reachability().is_reachable(m.unique_address());
           });
}

} // namespace

PollingDecider::PollingDecider(const DeciderSetup& setup) : LoneDecider(setup), members_(setup.self) {
    members_.roll_call().set_monitor_count(setup.monitor_count);
}

void PollingDecider::set_health(SbrHealth health, const Now& now) {
    if (members_.take_health(std::move(health), mutable_view(), now.monotonic)) note_stall(now.monotonic);
}

SbrAction PollingDecider::tick(const Now& now, Effects& out) {
    if (view().is_self_down() && !lease().is_waiting()) return sbr_action::None{};
    return LoneDecider::tick(now, out);
}

void PollingDecider::on_message(const VoteRequest& request, Effects& out) {
    members_.answer(request, view(), out);
}

void PollingDecider::on_message(const VoteReply& reply, const Now& now, Effects& out) {
    if (view().has_ended())
        out.emplace_back(effect::Count{sbr_code::votes_ignored});
    else
        members_.on_reply(reply, view().strategy(), mutable_view().model(), now.monotonic, out);
}

std::chrono::milliseconds PollingDecider::margin_extension(const Member& member, Instant now) const {
    if (!EarlyVerdict::applies_to(view().model(), member)) return {};
    return view().stable_time_left_of(member, now);
}

bool PollingDecider::has_evidence(Grounds grounds, Instant now, Effects& out) {
    if (!grounds.is_unstable && !(grounds.may_decide && is_poll_due(view(), now))) {
        members_.cancel_poll();
        return false;
    }
    const Duration for_all_lost = grounds.is_unstable ? Duration::zero() : Duration{view().detection_max()};
    return members_.poll(view().model(), !grounds.may_decide, for_all_lost, now, out);
}

bool PollingDecider::is_left_to_leader(const DowningVerdict& verdict, Instant now) const {
    const SbrModel& model = view().model();
    const Duration polled_for = members_.polled_for(now);
    // Every member runs the instability guard, but the leader gets the first chance to save this side.
    if (!is_deciding() && keeps_this_side(model, nodes_to_down(view().strategy(), model, verdict).nodes))
        return polled_for < view().detection_max();

    // Of two members of one side that ask for the lease, the loser would down that side.
    const bool is_rival_for_lease = needs_lease(verdict.decision) && !lease().is_held() && view().blames() &&
                                    leads_only_in_own_view(model);
    return is_rival_for_lease &&
           polled_for < std::min<Duration>(view().detection_max(), view().settings().stable_after / 4);
}

bool PollingDecider::has_heard_from(std::string_view owner) const {
    return view().blames() && std::ranges::any_of(view().model().all_members(), [&](const Member& m) {
               return lease_owner(m.address().host_port()) == owner && m.status() != MemberStatus::Down &&
                      members_.has_answered_poll(m.unique_address());
           });
}

} // namespace muster
