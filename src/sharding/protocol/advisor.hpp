// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Advisor: suggests the moves that balance a group. Its view may be wrong, and two nodes may advise at once.
/// That costs needless moves, and never safety.
#include "directory.hpp"
#include "standings.hpp"

namespace muster::sharding {

class Advisor {
public:
    Advisor(const GroupSettings& settings, Roster& roster, const Standings& standings,
            const ShardDirectory& directory, Placement& placement);

    void on(NodeId from, const Decline& decline, Instant now);
    void resign() noexcept;
    void tend(Instant now);
    Instant next_due() const noexcept { return std::min(due_, expires_at_); }

private:
    struct Suggested {
        FencingToken tenure; ///< the move is over when the shard has another one
        NodeId owner{};
        NodeId target{};
        Instant expires_at;
    };

    void forget_finished(Instant now);
    void advise(Instant now);

    const GroupSettings& settings_;
    Roster& roster_;
    const Standings& standings_;
    const ShardDirectory& directory_;
    Placement& placement_;
    std::map<Shard, Suggested> suggested_;
    std::uint64_t standings_version_ = 0; ///< for which is_advisor_ holds
    bool is_advisor_ = false;
    std::uint64_t advised_version_ = 0; ///< of the standings and the directory
    Instant not_before_{};
    Instant due_ = Instant::max();
    Instant expires_at_ = Instant::max();
};

} // namespace muster::sharding
