// SPDX-License-Identifier: Apache-2.0
// A non-voting member neither leads nor accuses (protocol.md §24).
#include "state.hpp"
#include <fmt/format.h>

namespace muster::sim {

void CheckerState::check_non_voting(std::size_t node, const MembershipState& state) {
    if (is_voting(node)) return;
    if (state.is_leader(state.self)) note("non-voting-acts", fmt::format("node {} is the leader", node));
    if (!state.latest().reachability().records_of(state.self).empty())
        note("non-voting-acts", fmt::format("node {} has written a reachability record", node));
}

} // namespace muster::sim
