// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Which reachability records a node believes (protocol.md §4.6).
///
/// A joiner behind a firewall accuses members that all others reach. So a member that has been Up does not
/// believe a joiner's record about another such member. The leader, convergence and the resolver's blame
/// still read every record, because the joiner must not become Up over a broken link.
#include <muster/cluster/state/events.hpp>
#include <muster/cluster/state/membership.hpp>
#include <vector>

namespace muster {

/// `members` is a Gossip or an SbrModel. A joiner that is Down or leaves is no more credible than before.
template <class Members>
bool is_credible(const Reachability::Record& record, const Members& members, const UniqueAddress& self) {
    const auto has_been_up = [&](const UniqueAddress& node) {
        const Member* const member = members.find(node);
        return member != nullptr && member->up_number() != Member::never_up;
    };
    return record.status != ReachabilityStatus::Unreachable || has_been_up(record.observer) ||
           !has_been_up(record.subject) || !has_been_up(self);
}

/// A quick test. If it is false, all records of `table` are credible.
bool may_have_joiners_record(const Reachability& table, std::span<const Member> members);

/// `view` is the table of `state`, or one of its views.
Reachability credible_records(const MembershipState& state, const Reachability& view);

/// Whether `self` believes a negative record about `node`.
bool is_credibly_accused(const Gossip& gossip, const UniqueAddress& self, const UniqueAddress& node);
inline bool is_credibly_accused(const MembershipState& state, const UniqueAddress& node) {
    return is_credibly_accused(state.latest(), state.self, node);
}
/// The same, but only the observers of MembershipState::is_reachable_excluding_downed_observers() count.
bool is_credibly_accused_excluding_downed(const MembershipState& state, const UniqueAddress& node);

/// Takes the result of diff_events(), and makes its UnreachableMember and ReachableMember events follow the
/// credible records. `before` may be null. It is defined beside diff_events().
std::vector<ClusterEvent> credible_events(const MembershipState* before, const MembershipState& after,
                                          std::vector<ClusterEvent> events);

} // namespace muster
