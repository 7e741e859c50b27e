// SPDX-License-Identifier: Apache-2.0
#include "operator_word.hpp"

#include "base/sorted_vector.hpp"
#include "cluster/sbr/poll_kind.hpp"
#include <algorithm>
#include <map>
#include <string>
#include <string_view>

namespace muster::removal {
namespace {

constexpr std::size_t word_receivers = 3;

/// Members that have been Up come first, as in the choice of the leader.
std::vector<UniqueAddress> first_in_line(const Gossip& gossip, std::string_view data_center,
                                         std::span<const UniqueAddress> downed) {
    std::vector<UniqueAddress> nodes;
    for (const bool has_been_up : {true, false})
        for (const Member& member : gossip.members()) {
            const UniqueAddress& node = member.unique_address();
            if (nodes.size() < word_receivers && (member.up_number() != Member::never_up) == has_been_up &&
                member.is_voting() && member.data_center() == data_center &&
                !remove_unreachable.contains(member.status()) && !sorted_contains(downed, node) &&
                gossip.reachability().is_reachable(node))
                nodes.push_back(node);
        }
    return nodes;
}

} // namespace

bool OperatorWord::owns(const VoteRequest& request) noexcept {
    return request.phase == VotePhase::Poll && (has_poll_kind(request.ballot, SbrPollKind::OperatorDowns) ||
                                                has_poll_kind(request.ballot, SbrPollKind::SiteRelease));
}

void OperatorWord::on_down_command(const MembershipState& state, const Address& node, Effects& out) {
    for (const Member& member : state.latest().find_all(node)) {
        if (!member.is_voting()) continue;
        sorted_insert(downed_, member.unique_address());
        sorted_insert(downed_here_, member.unique_address());
    }
    repeat(state, out);
}

void OperatorWord::on_release_command(const MembershipState& state, Effects& out) {
    is_site_released_ = repeats_release_ = true;
    repeat(state, out);
}

void OperatorWord::tick(const MembershipState& state, bool has_begun, Effects& out) {
    const auto is_removed = [&](const UniqueAddress& node) { return !state.latest().has_member(node); };
    std::erase_if(downed_, is_removed);
    std::erase_if(downed_here_, is_removed);
    repeats_release_ = repeats_release_ && !has_begun;
    repeat(state, out);
}

void OperatorWord::repeat(const MembershipState& state, Effects& out) const {
    const auto tell = [&](std::string_view data_center, SbrPollKind kind,
                          const std::vector<UniqueAddress>& nodes) {
        for (const UniqueAddress& to : first_in_line(state.latest(), data_center, downed_))
            if (to != state.self)
                out.emplace_back(effect::Send{
                    to, VoteRequest{state.self, to, VotePhase::Poll, poll_ballot(kind, 1), nodes}});
    };
    std::map<std::string, std::vector<UniqueAddress>> by_data_center;
    for (const UniqueAddress& node : downed_here_)
        if (const Member* const member = state.latest().find(node))
            by_data_center[std::string{member->data_center()}].push_back(node);
    for (const auto& [data_center, nodes] : by_data_center)
        tell(data_center, SbrPollKind::OperatorDowns, nodes);
    if (repeats_release_) tell(state.self_data_center, SbrPollKind::SiteRelease, {});
}

void OperatorWord::on_request(const MembershipState& state, const VoteRequest& request) {
    const Member* const sender = state.latest().find(request.from);
    if (request.to != state.self || sender == nullptr || !sender->is_voting()) return;
    if (has_poll_kind(request.ballot, SbrPollKind::SiteRelease)) {
        is_site_released_ = is_site_released_ || state.is_own_dc(*sender);
        return;
    }
    for (const UniqueAddress& node : request.nodes)
        if (state.latest().has_member(node)) sorted_insert(downed_, node);
}

} // namespace muster::removal
