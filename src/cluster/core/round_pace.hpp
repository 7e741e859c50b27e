// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Slows the periodic gossip round in a large data center (protocol.md §6.5).
///
/// An exchange between two versions costs O(members), and eager gossip carries the news anyway. So all
/// voters together run no more rounds than 100 members would. Only the default interval is slowed.
#include <cstddef>
#include <cstdint>
#include <muster/cluster/protocol/settings.hpp>
#include <muster/time.hpp>

namespace muster {

class RoundPace {
public:
    static constexpr std::size_t full_rate_members = 100;

    /// Nodes with different `phase` have their rounds at different ticks.
    RoundPace(const ClusterSettings& settings, std::uint32_t phase)
        // A non-voting member stops unless it learns of an accusation within three intervals (§24.3).
        : applies_(settings.voting && settings.gossip_interval == ClusterSettings{}.gossip_interval),
          ticks_(phase) {}

    /// To be called every gossip-interval, with the size of this node's data center and LocalHealth::lag().
    /// `awaits_leader`: this node has news that no leader has spread.
    void tick(std::size_t members, Duration lag, bool awaits_leader = false) noexcept {
        ++ticks_;
        ticks_without_leader_ = awaits_leader ? ticks_without_leader_ + 1 : 0;
        is_slowed_ = applies_ && members > full_rate_members;
        const bool is_late = lag >= late_lag;
        std::size_t share = is_late ? full_rate_members / late_slowdown : full_rate_members;
        // The leader merges each member's news once. Rounds take log(members) merges on every member.
        if (ticks_without_leader_ > members / full_rate_members)
            share = is_late ? full_rate_members : members;
        has_round_ = !is_slowed_ || ticks_ * share % members < share;
    }
    bool is_slowed() const noexcept { return is_slowed_; }
    /// Whether the current interval has rounds within the data center.
    bool has_round() const noexcept { return has_round_; }
    /// Slow rounds seldom pick the leader or its successor, whose links close after a minute of silence.
    bool refreshes_leader_links() const noexcept { return is_slowed_ && ticks_ % refresh_ticks == 0; }

private:
    static constexpr std::uint64_t refresh_ticks = 25;
    /// A node whose timers are this late is short of CPU, and has still fewer rounds.
    static constexpr Duration late_lag = std::chrono::milliseconds{10};
    static constexpr std::size_t late_slowdown = 4;

    bool applies_;
    std::uint64_t ticks_;
    std::uint64_t ticks_without_leader_ = 0;
    bool is_slowed_ = false;
    bool has_round_ = true;
};

} // namespace muster
