// SPDX-License-Identifier: Apache-2.0
#include "credibility.hpp"

#include "observers.hpp"
#include <algorithm>

namespace muster {

bool may_have_joiners_record(const Reachability& table, std::span<const Member> members) {
    return may_have_observer(table, members,
                             [](const Member& member) { return member.up_number() == Member::never_up; });
}

Reachability credible_records(const MembershipState& state, const Reachability& view) {
    if (view.is_all_reachable() || !may_have_joiners_record(view, state.members())) return view;
    return view.filter(
        [&](const Reachability::Record& record) { return is_credible(record, state.latest(), state.self); });
}

bool is_credibly_accused(const Gossip& gossip, const UniqueAddress& self, const UniqueAddress& node) {
    const Reachability& table = gossip.reachability();
    // The first query is quick, and settles it for most members.
    return !table.is_reachable(node) &&
           std::ranges::any_of(table.records(), [&](const Reachability::Record& record) {
               return record.subject == node && record.status != ReachabilityStatus::Reachable &&
                      is_credible(record, gossip, self);
           });
}

bool is_credibly_accused_excluding_downed(const MembershipState& state, const UniqueAddress& node) {
    if (!is_credibly_accused(state, node)) return false;
    const Member* const member = state.latest().find(node);
    const bool is_local = member != nullptr && state.is_own_dc(*member);
    return !credible_records(state, is_local ? state.dc_reach_excl_downed() : state.reach_excl_downed())
                .is_reachable(node);
}

} // namespace muster
