// SPDX-License-Identifier: Apache-2.0
#include "leader_links.hpp"

#include "gossip_targets.hpp"
#include <algorithm>

namespace muster {
namespace {

/// The first reachable Up members lead before all that follow them, so those need not be copied.
std::vector<UniqueAddress> first_leaders(const MembershipState& state, std::size_t count) {
    std::vector<Member> candidates;
    std::size_t fit = 0;
    for (const Member& member : state.members()) {
        candidates.push_back(member);
        const bool can_lead = member.status() == MemberStatus::Up && member.is_voting() &&
                              state.is_own_dc(member) &&
                              state.latest().reachability().is_reachable(member.unique_address());
        if (can_lead && ++fit == count) break;
    }
    return leaders_in_turn(state, std::move(candidates), count);
}

} // namespace

const std::vector<UniqueAddress>& LeaderLinks::first_two() const {
    // Only members and rows decide who leads, and they are what a version names.
    const Hash128 id = core_.gossip().version_id();
    if (of_version_ != id) {
        first_two_ = first_leaders(*core_.membership(), 2);
        of_version_ = id;
    }
    return first_two_;
}

bool LeaderLinks::keeps(const UniqueAddress& peer) const {
    if (core_.settings().gossip_open_link_probability == 0 || !core_.is_initialized()) return false;
    const Member* member = core_.gossip().find(peer);
    if (member == nullptr || !core_.membership()->is_own_dc(*member)) return false;
    return std::ranges::any_of(
        first_two(), [&](const UniqueAddress& first) { return first == peer || first == core_.self(); });
}

std::optional<UniqueAddress> LeaderLinks::missing() const {
    for (const UniqueAddress& first : first_two())
        if (!links_.is_linked(first) && is_valid_gossip_target(*core_.membership(), first)) return first;
    return std::nullopt;
}

} // namespace muster
