// SPDX-License-Identifier: Apache-2.0
#include "mandate.hpp"

#include "base/sorted_vector.hpp"
#include "cluster/state/voters.hpp"
#include <algorithm>

namespace muster {
namespace {

bool is_proposed_as_elector(const LeaderMandate& mandate, const UniqueAddress& node) {
    if (!mandate.proposed || !mandate.electorate->is_in_force) return false;
    const ElectorateEntry* const entry = find_entry(mandate.proposed->entries, node);
    return entry != nullptr && entry->status == ElectorStatus::Voting;
}

/// `changed` has its new status.
bool allows_change(const LeaderMandate& mandate, const Member& changed, bool has_converged) {
    const UniqueAddress& node = changed.unique_address();
    if (!changed.is_voting()) return has_converged || mandate.has_quorum;
    switch (changed.status()) {
    case MemberStatus::Up:
        // A node starts its work with the members of the gossip that makes it Up, so that must be current.
        if (mandate.electorate->has(node, ElectorStatus::Voting)) return has_converged || mandate.has_quorum;
        // With convergence the promotion travels beside the vote, which saves the joiner a round trip.
        return has_converged && is_proposed_as_elector(mandate, node);
    case MemberStatus::Exiting:
        return mandate.lets_leavers_exit && mandate.electorate->has(node, ElectorStatus::Leaving);
    default: return has_converged;
    }
}

bool allows_removal(const LeaderMandate& mandate, const MembershipState& state, const Member& member,
                    bool has_converged) {
    if (!member.is_voting() || !state.is_own_dc(member)) return has_converged || mandate.has_quorum;
    const ElectorateEntry* const entry = mandate.electorate->find(member.unique_address());
    if (entry == nullptr || entry->status == ElectorStatus::Incompatible)
        return member.status() == MemberStatus::Exiting;
    return entry->status != ElectorStatus::Voting;
}

} // namespace

bool may_act_under(const LeaderMandate& mandate, const MembershipState& state,
                   std::span<const UniqueAddress> excused) {
    // A joiner may hold only the gossip of a removed member, in which all others are accused.
    const Member* const self = state.latest().find(state.self);
    const bool has_been_up = self != nullptr && self->up_number() != Member::never_up;
    const bool needs_convergence = !mandate.electorate->is_in_force || !(has_been_up || mandate.has_quorum);
    return needs_convergence ? state.convergence(excused) : have_reachable_converged(state, excused);
}

void restrict_to(const LeaderMandate& mandate, const MembershipState& state,
                 std::span<const UniqueAddress> excused, LeaderActions& actions) {
    // The bootstrap node is Up before there is an electorate.
    const bool is_bootstrap = state.latest().is_singleton() && mandate.electorate->id.version == 0;
    if (actions.empty() || mandate.is_unrestricted || is_bootstrap) return;

    std::vector<std::int32_t> numbers;
    for (const Member& changed : actions.changed)
        if (changed.status() == MemberStatus::Up) numbers.push_back(changed.up_number());

    const bool has_converged = state.convergence(excused);
    const std::vector<UniqueAddress> unreachable = state.convergence_blocking_unreachable(excused);
    std::erase_if(actions.changed, [&](const Member& changed) {
        return sorted_contains(unreachable, changed.unique_address()) ||
               !allows_change(mandate, changed, has_converged);
    });
    std::erase_if(actions.removed, [&](const UniqueAddress& node) {
        return !allows_removal(mandate, state, *state.latest().find(node), has_converged);
    });

    auto number = numbers.begin();
    for (Member& changed : actions.changed)
        if (changed.status() == MemberStatus::Up) changed = changed.copy_with_up_number(*number++);
}

} // namespace muster
