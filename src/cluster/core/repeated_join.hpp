// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Decides whether a joiner answers NotMember with another Join (protocol.md §6.2).
///
/// The member that admitted it may have died before it gossiped the join. In a large cluster that gossip is
/// far more often late, and each further admission would make another concurrent version for all to merge.
#include "round_pace.hpp"
#include <algorithm>
#include <muster/cluster/state/gossip.hpp>
#include <muster/time.hpp>
#include <optional>

namespace muster {

class RepeatedJoin {
public:
    static constexpr Duration wait_per_member = std::chrono::milliseconds{30};
    /// Leaves time for the Join before the roll call stops a node that nobody knows.
    static constexpr Duration wait_max = std::chrono::seconds{10};

    /// To be called for each NotMember. In a large cluster it is true at most once per wait.
    bool is_due(const Gossip& gossip, Instant now) {
        if (gossip.members().size() <= RoundPace::full_rate_members) return true;
        since_ = since_.value_or(now);
        if (now - *since_ < std::min(wait_per_member * std::ssize(gossip.members()), wait_max)) return false;
        since_ = now;
        return true;
    }
    /// An established member has sent a gossip that lists this node.
    void on_known() noexcept { since_.reset(); }

private:
    std::optional<Instant> since_; ///< the first NotMember, or the last Join
};

} // namespace muster
