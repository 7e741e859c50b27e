// SPDX-License-Identifier: Apache-2.0
#include "second_opinion.hpp"

#include "base/sorted_vector.hpp"
#include "emit.hpp"
#include <utility>

namespace muster {

void SecondOpinion::look(Instant now, Effects& out) {
    const auto before = std::exchange(accused_since_, {});
    disputed_.clear();
    if (core_.link_cost() == LinkCost::None) return;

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
        if (now - since < core_.settings().failure_detector.alone_after) continue;

        disputed_.push_back(node);
        if (links_.is_linked(node) || heartbeats_.is_watched(node) || !takes_part(node)) continue;
        if (heartbeats_.watch(node, now)) count(out, "cluster.monitor.second_opinions");
    }
}

bool SecondOpinion::takes_part(const UniqueAddress& accused) const {
    const std::vector<UniqueAddress> monitors = heartbeats_.monitors(accused);
    std::size_t rank = 0;
    for (const Member& member : core_.gossip().members()) {
        if (member.unique_address() == core_.self()) break;
        if (member.is_voting() && core_.membership()->is_own_dc(member) &&
            !sorted_contains(monitors, member.unique_address()))
            ++rank;
    }
    return rank < members_max;
}

} // namespace muster
