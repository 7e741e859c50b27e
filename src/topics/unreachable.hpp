// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Which members count as unreachable for topics (protocol.md §4.6, §13).
#include "cluster/state/credibility.hpp"
#include "node/node_internals.hpp"

namespace muster::topics {

inline bool is_unreachable(const NodeInternals& node, const MembershipState& state,
                           const UniqueAddress& member) {
    return is_credibly_accused(state, member) || node.is_silent_member(member);
}

} // namespace muster::topics
