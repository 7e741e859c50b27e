// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Queries that tell voting members from non-voting ones (protocol.md §24).
#include <muster/cluster/state/membership.hpp>

namespace muster {

/// False for a node that is no member.
inline bool is_non_voting(const Gossip& gossip, const UniqueAddress& node) noexcept {
    const Member* const member = gossip.find(node);
    return member != nullptr && !member->is_voting();
}

/// Null if all members vote.
const Member* first_non_voting(const Gossip& gossip) noexcept;

/// Whether `theirs` has a change that `own` lacks, by a voting member that `own` has not removed.
bool has_change_by_voter(const Gossip& theirs, const Gossip& own) noexcept;

/// Whether `theirs` knows a decision about a voting member that `own` lacks: its up number, exit, Down or
/// removal. These change the quorums.
bool has_decision_about_voter(const Gossip& theirs, const Gossip& own);

inline bool is_joiner(const Member& member) noexcept {
    return member.status() == MemberStatus::Joining || member.status() == MemberStatus::WeaklyUp;
}

/// Whether only unreachable members keep `state` from converging, and its own node may lead the rest
/// (protocol.md §9.5). `excused` is as for MembershipState::convergence().
bool have_reachable_converged(const MembershipState& state, std::span<const UniqueAddress> excused);

} // namespace muster
