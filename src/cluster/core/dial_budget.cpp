// SPDX-License-Identifier: Apache-2.0
#include "dial_budget.hpp"

#include "emit.hpp"
#include <algorithm>

namespace muster {

bool DialBudget::take(DialPriority priority, Instant now, Effects& out) {
    constexpr Duration second = std::chrono::seconds{1};
    repaid_at_ = std::max(repaid_at_, now);
    if (repaid_at_ - now >= (priority == DialPriority::Low ? second / 2 : second)) {
        count(out, "cluster.dials.deferred");
        return false;
    }
    // Squared, because a late node finds more peers slow, and has less CPU for each of them.
    const unsigned patience = health_.patience();
    repaid_at_ += second / dials_per_second * patience * patience;
    return true;
}

} // namespace muster
