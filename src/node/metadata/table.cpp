// SPDX-License-Identifier: Apache-2.0
#include "table.hpp"

#include "base/split_mix64.hpp"
#include "pairs.hpp"
#include <algorithm>
#include <muster/ensure.hpp>
#include <utility>

namespace muster::metadata {
namespace {

/// The table's hash is the sum of these, so an update changes it in constant time.
std::uint64_t stamp_hash(OwnerId owner, Version version) noexcept {
    if (version == 0) return 0;
    return SplitMix64::mix(static_cast<std::uint64_t>(owner) ^ SplitMix64::mix(version));
}

} // namespace

void Table::Entry::forget_oldest() {
    history_bytes -= history.front().pairs.size();
    history.pop_front();
}

void Table::set_members(std::span<const UniqueAddress> members) {
    auto before = std::exchange(entries_, {});
    for (const UniqueAddress& node : members) {
        const auto known = before.find(id_of(node));
        if (known != before.end() && known->second.node == node)
            entries_.insert(before.extract(known));
        else
            entries_.try_emplace(id_of(node), Entry{.node = node});
    }

    for (auto& [owner, removed] : before) {
        set_version(owner, removed, 0);
        replace(removed, {});
    }
}

void Table::set_version(OwnerId owner, Entry& entry, Version version) noexcept {
    hash_ += stamp_hash(owner, version) - stamp_hash(owner, entry.version);
    entry.version = version;
}

void Table::replace(Entry& entry, MemberMetadata metadata) {
    if (metadata == entry.metadata) return;
    entry.metadata = std::move(metadata);
    changes_.push_back({entry.node, entry.metadata});
}

Table::Outcome Table::apply(const record::Change& change, Instant now) {
    const auto found = entries_.find(change.stamp.owner);
    if (found == entries_.end()) return Outcome::UnknownOwner;
    Entry& entry = found->second;
    if (change.stamp.version <= entry.version) return Outcome::Stale;
    if (change.stamp.version != entry.version + 1) return Outcome::Gap;
    if (!apply_pairs(change.pairs, entry.metadata)) return Outcome::Invalid;

    set_version(found->first, entry, change.stamp.version);
    changes_.push_back({entry.node, entry.metadata});

    entry.history.push_back({change.pairs, now});
    entry.history_bytes += change.pairs.size();
    while (entry.history.size() > history_changes_max || entry.history_bytes > history_bytes_max)
        entry.forget_oldest();
    return Outcome::Applied;
}

Table::Outcome Table::apply(const record::Snapshot& snapshot) {
    const auto found = entries_.find(snapshot.stamp.owner);
    if (found == entries_.end()) return Outcome::UnknownOwner;
    Entry& entry = found->second;
    if (snapshot.stamp.version <= entry.version) return Outcome::Stale;
    MemberMetadata metadata;
    if (!apply_pairs(snapshot.pairs, metadata)) return Outcome::Invalid;

    set_version(found->first, entry, snapshot.stamp.version);
    if (entry.version != version_direct) replace(entry, std::move(metadata));
    while (!entry.history.empty()) entry.forget_oldest();
    return Outcome::Applied;
}

void Table::apply_direct(OwnerId owner, Version version, MemberMetadata metadata) {
    Entry& entry = entries_.at(owner);
    MUSTER_ENSURE(entry.version == version_direct, "an entry has one source");
    if (version <= entry.direct_version) return;
    entry.direct_version = version;
    replace(entry, std::move(metadata));
}

void Table::forget_old_changes(Instant now) {
    for (auto& [owner, entry] : entries_)
        while (!entry.history.empty() && now - entry.history.front().applied_at > history_age_max)
            entry.forget_oldest();
}

const UniqueAddress* Table::member(OwnerId owner) const noexcept {
    const auto found = entries_.find(owner);
    return found == entries_.end() ? nullptr : &found->second.node;
}

bool Table::has(const UniqueAddress& node) const noexcept {
    const UniqueAddress* const listed = member(id_of(node));
    return listed != nullptr && *listed == node;
}

Version Table::version(OwnerId owner) const noexcept {
    const auto found = entries_.find(owner);
    return found == entries_.end() ? 0 : found->second.version;
}

MemberMetadata Table::of(const UniqueAddress& node) const {
    return has(node) ? entries_.at(id_of(node)).metadata : MemberMetadata{};
}

std::vector<MetadataChanged> Table::all() const {
    std::vector<MetadataChanged> all;
    for (const auto& [owner, entry] : entries_)
        if (!entry.metadata.empty()) all.push_back({entry.node, entry.metadata});
    std::ranges::sort(all, {}, &MetadataChanged::member);
    return all;
}

std::vector<Stamp> Table::stamps() const {
    std::vector<Stamp> stamps;
    for (const auto& [owner, entry] : entries_)
        if (entry.version != 0) stamps.push_back({owner, entry.version});
    return stamps;
}

Record Table::step_after(Stamp known, Instant now) const {
    const Entry& entry = entries_.at(known.owner);
    MUSTER_ENSURE(known.version < entry.version, "the peer lacks a version");
    if (entry.version == version_direct) return record::Snapshot{{known.owner, version_direct}, {}};

    if (const Version lacking = entry.version - known.version; lacking <= entry.history.size()) {
        const Step& next = entry.history[entry.history.size() - lacking];
        if (now - next.applied_at <= history_age_max)
            return record::Change{{known.owner, known.version + 1}, next.pairs};
    }
    return record::Snapshot{{known.owner, entry.version}, pairs_between({}, entry.metadata)};
}

std::vector<MetadataChanged> Table::take_changes() { return std::exchange(changes_, {}); }

void Table::check_invariants() const {
    std::uint64_t hash = 0;
    for (const auto& [owner, entry] : entries_) {
        hash += stamp_hash(owner, entry.version);
        MUSTER_ENSURE(entry.history.size() <= std::min<Version>(entry.version, history_changes_max) &&
                          entry.history_bytes <= history_bytes_max,
                      "the history of an entry is bounded");
        MUSTER_ENSURE(entry.version != 0 || entry.metadata.empty(), "metadata has a version");
    }
    MUSTER_ENSURE(hash == hash_, "the hash follows the stamps");
}

} // namespace muster::metadata
