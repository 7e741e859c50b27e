// SPDX-License-Identifier: Apache-2.0
#pragma once
/// SweepThreshold: when a table erases the entries that have ended without telling it.
#include <algorithm>
#include <cstddef>

namespace muster {

/// A table is swept when it has doubled since its last sweep. So an insertion tests two entries on average,
/// and the table holds at most twice the entries that its last sweep kept, or size_min.
class SweepThreshold {
public:
    static constexpr std::size_t size_min = 64;

    /// Call it before each insertion into a standard container.
    template <class Table, class HasEnded>
    void sweep_if_reached(Table& table, const HasEnded& has_ended) {
        if (!is_reached(table.size())) return;
        erase_if(table, has_ended);
        on_swept(table.size());
    }

    // For a table that sweeps itself.
    bool is_reached(std::size_t size) const noexcept { return size >= size_; }
    void on_swept(std::size_t kept) noexcept { size_ = std::max(size_min, 2 * kept); }

private:
    std::size_t size_ = size_min;
};

} // namespace muster
