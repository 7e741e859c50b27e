// SPDX-License-Identifier: Apache-2.0
#include "own_side.hpp"

#include "cluster/state/voters.hpp"
#include <algorithm>

namespace muster {
namespace {

bool does_side_serve(const OwnSide& side, std::uint64_t answering) {
    const Gossip& gossip = side.state->latest();
    if (!side.electorate || !side.electorate->is_in_force) {
        const auto voters = std::ranges::count_if(gossip.members(), [&](const Member& member) {
            return member.is_voting() && side.state->is_own_dc(member) &&
                   member.up_number() != Member::never_up;
        });
        return 2 * answering > static_cast<std::uint64_t>(voters);
    }

    const std::vector<UniqueAddress> electors = side.electorate->nodes_with(ElectorStatus::Voting);
    return 2 * answering > electors.size() && std::ranges::all_of(electors, [&](const UniqueAddress& node) {
               const Member* const member = gossip.find(node);
               return member != nullptr && (member->status() == MemberStatus::Up || is_joiner(*member));
           });
}

SideReport::Receiver receiver_in(const Gossip& gossip, const UniqueAddress& node) {
    if (gossip.is_tombstoned(node)) return SideReport::Receiver::Removed;
    const Member* const member = gossip.find(node);
    return member != nullptr && member->status() != MemberStatus::Down ? SideReport::Receiver::Member
                                                                       : SideReport::Receiver::UnknownOrDown;
}

} // namespace

std::vector<const Member*> OwnSide::present_voters() const {
    const Reachability accusations = state->dc_reach_excl_downed();
    std::vector<const Member*> voters;
    for (const Member& member : state->latest().members()) {
        const UniqueAddress& node = member.unique_address();
        if (member.is_voting() && state->is_own_dc(member) && !remove_unreachable.contains(member.status()) &&
            (node == state->self || accusations.is_reachable(node)))
            voters.push_back(&member);
    }
    return voters;
}

SideReport OwnSide::at_best() const {
    SideReport report{.cluster = cluster,
                      .data_center = state->self_data_center,
                      .electorate = electorate ? electorate->id : ElectorateId{},
                      .unanimous_at_ms = unanimous_at_ms,
                      .counts_rival = counts_rival};
    const bool is_self_accused = !state->dc_reach_excl_downed().is_reachable(state->self);
    for (const Member* const voter : present_voters()) {
        if (voter->status() != MemberStatus::Up) continue;
        const bool is_self = voter->unique_address() == state->self;
        ++report.answering;
        report.is_up_voter = report.is_up_voter || is_self;
        // An accused node does not name itself, because the other members would not.
        if (!report.leader && !(is_self && is_self_accused)) report.leader = voter->unique_address();
    }
    report.serves = does_side_serve(*this, report.answering);
    return report;
}

SideReport OwnSide::report_for(const UniqueAddress& receiver, Instant now) const {
    SideReport report = at_best();
    report.receiver = receiver_in(state->latest(), receiver);

    const bool is_counted = confirmed && now < confirmed->expires && report.leader == state->self;
    const auto has_seen_gossip = [this](const Member* voter) {
        const UniqueAddress& node = voter->unique_address();
        return voter->status() == MemberStatus::Up && (node == state->self || state->latest().seen_by(node));
    };
    report.answering =
        is_counted ? std::min(report.answering, confirmed->answering)
                   : static_cast<std::uint64_t>(std::ranges::count_if(present_voters(), has_seen_gossip));
    report.serves = does_side_serve(*this, report.answering);
    report.is_confirmed = is_counted && report.serves && !counts_rival;
    return report;
}

} // namespace muster
