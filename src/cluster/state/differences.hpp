// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Compares two versions of a sorted list. A new version is mostly a copy of the old one, and copied handles
/// have the same bytes, so unchanged runs are skipped at the speed of memcmp and never dereferenced.
#include <algorithm>
#include <compare>
#include <cstddef>
#include <cstring>
#include <functional>
#include <span>

namespace muster {

/// How many leading elements have the same bytes. T must be a value or a handle to an immutable value: then
/// these elements are equal. The next ones may be equal too.
template <class T>
std::size_t identical_prefix(std::span<const T> a, std::span<const T> b) noexcept {
    const std::size_t size = std::min(a.size(), b.size());
    if (a.data() == b.data()) return size;
    const std::byte* const left = std::as_bytes(a).data();
    const std::byte* const right = std::as_bytes(b).data();
    std::size_t at = 0;
    const auto are_identical = [&](std::size_t count) {
        return size - at >= count &&
               std::memcmp(left + at * sizeof(T), right + at * sizeof(T), count * sizeof(T)) == 0;
    };
    if (!are_identical(1)) return 0;
    while (are_identical(256)) at += 256;
    while (are_identical(16)) at += 16;
    while (are_identical(1)) ++at;
    return at;
}

/// Whether `holds(old, now)` is true of all elements that may differ between two lists in strictly ascending
/// order of `key`. Asks in that order, until the first false. The arguments point into the lists; one is null
/// where only the other list has the key. Equal elements that share no memory are asked about too.
template <class T, class Key, class Holds>
bool all_differences(std::span<const T> before, std::span<const T> after, Key key, Holds holds) {
    while (true) {
        const std::size_t skipped = identical_prefix(before, after);
        before = before.subspan(skipped);
        after = after.subspan(skipped);
        if (before.empty() && after.empty()) return true;
        const std::strong_ordering order =
            before.empty()  ? std::strong_ordering::greater
            : after.empty() ? std::strong_ordering::less
                            : std::invoke(key, before.front()) <=> std::invoke(key, after.front());
        const T* const old = order <= 0 ? before.data() : nullptr;
        const T* const now = order >= 0 ? after.data() : nullptr;
        if (!holds(old, now)) return false;
        if (old != nullptr) before = before.subspan(1);
        if (now != nullptr) after = after.subspan(1);
    }
}

/// Calls `visit(old, now)` for each of the differences that all_differences() asks about.
template <class T, class Key, class Visit>
void for_each_difference(std::span<const T> before, std::span<const T> after, Key key, Visit visit) {
    all_differences(before, after, key, [&](const T* old, const T* now) {
        visit(old, now);
        return true;
    });
}

} // namespace muster
