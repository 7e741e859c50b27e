// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Looks up ascending keys in a sorted list. All lookups together cost one pass, where a binary search for
/// each member of a large cluster would cost ten.
#include <functional>
#include <span>

namespace muster {

template <class T, class KeyOf = std::identity>
class SortedCursor {
public:
    explicit SortedCursor(std::span<const T> sorted, KeyOf key_of = {}) noexcept
        : rest_(sorted), key_of_(key_of) {}

    /// Null if no element has `key`, which must be above the key of the previous call.
    template <class Key>
    const T* find(const Key& key) noexcept {
        while (!rest_.empty()) {
            const T& element = rest_.front();
            const auto order = std::invoke(key_of_, element) <=> key;
            if (order > 0) break;
            rest_ = rest_.subspan(1);
            if (order == 0) return &element;
        }
        return nullptr;
    }

private:
    std::span<const T> rest_;
    KeyOf key_of_;
};

} // namespace muster
