// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The connections that a node may open because something is slow (protocol.md §12.9, The dial budget).
#include "cluster/failure/local_health.hpp"
#include <muster/cluster/protocol/effects.hpp>
#include <muster/time.hpp>

namespace muster {

/// A connection costs both nodes as much CPU as dozens of messages. If the delay comes from a lack of CPU,
/// each such dial causes further delays. So all optional dials of a node share one rate limit (the generic
/// cell rate algorithm), which shrinks with its local health. Dials for heartbeats, tells, joins and the
/// leader are not optional, and never ask. Reads no clock.
class DialBudget {
public:
    /// For a punctual node, which may also use them all at once. That is enough to probe five neighbours
    /// that fail together, and to ask four witnesses about each.
    static constexpr unsigned dials_per_second = 32;

    explicit DialBudget(const LocalHealth& health) noexcept : health_(health) {}

    /// All members may dial the same slow one. So from 200 members on, dials of low priority cost more.
    void set_members(std::size_t members) noexcept { members_ = members; }

    /// Takes one dial. False: the caller does without it or asks again later, which is counted.
    bool take(DialPriority priority, Instant now, Effects& out);

private:
    const LocalHealth& health_;
    std::size_t members_ = 0;
    Instant repaid_at_ = Instant::min(); ///< when the budget is full again
    /// The same without the dials of low priority, of which a single one may use up a late node's budget.
    Instant high_repaid_at_ = Instant::min();
};

} // namespace muster
