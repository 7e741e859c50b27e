// SPDX-License-Identifier: Apache-2.0
#include "second_opinion.hpp"

#include "base/sorted_vector.hpp"
#include "emit.hpp"
#include <utility>

namespace muster {

void SecondOpinion::follow_records(Instant now) {
    const Hash128 version = core_.gossip().version_id();
    if (std::exchange(version_, version) == version) return;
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

void SecondOpinion::look(Instant now, Effects& out) {
    disputed_.clear();
    if (core_.link_cost() == LinkCost::None) return;
    follow_records(now);
    for (const auto& [node, since] : accused_since_) {
        if (now - since < core_.settings().failure_detector.alone_after) continue;

        disputed_.push_back(node);
        if (links_.is_linked(node) || heartbeats_.is_watched(node) || !takes_part(node)) continue;
        if (heartbeats_.watch(node, now)) count(out, "cluster.monitor.second_opinions");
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
