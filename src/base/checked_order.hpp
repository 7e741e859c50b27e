// SPDX-License-Identifier: Apache-2.0
#pragma once
/// For the check() of a sorted list. Like invariants.hpp, only for source files.
#include "invariants.hpp"
#include <algorithm>
#include <functional>
#include <span>

namespace muster {

/// Whether the first checked_items_max items are sorted and unique.
template <class Items>
bool starts_ascending(const Items& items) {
    const auto front = std::span{items}.first(std::min(items.size(), std::size_t{checked_items_max}));
    return std::ranges::adjacent_find(front, std::greater_equal{}) == front.end();
}

} // namespace muster
