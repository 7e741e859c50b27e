// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What applications ask of the membership: who is there, who is the oldest, whose is a key.
#include <muster/cluster/state/membership.hpp>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

namespace muster {

/// The members with status Up and this role (empty: any), oldest first. Of the state's own data center, since
/// age means nothing between two.
std::vector<Member> up_by_age(const MembershipState& state, std::string_view role = {});

/// As up_by_age(), without the unreachable members. WeaklyUp members follow at the end.
/// The state's own node always counts as reachable.
std::vector<Member> available_by_age(const MembershipState& state, std::string_view role = {});

/// The oldest voting member with this role that has ever been Up, of the own data center. It may be leaving,
/// Down or unreachable: until it is removed it may still do the work of the oldest.
std::optional<Member> oldest_with_role(const MembershipState& state, std::string_view role = {});

/// The member at an address: its latest incarnation, if there are several.
std::optional<Member> member_at(const MembershipState& state, const Address& address);

/// Whose a key is, by rendezvous hashing (Thaler, Ravishankar: A Name-Based Mapping Scheme for Rendezvous):
/// everybody who asks about the same members gets the same answer, keys spread evenly, and a member that
/// comes or goes moves only the keys that become or were its own. Counts addresses, not incarnations: who is
/// restarted gets the same keys. Null: there are no members.
const Member* owner_of(std::string_view key, std::span<const Member> members);

/// The first `count` owners of a key, such as the holders of its copies. The first is that of owner_of(), and
/// each further one would be it without those before. So a member that goes changes only the lists that it
/// was in: the others keep their order, and one new owner follows at the end. Each address appears once, and
/// the list is shorter if `members` has fewer than `count` addresses. The order of `members` does not matter,
/// except that the first of several incarnations stands for their address.
std::vector<Member> owners_of(std::string_view key, std::size_t count, std::span<const Member> members);

} // namespace muster
