// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Iterates over a SeenSet a word at a time.
#include <bit>
#include <cstddef>
#include <cstdint>
#include <muster/cluster/state/gossip.hpp>

namespace muster {

/// Whether `holds(position)` is true wherever the bit equals `value`. Asks in ascending order, until the
/// first false.
template <class Holds>
bool all_positions(const SeenSet& seen, bool value, Holds holds) {
    const auto words = seen.words();
    for (std::size_t w = 0; w < words.size(); ++w) {
        for (std::uint64_t bits = value ? words[w] : ~words[w]; bits != 0; bits &= bits - 1) {
            const std::size_t position = w * 64 + static_cast<std::size_t>(std::countr_zero(bits));
            if (position >= seen.size()) return true;
            if (!holds(position)) return false;
        }
    }
    return true;
}

/// Calls `visit(position)` wherever the bit equals `value`, in ascending order.
template <class Visit>
void for_each_position(const SeenSet& seen, bool value, Visit visit) {
    all_positions(seen, value, [&](std::size_t position) {
        visit(position);
        return true;
    });
}

} // namespace muster
