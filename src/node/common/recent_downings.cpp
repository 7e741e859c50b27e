// SPDX-License-Identifier: Apache-2.0
#include "recent_downings.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <locale>
#include <sstream>

namespace muster {
namespace {

/// A node misses the status Down if the removal arrives in the same gossip.
bool implies_downing(const MemberRemoved& removed, const MembershipState& before) {
    if (removed.previous == MemberStatus::Leaving || removed.previous == MemberStatus::Exiting ||
        removed.previous == MemberStatus::Down)
        return false;
    return !before.latest().reachability().is_reachable(removed.member.unique_address());
}

/// `node` was downed no later than this. A process that was frozen learns of it much later, but the tombstone
/// has the leader's time of the removal.
WallTime downed_by(const UniqueAddress& node, const MembershipState& state, WallTime now) {
    const std::span<const Tombstone> tombstones = state.latest().tombstones();
    const auto found = std::ranges::lower_bound(tombstones, node, {}, &Tombstone::node);
    return found != tombstones.end() && found->node == node ? std::min(now, found->removed_at) : now;
}

} // namespace

RecentDownings::RecentDownings(const FormerCluster* former) {
    if (former != nullptr) entries_ = former->downings;
}

void RecentDownings::on_published(const MembershipState& before, const effect::Publish& published,
                                  WallTime now, Logger& log) {
    const MembershipState& state = *published.state;
    if (state.members().empty()) return; // a node that stops withdraws all members

    for (const DownedMember& entry : list()) add(entry.node, downed_by(entry.node, state, entry.downed_at));
    for (const ClusterEvent& event : published.events) {
        const auto* const removed = std::get_if<MemberRemoved>(&event);
        const bool is_downed =
            std::holds_alternative<MemberDowned>(event) || (removed && implies_downing(*removed, before));
        // Clients come and go, and would push the hosts of entities out of the list.
        if (is_downed && member_of(event)->is_voting())
            add(member_of(event)->unique_address(),
                downed_by(member_of(event)->unique_address(), state, now));
        if (!std::holds_alternative<MemberUp>(event)) continue;

        const UniqueAddress& node = member_of(event)->unique_address();
        const std::optional<WallTime> downed_at = note_up(node, now);
        if (!downed_at) continue;
        // The logs that show a downing at the default level also show its end.
        const bool is_involved = node == state.self || state.leader() == state.self;
        log.write(is_involved ? LogLevel::Warning : LogLevel::Info, "node.rejoined", node.to_string(),
                  {{"downed_at", to_utc(*downed_at)}});
    }
}

void RecentDownings::add(const UniqueAddress& node, WallTime now) {
    insert({.node = node, .downed_at = now});
}

void RecentDownings::insert(DownedMember entry) {
    const std::scoped_lock lock{mutex_};
    if (const auto known = std::ranges::find(entries_, entry.node, &DownedMember::node);
        known != entries_.end()) {
        if (known->downed_at <= entry.downed_at) return;
        if (known->back_at) entry.back_at = known->back_at;
        entries_.erase(known);
    }
    const auto later = std::ranges::upper_bound(entries_, entry.downed_at, {}, &DownedMember::downed_at);
    entries_.insert(later, std::move(entry));
    if (entries_.size() > entries_max) entries_.erase(entries_.begin());
}

std::optional<WallTime> RecentDownings::note_up(const UniqueAddress& node, WallTime now) {
    const std::scoped_lock lock{mutex_};
    // The losing side of a split may have downed a member that the cluster has kept.
    std::erase_if(entries_, [&node](const DownedMember& entry) { return entry.node == node; });

    std::optional<WallTime> downed_at;
    for (DownedMember& entry : entries_) {
        if (entry.back_at || entry.node.address() != node.address()) continue;
        entry.back_at = now;
        downed_at = entry.downed_at;
    }
    return downed_at;
}

std::vector<DownedMember> RecentDownings::list() const {
    const std::scoped_lock lock{mutex_};
    return entries_;
}

std::string RecentDownings::encode() const {
    std::string lines;
    for (const DownedMember& entry : list())
        lines += fmt::format("{} {} {} {}\n", entry.downed_at.ms, entry.back_at.value_or(WallTime{}).ms,
                             entry.node.uid().value, entry.node.address().to_string());
    return lines;
}

void RecentDownings::merge(std::string_view encoded) {
    std::istringstream lines{std::string{encoded}};
    lines.imbue(std::locale::classic());
    WallTime downed_at;
    WallTime back_at;
    Uid uid;
    std::string name;
    for (std::size_t i = 0; i < entries_max && lines >> downed_at.ms >> back_at.ms >> uid.value >> name;
         ++i) {
        const result<Address> address = Address::parse(name);
        if (!address) return;
        insert({UniqueAddress{*address, uid}, downed_at,
                back_at.ms == 0 ? std::nullopt : std::optional{back_at}});
    }
}

} // namespace muster
