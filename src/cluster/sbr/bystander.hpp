// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Spares most members of a large cluster the roll call about the failures of others (protocol.md §15.5).
///
/// A roll call costs each member more than its heartbeats do, at the time when the leader needs the CPU for
/// a removal. But monitors are spread at random. So a member of a small group that is cut off loses most of
/// its own, and a large group finds nearly all others unreachable at once. A *bystander* sees neither, and
/// no broken link could be blamed on it. Its view alone shows that it is with the quorum.
#include <cstddef>
#include <muster/cluster/sbr/model.hpp>
#include <muster/cluster/sbr/strategy.hpp>

namespace muster {

/// With fewer monitors, too many members of a small group would keep most of theirs.
constexpr std::size_t bystander_monitors_min = 9;
/// Within stable-after, so that a minority without a leader learns in time how many members it has lost.
constexpr int bystander_gossip_rounds_min = 15;

/// `monitors`: of each member. Takes O(members).
bool is_bystander(const DowningStrategy& strategy, const SbrModel& model, std::size_t monitors);

} // namespace muster
