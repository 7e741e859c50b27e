// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Saves the look-up of each observer in a large reachability table.
///
/// Several views of the table leave out the records of Down members or of joiners, and mostly there are none.
/// After the loss of a rack, one pass over the members shows that much faster than hundreds of searches.
#include <algorithm>
#include <muster/cluster/state/member.hpp>
#include <muster/cluster/state/reachability.hpp>
#include <span>

namespace muster {

/// False only if no member that `matches` has a record. The observers of `table` are among `members`.
template <class Predicate>
bool may_have_observer(const Reachability& table, std::span<const Member> members, Predicate matches) {
    constexpr std::size_t members_per_search = 32; // a pass over so many costs about one look-up
    if (table.records().size() * members_per_search < members.size()) return !table.records().empty();
    return std::ranges::any_of(members, [&](const Member& member) {
        return matches(member) && !table.records_of(member.unique_address()).empty();
    });
}

} // namespace muster
