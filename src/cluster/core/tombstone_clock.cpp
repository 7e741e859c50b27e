// SPDX-License-Identifier: Apache-2.0
#include "tombstone_clock.hpp"

#include "cluster/failure/cross_dc_heartbeats.hpp"
#include <algorithm>
#include <utility>

namespace muster {
namespace {

bool lives(const Member& m) noexcept {
    return m.status() != MemberStatus::Down && m.status() != MemberStatus::Exiting;
}

/// From 0 to `limit`. Removal times are not validated, so their signed difference could overflow.
Duration wall_time_between(WallTime from, WallTime to, Duration limit) {
    if (to <= from) return {};
    const std::uint64_t ms = static_cast<std::uint64_t>(to.ms) - static_cast<std::uint64_t>(from.ms);
    if (std::cmp_greater(ms, limit / std::chrono::milliseconds{1})) return limit;
    return std::chrono::milliseconds{static_cast<std::int64_t>(ms)};
}

} // namespace

void DataCenterWatch::observe(const Gossip& gossip) {
    struct Seen {
        bool lives = false;
        bool reachable = false; ///< somebody who is monitored
        bool downed = false;
        bool stays = false; ///< somebody is not on the way out
    };
    std::map<std::string, Seen, std::less<>> seen;
    std::vector<Member> others;
    const auto members = gossip.members();
    const bool all_own = !gossip.is_multi_dc() && !members.empty() &&
                         members.front().data_center() == settings_.self_data_center;
    for (const Member& m : all_own ? std::span<const Member>{} : members) {
        if (m.data_center() == settings_.self_data_center) continue;
        others.push_back(m);
        Seen& dc = seen[std::string(m.data_center())];
        dc.lives = dc.lives || lives(m);
        dc.downed = dc.downed || m.status() == MemberStatus::Down;
        dc.stays = dc.stays || (lives(m) && m.status() != MemberStatus::Leaving);
    }
    // Nobody would say of the other members that they are unreachable.
    for (const auto& [name, monitored] : monitored_across(others, settings_.cross_dc_connections))
        seen.find(name)->second.reachable = std::ranges::any_of(monitored, [&](const Member& m) {
            return lives(m) && gossip.reachability().is_reachable(m.unique_address());
        });
    for (const auto& [name, last] : present_)
        if (last.is_lost && !seen.contains(name)) lost_.insert(name);
    unreachable_.clear();
    std::map<std::string, Last, std::less<>> present;
    for (const auto& [name, now] : seen) {
        const auto before = present_.find(name);
        const bool was_downed = before != present_.end() && before->second.downed;
        Last& last = present[name];
        last.downed = now.downed || (!now.lives && was_downed);
        // A member that vanishes without leaving was removed elsewhere, and this node never saw why.
        last.is_lost = last.downed || now.stays;
        if (now.lives ? !now.reachable : last.downed) unreachable_.insert(name);
        if (now.reachable) lost_.erase(name); // somebody there can be reached again
    }
    present_ = std::move(present);
}

bool DataCenterWatch::forget(std::string_view name) {
    const auto found = lost_.find(name);
    if (found == lost_.end()) return false;
    lost_.erase(found);
    return true;
}

void TombstoneClock::step(Instant now, bool is_counting) {
    if (last_ && was_counting_ && is_counting && now > *last_) counted_ += std::min(now - *last_, step_max_);
    last_ = now;
    was_counting_ = is_counting;
}

void TombstoneClock::follow(const Gossip& gossip) {
    std::vector<Entry> next;
    next.reserve(std::max(entries_.size(), gossip.tombstones().size()));
    auto known = entries_.begin();
    earliest_since_ = counted_;
    const auto keep_gone = [&](Entry entry) {
        if (entry.gone_at == present) entry.gone_at = counted_;
        if (counted_ - entry.gone_at < echo) next.push_back(std::move(entry));
    };
    for (const Tombstone& t : gossip.tombstones()) {
        while (known != entries_.end() && known->node < t.node) keep_gone(std::move(*known++));
        if (known != entries_.end() && known->node == t.node) {
            next.push_back(std::move(*known++));
            // follow() runs only when the tombstones change, so this entry may have outlived its echo.
            if (next.back().gone_at != present && counted_ - next.back().gone_at >= echo)
                next.back().since = counted_;
            next.back().gone_at = present;
        } else {
            next.push_back({t.node, counted_});
        }
        earliest_since_ = std::min(earliest_since_, next.back().since);
    }
    while (known != entries_.end()) keep_gone(std::move(*known++));
    entries_ = std::move(next);
}

void TombstoneClock::inherit(const Gossip& gossip, WallTime now, Duration age_max) {
    entries_.clear();
    const auto tombstones = gossip.tombstones();
    if (tombstones.empty()) return;

    // Both this node's clock and that of the latest removal must say that the time has passed.
    const WallTime latest = std::ranges::max_element(tombstones, {}, &Tombstone::removed_at)->removed_at;
    const WallTime until = std::min(now, latest);
    for (const Tombstone& t : tombstones)
        entries_.push_back({t.node, counted_ - wall_time_between(t.removed_at, until, age_max)});
    earliest_since_ = std::ranges::min_element(entries_, {}, &Entry::since)->since;
}

std::vector<UniqueAddress> TombstoneClock::older_than(Duration age) const {
    if (counted_ - earliest_since_ < age) return {};
    std::vector<UniqueAddress> nodes;
    for (const Entry& entry : entries_)
        if (entry.gone_at == present && counted_ - entry.since >= age) nodes.push_back(entry.node);
    return nodes;
}

bool TombstoneClock::is_of(const Gossip& gossip) const noexcept {
    auto entry = entries_.begin();
    const auto skip_gone = [&] {
        while (entry != entries_.end() && entry->gone_at != present) ++entry;
    };
    for (const Tombstone& t : gossip.tombstones()) {
        skip_gone();
        if (entry == entries_.end() || entry->node != t.node) return false;
        ++entry;
    }
    skip_gone();
    return entry == entries_.end();
}

} // namespace muster
