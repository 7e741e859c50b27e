// SPDX-License-Identifier: Apache-2.0
#include "exit_grace.hpp"

#include <algorithm>

namespace muster {

void ExitGrace::on_published(std::span<const ClusterEvent> events, Instant now) {
    for (const ClusterEvent& event : events) {
        if (const auto* const lost = std::get_if<UnreachableMember>(&event))
            unreachable_since_.try_emplace(lost->member.unique_address(), without_stalls(now));
        else if (std::holds_alternative<ReachableMember>(event) ||
                 std::holds_alternative<MemberRemoved>(event))
            unreachable_since_.erase(member_of(event)->unique_address());
    }
}

bool ExitGrace::spares(const UniqueAddress& node) const {
    const Member* const member = core_.gossip().find(node);
    if (patience_ == Duration::zero() || member == nullptr || member->status() != MemberStatus::Exiting)
        return false;
    if (!core_.membership()->is_own_dc(*member)) return has_own_leader(*member);
    const auto since = unreachable_since_.find(node);
    return since != unreachable_since_.end() && ticked_at_ - since->second < patience_ && !has_stopped(node);
}

bool ExitGrace::has_stopped(const UniqueAddress& node) const {
    if (core_.gossip().reachability().status(node) == ReachabilityStatus::Terminated) return true;
    const PeerLink* const link = links_.find(node);
    if (link == nullptr) return false;
    return link->has_ended || link->replaced || (link->open == 0 && link->stopping);
}

/// Only the leader of its own data center learns when the member has handed over.
bool ExitGrace::has_own_leader(const Member& foreign) const {
    return std::ranges::any_of(core_.gossip().members(), [&](const Member& other) {
        return other.is_voting() && other.data_center() == foreign.data_center() &&
               !remove_unreachable.contains(other.status());
    });
}

} // namespace muster
