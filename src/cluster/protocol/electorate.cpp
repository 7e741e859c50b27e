// SPDX-License-Identifier: Apache-2.0
#include "electorate.hpp"

#include "base/sorted_vector.hpp"
#include <algorithm>
#include <iterator>
#include <muster/hash.hpp>

namespace muster {
namespace {

std::uint64_t digest_after(const ElectorateId& id, const SbrDecree& decree) {
    Hasher hasher{"muster.electorate"};
    hasher.add(id.digest).add(decree.author.key()).add(std::uint64_t{decree.is_in_force});
    for (const ElectorateEntry& entry : decree.entries)
        hasher.add(entry.node.key())
            .add(static_cast<std::uint64_t>(entry.status))
            .add(std::uint64_t{entry.up_number});
    for (const UniqueAddress& node : decree.erased) hasher.add(node.key());
    return hasher.finish().low;
}

} // namespace

const ElectorateEntry* find_entry(const std::vector<ElectorateEntry>& entries,
                                  const UniqueAddress& node) noexcept {
    const auto place = std::ranges::lower_bound(entries, node, {}, &ElectorateEntry::node);
    return place != entries.end() && place->node == node ? &*place : nullptr;
}

const ElectorateEntry* SbrElectorate::find(const UniqueAddress& node) const noexcept {
    return find_entry(entries, node);
}

bool SbrElectorate::has(const UniqueAddress& node, ElectorStatus status) const noexcept {
    const ElectorateEntry* const entry = find(node);
    return entry != nullptr && entry->status == status;
}

std::vector<UniqueAddress> SbrElectorate::nodes_with(ElectorStatus status) const {
    std::vector<UniqueAddress> nodes;
    for (const ElectorateEntry& entry : entries)
        if (entry.status == status) nodes.push_back(entry.node);
    return nodes;
}

SbrElectorate SbrElectorate::after(const SbrDecree& decree) const {
    SbrElectorate next{{id.version + 1, digest_after(id, decree)}, decree.is_in_force};
    next.entries.reserve(entries.size() + decree.entries.size());
    // Of two entries for one node, set_union takes that of its first range.
    std::ranges::set_union(decree.entries, entries, std::back_inserter(next.entries), {},
                           &ElectorateEntry::node, &ElectorateEntry::node);
    std::erase_if(next.entries,
                  [&](const ElectorateEntry& entry) { return sorted_contains(decree.erased, entry.node); });
    return next;
}

} // namespace muster
