// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a history did to the cluster. Durations are sums of samples, so a shorter state may go unnoticed.
#include "history.hpp"

namespace muster::histories {

inline constexpr Millis sample_interval{50};

struct Outcome {
    // During the history.
    Millis second_owner_for{}; ///< some shard ran on two nodes at once
    /// The same while an operator's Downs kept two sides apart. It is not part of second_owner_for.
    Millis excused_owner_for{};
    bool had_stale_owner = false; ///< a shard ran with its old token after a later begin elsewhere
    bool had_revival = false;     ///< a removed node saw a node become Up that started after the removal
    bool had_two_sides = false;   ///< a side gained a member beside an Up node that it had never known
    /// For over 6 s, two Up nodes of a data center did not know each other, and neither missed a member.
    bool had_calm_sides = false;
    bool had_no_member = false;      ///< at some moment no node of the first data center was Up or Leaving
    bool has_lost_write = false;     ///< an entity lacked a change that had been acknowledged
    std::size_t unordered_stops = 0; ///< how often a node stopped although no event had told it to

    // At its end. Exactly one of the first three is set.
    /// From the end of the last event until all nodes are Up in one cluster, which runs every shard.
    std::optional<Millis> serves_after{};
    bool stays_split = false;
    bool stays_down = false;         ///< also if only one node stays outside, or one shard has no owner
    bool has_unwritable_key = false; ///< one cluster serves, but a write to some stored key keeps failing

    std::string log{};

    /// Whether one cluster serves in the end, has every acknowledged change, and can write every key.
    bool has_recovered() const { return serves_after && !has_unwritable_key && !has_lost_write; }
    bool had_single_owners() const { return second_owner_for == Millis{} && !had_stale_owner; }
    bool had_second_cluster() const { return !had_single_owners() || had_calm_sides || stays_split; }
};

} // namespace muster::histories
