// SPDX-License-Identifier: Apache-2.0
#include <muster/cluster/state/questions.hpp>

#include "credibility.hpp"
#include <algorithm>
#include <muster/hash.hpp>
#include <utility>

namespace muster {
namespace {

bool is_asked_for(const MembershipState& state, const Member& member, std::string_view role) {
    return state.is_own_dc(member) && (role.empty() || member.has_role(role));
}

} // namespace

std::vector<Member> up_by_age(const MembershipState& state, std::string_view role) {
    std::vector<Member> found;
    for (const Member& member : state.members())
        if (member.status() == MemberStatus::Up && is_asked_for(state, member, role)) found.push_back(member);
    sort_by_age(found);
    return found;
}

std::vector<Member> available_by_age(const MembershipState& state, std::string_view role) {
    const Reachability reachability = credible_records(state, state.dc_reach_excl_downed());
    std::vector<Member> found;
    for (const Member& member : state.members()) {
        if (member.status() != MemberStatus::Up && member.status() != MemberStatus::WeaklyUp) continue;
        const UniqueAddress& node = member.unique_address();
        if (is_asked_for(state, member, role) && (node == state.self || reachability.is_reachable(node)))
            found.push_back(member);
    }
    sort_by_age(found);
    return found;
}

std::optional<Member> oldest_with_role(const MembershipState& state, std::string_view role) {
    const Member* first = nullptr;
    for (const Member& member : state.members()) {
        if (member.up_number() == Member::never_up || !member.is_voting() ||
            !is_asked_for(state, member, role))
            continue;
        if (!first || member.is_older_than(*first)) first = &member;
    }
    return first ? std::optional{*first} : std::nullopt;
}

std::optional<Member> member_at(const MembershipState& state, const Address& address) {
    const auto members = state.members();
    const auto address_of = [](const Member& member) -> const Address& { return member.address(); };
    std::optional<Member> latest;
    for (auto at = std::ranges::lower_bound(members, address, {}, address_of);
         at != members.end() && at->address() == address; ++at) {
        // A successor joins while its predecessor is on its way out.
        const auto is_on_its_way_out = [](const Member& m) {
            return m.status() == MemberStatus::Down || m.status() == MemberStatus::Exiting;
        };
        if (!latest || is_on_its_way_out(*latest)) latest = *at;
    }
    return latest;
}

const Member* owner_of(std::string_view key, std::span<const Member> members) {
    const Member* owner = nullptr;
    Hash128 highest;
    for (const Member& member : members) {
        const Address& address = member.address();
        const Hash128 weight = Hasher{"muster.owner"}
                                   .add(key)
                                   .add(std::string_view{address.host ? *address.host : ""})
                                   .add(std::uint64_t{address.port.value_or(0)})
                                   .finish();
        if (!owner || weight > highest) {
            owner = &member;
            highest = weight;
        }
    }
    return owner;
}

} // namespace muster
