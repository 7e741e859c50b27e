// SPDX-License-Identifier: Apache-2.0
#include "second_opinion.hpp"

#include "base/sorted_vector.hpp"
#include "cluster/state/credibility.hpp"
#include "emit.hpp"
#include <algorithm>
#include <utility>

namespace muster {
namespace {

/// How many members test one that only joiners have accused for `waited`. Its monitors have the first
/// `period`. Few begin, because on overloaded machines such accusations are false, and each test adds load.
std::size_t testers_after(Duration waited, Duration period) noexcept {
    constexpr Duration::rep periods_max = 1000;
    const auto periods = std::min(waited / std::max(period, Duration{1}), periods_max);
    return static_cast<std::size_t>(2 * periods * periods);
}

} // namespace

void SecondOpinion::follow_records(Instant now) {
    const auto before = std::exchange(accused_since_, {});
    const Reachability& table = core_.gossip().reachability();
    for (const auto& [node, accusers] : table.observers_by_unreachable()) {
        if (accusers.size() != 1 || accusers.front() == core_.self() || node == core_.self()) continue;
        // An accuser that is accused itself already shares the blame, or is gone.
        if (!table.is_reachable(accusers.front())) continue;
        const Member* const member = core_.gossip().find(node);
        if (member == nullptr || !member->is_voting() || member->status() != MemberStatus::Up ||
            !core_.membership()->is_own_dc(*member))
            continue;

        const auto known = before.find(node);
        const Instant since = known == before.end() ? now : known->second;
        accused_since_.emplace(node, since);
    }
}

void SecondOpinion::follow_records_of_joiners(Instant now) {
    const MembershipState& state = *core_.membership();
    auto before = std::exchange(unconfirmed_since_, {});
    const Reachability records = state.dc_reach_excl_downed();
    const Reachability believed = credible_records(state, records);
    for (const UniqueAddress& node : records.all_unreachable())
        if (node != state.self && believed.is_reachable(node))
            unconfirmed_since_.emplace(node, before.try_emplace(node, now).first->second);
}

void SecondOpinion::look(Instant now, Effects& out) {
    disputed_.clear();
    if (core_.link_cost() == LinkCost::None) return;
    if (const Hash128 version = core_.gossip().version_id(); std::exchange(version_, version) != version) {
        follow_records(now);
        follow_records_of_joiners(now);
    }
    test_records_of_joiners(now, out);
    for (const auto& [node, since] : accused_since_) {
        if (now - since < core_.settings().failure_detector.alone_after) continue;

        disputed_.push_back(node);
        if (links_.is_linked(node) || heartbeats_.is_watched(node) || !takes_part(node)) continue;
        if (heartbeats_.watch(node, now)) count(out, "cluster.monitor.second_opinions");
    }
}

void SecondOpinion::test_records_of_joiners(Instant now, Effects& out) {
    const MembershipState& state = *core_.membership();
    const Reachability& table = state.latest().reachability();
    const auto is_asked_earlier = [&](const Member& member) {
        return member.unique_address() < state.self && member.is_voting() && state.is_own_dc(member) &&
               member.up_number() != Member::never_up;
    };
    for (const auto& [node, since] : unconfirmed_since_) {
        std::size_t testers = testers_after(now - since, core_.settings().failure_detector.alone_after);
        // These signs of life outlive its process, so the first members test it in any case.
        if (state.latest().seen_by(node) || table.accuses_anybody(node))
            testers = std::min(testers, members_max);
        const auto rank = std::ranges::count_if(state.latest().members(), is_asked_earlier);
        if (std::cmp_less(rank, testers) && !heartbeats_.is_watched(node) && heartbeats_.watch(node, now))
            count(out, "cluster.monitor.second_opinions");
    }
}

bool SecondOpinion::takes_part(const UniqueAddress& accused) const {
    // Finding the monitors takes O(members), and they cannot matter to a member that is far down the list.
    const std::size_t rank_max =
        members_max + 4 * core_.settings().failure_detector.monitored_by_nr_of_members;
    std::vector<UniqueAddress> before;
    for (const Member& member : core_.gossip().members()) {
        if (member.unique_address() == core_.self()) break;
        if (member.is_voting() && core_.membership()->is_own_dc(member))
            before.push_back(member.unique_address());
        if (before.size() == rank_max) return false;
    }
    const std::vector<UniqueAddress> monitors = heartbeats_.monitors(accused);
    std::erase_if(before, [&](const UniqueAddress& node) { return sorted_contains(monitors, node); });
    return before.size() < members_max;
}

} // namespace muster
