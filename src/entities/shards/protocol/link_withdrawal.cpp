// SPDX-License-Identifier: Apache-2.0
#include "link_withdrawal.hpp"

#include "base/failover_role.hpp"
#include "cluster/state/credibility.hpp"
#include <algorithm>
#include <utility>

namespace muster::sharding {

void RecentFaults::on_state(const MembershipState& state, Instant now) {
    // The resolver remembers addresses, so it also holds the faults of an earlier process against this one.
    const auto is_predecessor = [&](const Tombstone& one) {
        return one.node.address() == state.self.address();
    };
    if (!std::exchange(has_state_, true) && std::ranges::any_of(state.latest().tombstones(), is_predecessor))
        own_fault_at_ = now;

    for (auto& [node, until] : counterparts_) until = std::min(until, now);
    std::erase_if(counterparts_, [now](const auto& one) { return one.second <= now - remembered; });
    for (const Reachability::Record& record : state.latest().reachability().records()) {
        if (record.status == ReachabilityStatus::Reachable) continue;
        if (record.observer == state.self) counterparts_[record.subject] = Instant::max();
        if (record.subject == state.self) counterparts_[record.observer] = Instant::max();
    }
}

bool RecentFaults::has_any_without(const UniqueAddress& peer, Instant now) const {
    const Instant forgotten = now - remembered;
    return own_fault_at_ > forgotten || std::ranges::any_of(counterparts_, [&](const auto& one) {
               return one.first != peer && one.second > forgotten;
           });
}

std::vector<UniqueAddress> accusers_across_links(const MembershipState& state, const RecentFaults& faults,
                                                 Instant now) {
    const Gossip& gossip = state.latest();
    const Member* const self = gossip.find(state.self);
    if (self == nullptr || !self->has_role(detail::failover_role) ||
        gossip.reachability().is_reachable(state.self))
        return {};

    auto observers_of = credible_records(state, state.dc_reach_excl_downed()).observers_by_unreachable();
    std::vector<UniqueAddress> accusers;
    bool has_older = false;
    for (const UniqueAddress& observer : observers_of[state.self]) {
        const Member* const member = gossip.find(observer);
        if (member == nullptr || !member->is_voting() || !state.is_own_dc(*member)) continue;
        // An observer that a third member accuses may be dead, or the cause of several broken links.
        const auto is_self = [&](const UniqueAddress& node) { return node == state.self; };
        if (!std::ranges::all_of(observers_of[observer], is_self)) continue;
        accusers.push_back(observer);
        has_older = has_older || member->is_older_than(*self);
    }
    if (!has_older && accusers.size() == 1 && !faults.has_any_without(accusers.front(), now)) return {};

    std::ranges::sort(accusers);
    return accusers;
}

void LinkWithdrawal::on_accusers(std::vector<UniqueAddress> accusers, Instant now) {
    if (!is_accused() && !is_withdrawn()) checked_at_ = now;
    if (accusers.empty() != accusers_.empty()) changed_at_ = now;
    accusers_ = std::move(accusers);
}

void LinkWithdrawal::check(bool has_taker, Instant stalled_at, Instant now) {
    if (now >= checked_at_ + check_interval + check_lateness_max) late_at_ = now;
    checked_at_ = now;

    if (is_withdrawn()) {
        if (is_accused()) peers_ = accusers_;
        if (!is_accused() && now >= changed_at_ + return_after) peers_.clear();
        return;
    }
    const Instant due =
        std::max(changed_at_ + withdraw_after, std::max(stalled_at, late_at_) + withdraw_after_stall);
    if (is_accused() && now >= due && has_taker) peers_ = accusers_;
}

Instant LinkWithdrawal::next_due() const noexcept {
    return is_accused() || is_withdrawn() ? checked_at_ + check_interval : Instant::max();
}

} // namespace muster::sharding
