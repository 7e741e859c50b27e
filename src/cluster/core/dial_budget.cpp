// SPDX-License-Identifier: Apache-2.0
#include "dial_budget.hpp"

#include "emit.hpp"
#include <algorithm>

namespace muster {

bool DialBudget::take(DialPriority priority, Instant now, Effects& out) {
    constexpr Duration second = std::chrono::seconds{1};
    const bool is_high = priority == DialPriority::High;
    if (is_high ? high_repaid_at_ >= now + second : repaid_at_ >= now + second / 2) {
        count(out, "cluster.dials.deferred");
        return false;
    }
    // Squared, because a late node finds more peers slow, and has less CPU for each of them.
    const unsigned patience = health_.patience();
    const Duration cost = second / dials_per_second * patience * patience;
    const auto hundreds = static_cast<Duration::rep>(std::max<std::size_t>(members_ / 100, 1));
    const Duration low_cost = std::min(cost * hundreds * hundreds, 10 * second);
    repaid_at_ = std::max(repaid_at_, now) + (is_high ? cost : low_cost);
    if (is_high) high_repaid_at_ = std::max(high_repaid_at_, now) + cost;
    return true;
}

} // namespace muster
