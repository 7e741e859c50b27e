// SPDX-License-Identifier: Apache-2.0
#include "side_report.hpp"

namespace muster {

bool are_comparable_sides(const SideReport& one, const SideReport& other) noexcept {
    // The identity 0 is shared by all clusters that know none.
    return one.cluster.value_or(ClusterId{}) != ClusterId{} && one.cluster == other.cluster &&
           one.data_center == other.data_center;
}

bool is_side_ahead(const SideReport& one, const SideReport& other) noexcept {
    if (one.answering != other.answering) return one.answering > other.answering;
    if (one.serves != other.serves) return one.serves;
    if (one.serves && one.unanimous_at_ms != other.unanimous_at_ms)
        return one.unanimous_at_ms < other.unanimous_at_ms;
    if (!one.serves && one.electorate != other.electorate) return one.electorate > other.electorate;
    return one.leader && other.leader && *one.leader < *other.leader;
}

} // namespace muster
