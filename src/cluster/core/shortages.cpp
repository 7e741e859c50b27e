// SPDX-License-Identifier: Apache-2.0
#include "shortages.hpp"

#include "base/sorted_vector.hpp"
#include "cluster/state/voters.hpp"
#include "emit.hpp"

namespace muster {
namespace {

bool takes_part_in_blame(const MembershipState& state, const UniqueAddress& node) {
    const Member* const member = state.latest().find(node);
    return member != nullptr && member->is_voting() && state.is_own_dc(*member) &&
           member->status() != MemberStatus::Down;
}

} // namespace

bool Shortages::is_test_due(const MembershipState& state, Instant now) const {
    return first_failure_ || now >= next_idle_test_ || !state.latest().reachability().is_all_reachable();
}

void Shortages::on_test(std::optional<Errc> lack, Instant now, Effects& out) {
    next_idle_test_ = now + idle_test_interval;
    if (!lack) {
        // A process at its limit has a free descriptor now and then.
        if (!first_failure_ || now - last_failure_ < ends_after) return;
        first_failure_.reset();
        if (std::exchange(has_shortage_, false)) log(out, LogLevel::Info, "cluster.shortage.ended");
        return;
    }

    last_failure_ = now;
    if (!first_failure_) first_failure_ = now;
    if (now - *first_failure_ < begins_after || std::exchange(has_shortage_, true)) return;
    count(out, "cluster.shortage.began");
    log(out, LogLevel::Error, "cluster.shortage.began", {},
        {{"error", make_error_code(*lack).message()},
         {"advice", "this node may be downed if a member cannot connect to it; raise the limit of open files "
                    "or of memory, or look for a leak"}});
}

std::vector<ShortageNotice> Shortages::tick(const MembershipState& state,
                                            std::span<const UniqueAddress> monitored, Instant now) {
    std::erase_if(reports_, [&](const auto& item) {
        return item.second.expires <= now || !takes_part_in_blame(state, item.first);
    });

    std::vector<ShortageNotice> notices;
    if (has_shortage_ && takes_part_in_blame(state, state.self))
        for (const UniqueAddress& node : monitored)
            if (takes_part_in_blame(state, node)) notices.push_back({node, {state.self}});
    if (has_shortage_ || reports_.empty()) return notices;

    const std::optional<UniqueAddress> leader = state.leader();
    if (!leader || !sorted_contains(first_hand(state.self, now), *leader)) return notices;
    for (const Member& member : state.members()) {
        const UniqueAddress& node = member.unique_address();
        if (is_joiner(member) && node != state.self && takes_part_in_blame(state, node))
            notices.push_back({node, {*leader}});
    }
    return notices;
}

void Shortages::on_notice(const MembershipState& state, const UniqueAddress& from,
                          std::span<const UniqueAddress> members, Instant now, Effects& out) {
    if (members.empty() || !takes_part_in_blame(state, from))
        return count(out, "cluster.shortage.notices.ignored");

    for (const UniqueAddress& node : members) {
        if (node == state.self || !takes_part_in_blame(state, node)) continue;
        const auto [report, is_new] = reports_.try_emplace(node);
        report->second.expires = now + ends_after;
        if (node == from) report->second.first_hand_expires = now + ends_after;
        if (is_new)
            log(out, LogLevel::Warning, "cluster.shortage.reported", node.to_string(),
                {{"advice", "that member lacks descriptors or memory for new connections; see its log"}});
    }
}

std::vector<UniqueAddress> Shortages::members(const UniqueAddress& self, Instant now) const {
    return select(&Report::expires, self, now);
}

std::vector<UniqueAddress> Shortages::first_hand(const UniqueAddress& self, Instant now) const {
    return select(&Report::first_hand_expires, self, now);
}

std::vector<UniqueAddress> Shortages::select(Instant Report::*expiry, const UniqueAddress& self,
                                             Instant now) const {
    std::vector<UniqueAddress> nodes;
    for (const auto& [node, report] : reports_)
        if (now < report.*expiry) nodes.push_back(node);
    if (has_shortage_) sorted_insert(nodes, self);
    return nodes;
}

std::optional<UniqueAddress> Shortages::leader_to_monitor(const MembershipState& state) const {
    if (reports_.empty()) return std::nullopt;
    const Member* const self = state.latest().find(state.self);
    if (self == nullptr || !is_joiner(*self)) return std::nullopt;
    const std::optional<UniqueAddress> leader = state.leader();
    return leader && reports_.contains(*leader) ? leader : std::nullopt;
}

} // namespace muster
