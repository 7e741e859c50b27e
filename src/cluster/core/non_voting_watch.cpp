// SPDX-License-Identifier: Apache-2.0
#include "non_voting_watch.hpp"

#include "cluster/state/voters.hpp"
#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

namespace muster {

void NonVotingWatch::set_patience(Duration patience) noexcept {
    // The record about a voter that has failed must arrive first, or its monitors would all stop.
    const ClusterSettings& settings = core_.settings();
    patience_ = std::max<Duration>(patience,
                                   settings.failure_detector.detection_max() + 3 * settings.gossip_interval);
}

std::vector<UniqueAddress> NonVotingWatch::overdue(Since& since, const std::vector<UniqueAddress>& nodes,
                                                   Instant now) const {
    const Instant running = now - health_.stalled();
    const Since before = std::exchange(since, {});
    std::vector<UniqueAddress> found;
    for (const UniqueAddress& node : nodes) {
        const auto known = before.find(node);
        const Instant first = known == before.end() ? running : known->second;
        since.emplace(node, first);
        if (running - first >= patience_) found.push_back(node);
    }
    return found;
}

std::vector<UniqueAddress> NonVotingWatch::missing_members() const {
    const MembershipState& state = *core_.membership();
    // While a voting member is unreachable, the accusers may be the ones that are cut off. With an electorate
    // that state can last, so the records of the reachable members count, and the leader needs a quorum.
    const std::vector<UniqueAddress> unreachable = state.convergence_blocking_unreachable();
    if (!unreachable.empty() && !has_electorate_) return {};
    std::set<std::string_view> with_voters;
    for (const Member& member : core_.gossip().members())
        if (member.is_voting()) with_voters.insert(member.data_center());
    const Reachability records = state.dc_reach_excl_downed().filter([&](const Reachability::Record& record) {
        return !std::ranges::binary_search(unreachable, record.observer);
    });
    std::vector<UniqueAddress> missing;
    for (const Member& member : core_.gossip().members()) {
        if (member.is_voting() || member.status() == MemberStatus::Down) continue;
        if (!records.is_reachable(member.unique_address()) || !with_voters.contains(member.data_center()))
            missing.push_back(member.unique_address());
    }
    return missing;
}

std::vector<Member> NonVotingWatch::lost_members(Instant now) {
    if (all_vote_in_ == core_.gossip().version_id()) return {};
    if (first_non_voting(core_.gossip()) == nullptr) {
        all_vote_in_ = core_.gossip().version_id();
        missing_.clear();
        return {};
    }
    std::vector<Member> lost;
    for (const UniqueAddress& node : overdue(missing_, missing_members(), now))
        lost.push_back(*core_.gossip().find(node));
    return lost;
}

std::optional<std::string> NonVotingWatch::cut_off(Instant now, const std::vector<UniqueAddress>& excused) {
    const MembershipState& state = *core_.membership();
    const Reachability records = state.dc_reach_excl_downed();
    bool has_voter = false;
    std::size_t monitored = 0;
    std::vector<UniqueAddress> silent;
    std::vector<UniqueAddress> unexplained;
    for (const Member& member : core_.gossip().members()) {
        if (!member.is_voting() || !state.is_own_dc(member) || member.status() == MemberStatus::Down)
            continue;
        has_voter = true;
        const UniqueAddress& node = member.unique_address();
        if (!heartbeats_.is_watched(node) || std::ranges::binary_search(excused, node)) continue;
        ++monitored;
        if (heartbeats_.is_available(member, now)) continue;
        silent.push_back(node);
        if (records.is_reachable(node) && member.status() != MemberStatus::Exiting)
            unexplained.push_back(node);
    }
    const std::vector<UniqueAddress> broken = overdue(unexplained_, unexplained, now);
    const std::vector<UniqueAddress> gone = overdue(silent_, silent, now);
    if (!has_voter) return "no voting member is left";
    const bool must_stop = !broken.empty() || (monitored != 0 && gone.size() == monitored);
    if (must_stop && silent.size() == monitored) return "no voting member responds";
    if (!broken.empty())
        return "the voting member " + broken.front().address().host_port() + " does not respond";
    return std::nullopt;
}

} // namespace muster
