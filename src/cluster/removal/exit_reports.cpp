// SPDX-License-Identifier: Apache-2.0
#include "exit_reports.hpp"

#include "base/sorted_vector.hpp"
#include "cluster/sbr/early_verdict.hpp"
#include "cluster/sbr/poll_kind.hpp"
#include <utility>

namespace muster::removal {
namespace {

/// Whether a verdict of this data center could still down `node`, or count it as a witness.
bool is_local_voter(const MembershipState& state, const UniqueAddress& node) {
    const Member* const member = state.latest().find(node);
    return member != nullptr && member->is_voting() && state.is_own_dc(*member) &&
           !remove_unreachable.contains(member->status());
}

} // namespace

bool ExitReports::owns(const VoteRequest& request) noexcept {
    return request.phase == VotePhase::Poll && has_poll_kind(request.ballot, SbrPollKind::Exits);
}

void ExitReports::on_exit(const UniqueAddress& node) {
    if (sorted_contains(seen_, node)) return;
    sorted_insert(seen_, node);
    told_.reset();
}

void ExitReports::on_request(const MembershipState& state, const VoteRequest& request) {
    if (request.to != state.self || !is_local_voter(state, request.from)) return;
    for (const UniqueAddress& node : request.nodes)
        if (is_local_voter(state, node) && witnesses_[node].size() < EarlyVerdict::witnesses_min)
            sorted_insert(witnesses_[node], request.from);
}

std::vector<UniqueAddress> ExitReports::advance(const ClusterCore& core, Effects& out) {
    const MembershipState& state = *core.state();
    std::erase_if(seen_, [&](const UniqueAddress& node) {
        return !is_local_voter(state, node) || !core.has_exited(node);
    });
    std::erase_if(witnesses_, [&](const auto& item) { return !is_local_voter(state, item.first); });

    // A leader that has exited is replaced as soon as it is unreachable.
    const std::optional<UniqueAddress> leader = seen_.empty() ? std::nullopt : state.leader();
    if (leader && !sorted_contains(seen_, *leader) && std::exchange(told_, leader) != leader) {
        VoteRequest report{state.self, *leader, VotePhase::Poll, poll_ballot(SbrPollKind::Exits, 1), seen_};
        if (*leader == state.self)
            on_request(state, report);
        else
            out.emplace_back(effect::Send{*leader, std::move(report)});
    }

    std::vector<UniqueAddress> exited;
    for (const auto& [node, witnesses] : witnesses_)
        if (witnesses.size() == EarlyVerdict::witnesses_min) exited.push_back(node);
    return exited;
}

} // namespace muster::removal
