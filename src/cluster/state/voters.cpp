// SPDX-License-Identifier: Apache-2.0
#include "voters.hpp"

#include <algorithm>

namespace muster {
namespace {

/// An accused member may take itself for the leader beside the one that the others follow. If all are
/// accused, the first of them acts.
bool is_undisputed_leader(const MembershipState& state) {
    const Reachability accusations = state.dc_reach_excl_downed();
    if (accusations.is_reachable(state.self)) return true;

    const Member* first = nullptr;
    for (const Member& member : state.latest().members()) {
        if (!member.is_voting() || !state.is_own_dc(member) || !leader_status.contains(member.status()))
            continue;
        if (accusations.is_reachable(member.unique_address())) return false;
        if (first == nullptr) first = &member;
    }
    return first != nullptr && first->unique_address() == state.self;
}

} // namespace

const Member* first_non_voting(const Gossip& gossip) noexcept {
    const auto members = gossip.members();
    const auto found = std::ranges::find(members, false, &Member::is_voting);
    return found == members.end() ? nullptr : &*found;
}

bool has_change_by_voter(const Gossip& theirs, const Gossip& own) noexcept {
    return std::ranges::any_of(theirs.members(), [&](const Member& member) {
        const UniqueAddress& node = member.unique_address();
        return member.is_voting() && theirs.version().get(node.key()) > own.version().get(node.key()) &&
               !own.is_tombstoned(node);
    });
}

bool has_decision_about_voter(const Gossip& theirs, const Gossip& own) {
    const auto is_ahead = [&](const Member& member) {
        if (!member.is_voting()) return false;
        const Member* const known = own.find(member.unique_address());
        if (known == nullptr)
            return !own.is_tombstoned(member.unique_address()) &&
                   (member.up_number() != Member::never_up || member.status() == MemberStatus::Exiting);
        return member.up_number() < known->up_number() ||
               (remove_unreachable.contains(member.status()) &&
                highest_priority(*known, member).status() != known->status());
    };
    const auto is_removed = [&](const Member& member) {
        return member.is_voting() && theirs.is_tombstoned(member.unique_address());
    };
    return std::ranges::any_of(theirs.members(), is_ahead) || std::ranges::any_of(own.members(), is_removed);
}

bool have_reachable_converged(const MembershipState& state, std::span<const UniqueAddress> excused) {
    if (state.convergence(excused)) return true;
    const std::vector<UniqueAddress> unreachable = state.convergence_blocking_unreachable(excused);
    return !unreachable.empty() && std::ranges::includes(unreachable, state.convergence_unseen(excused)) &&
           is_undisputed_leader(state);
}

} // namespace muster
