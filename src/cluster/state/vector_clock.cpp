// SPDX-License-Identifier: Apache-2.0
#include <muster/cluster/state/vector_clock.hpp>

#include "base/sorted_vector.hpp"
#include "differences.hpp"
#include <algorithm>
#include <utility>

namespace muster {
namespace {

Hash128 hash_of(const VectorClock::Entry& entry) {
    return Hasher{"muster.clock"}.add(entry.key).add(entry.counter).finish();
}

bool entry_less(const VectorClock::Entry& entry, const Hash128& key) noexcept { return entry.key < key; }

/// Whether these are sorted, unique and without a counter of 0, as a clock keeps them.
bool is_normalized(std::span<const VectorClock::Entry> entries) noexcept {
    for (std::size_t i = 0; i < entries.size(); ++i)
        if (entries[i].counter == 0 || (i > 0 && !(entries[i - 1].key < entries[i].key))) return false;
    return true;
}

} // namespace

VectorClock::VectorClock(std::vector<Entry> sorted, Hash128 digest)
    : entries_(sorted.empty() ? nullptr : std::make_shared<const std::vector<Entry>>(std::move(sorted))),
      digest_(digest) {}

VectorClock VectorClock::from_entries(std::vector<Entry> entries) {
    // Of duplicate keys the higher counter sorts first and is kept.
    std::ranges::sort(entries, [](const Entry& a, const Entry& b) {
        return a.key != b.key ? a.key < b.key : a.counter > b.counter;
    });
    const auto twice = std::ranges::unique(entries, {}, &Entry::key);
    entries.erase(twice.begin(), twice.end());
    std::erase_if(entries, [](const Entry& e) { return e.counter == 0; });
    entries.shrink_to_fit();
    Hash128 digest;
    for (const Entry& entry : entries) digest += hash_of(entry);
    return VectorClock{std::move(entries), digest};
}

VectorClock VectorClock::from_entries(std::vector<Entry> entries, const VectorClock& like) {
    const auto known = like.entries();
    Hash128 digest = like.digest();
    bool changed = false;
    if (is_normalized(entries)) {
        for_each_difference<Entry>(known, entries, &Entry::key, [&](const Entry* old, const Entry* now) {
            if (old != nullptr) digest -= hash_of(*old);
            if (now != nullptr) digest += hash_of(*now);
            changed = true;
        });
        return changed ? VectorClock{std::move(entries), digest} : like;
    }
    if (entries.size() != known.size()) return from_entries(std::move(entries));
    std::vector<Entry> next(known.begin(), known.end());
    std::vector<bool> met(known.size());
    for (const Entry& entry : entries) {
        const auto at = std::lower_bound(known.begin(), known.end(), entry.key, entry_less) - known.begin();
        const auto index = static_cast<std::size_t>(at);
        // A different or duplicate key, or a counter of 0: the clock is not like `like` after all.
        if (index == known.size() || known[index].key != entry.key || met[index] || entry.counter == 0)
            return from_entries(std::move(entries));
        met[index] = true;
        if (known[index].counter == entry.counter) continue;
        digest += hash_of(entry);
        digest -= hash_of(known[index]);
        next[index] = entry;
        changed = true;
    }
    return changed ? VectorClock{std::move(next), digest} : like;
}

void VectorClock::tick(const Hash128& key) {
    const auto old = entries();
    const auto at = std::lower_bound(old.begin(), old.end(), key, entry_less) - old.begin();
    const bool known = static_cast<std::size_t>(at) < old.size() && old[at].key == key;
    const Entry entry{key, known ? old[at].counter + 1 : 1};
    Hash128 digest = digest_ + hash_of(entry);
    if (known) digest -= hash_of(old[at]);
    std::vector<Entry> next;
    next.reserve(old.size() + (known ? 0 : 1));
    next.assign(old.begin(), old.begin() + at);
    next.push_back(entry);
    next.insert(next.end(), old.begin() + at + (known ? 1 : 0), old.end());
    *this = VectorClock{std::move(next), digest};
}

std::uint64_t VectorClock::get(const Hash128& key) const noexcept {
    const auto all = entries();
    const auto at = std::lower_bound(all.begin(), all.end(), key, entry_less);
    return at != all.end() && at->key == key ? at->counter : 0;
}

void VectorClock::merge(const VectorClock& other) {
    // Where one side dominates, which is the common case, its entries are shared instead of copied.
    switch (compare(other)) {
    case VectorRelation::Same:
    case VectorRelation::After: return;
    case VectorRelation::Before: *this = other; return;
    case VectorRelation::Concurrent: break;
    }
    const auto a = entries();
    const auto b = other.entries();
    std::vector<Entry> merged;
    merged.reserve(a.size() + b.size());
    Hash128 digest = digest_;
    auto left = a.begin();
    auto right = b.begin();
    while (left != a.end() || right != b.end()) {
        if (right == b.end() || (left != a.end() && left->key < right->key)) {
            merged.push_back(*left++);
            continue;
        }
        const bool both = left != a.end() && left->key == right->key;
        if (both && left->counter >= right->counter) {
            merged.push_back(*left);
        } else {
            merged.push_back(*right);
            digest += hash_of(*right);
            if (both) digest -= hash_of(*left);
        }
        if (both) ++left;
        ++right;
    }
    merged.shrink_to_fit();
    *this = VectorClock{std::move(merged), digest};
}

void VectorClock::prune(const Hash128& key) { prune(std::span{&key, 1}); }

void VectorClock::prune(std::span<const Hash128> keys) {
    std::vector<Hash128> present;
    Hash128 digest = digest_;
    for (const Hash128& key : keys) {
        if (get(key) != 0) present.push_back(key);
    }
    if (present.empty()) return;
    std::vector<Entry> kept;
    kept.reserve(size() - 1);
    const auto old = entries();
    auto from = old.begin();
    for (const Hash128& key : sorted_unique(std::move(present))) {
        const auto at = std::lower_bound(from, old.end(), key, entry_less);
        kept.insert(kept.end(), from, at);
        digest -= hash_of(*at);
        from = at + 1;
    }
    kept.insert(kept.end(), from, old.end());
    *this = VectorClock{std::move(kept), digest};
}

VectorRelation VectorClock::compare(const VectorClock& other) const noexcept {
    bool less = false;
    bool greater = false;
    all_differences(entries(), other.entries(), &Entry::key, [&](const Entry* mine, const Entry* theirs) {
        const std::uint64_t left = mine != nullptr ? mine->counter : 0;
        const std::uint64_t right = theirs != nullptr ? theirs->counter : 0;
        less = less || left < right;
        greater = greater || left > right;
        return !(less && greater);
    });
    if (less && greater) return VectorRelation::Concurrent;
    if (less) return VectorRelation::Before;
    return greater ? VectorRelation::After : VectorRelation::Same;
}

bool VectorClock::operator==(const VectorClock& o) const noexcept {
    return entries_ == o.entries_ || std::ranges::equal(entries(), o.entries());
}

} // namespace muster
