// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Slows the periodic gossip round in a large data center (protocol.md §6.5).
///
/// An exchange between two versions costs O(members), and eager gossip carries the news anyway. So all
/// members together run no more rounds than 100 members would. A configured interval is left as it is.
#include <cstddef>
#include <cstdint>
#include <muster/cluster/protocol/settings.hpp>

namespace muster {

class RoundPace {
public:
    static constexpr std::size_t full_rate_members = 100;

    /// Nodes with different `phase` have their rounds at different ticks.
    RoundPace(const ClusterSettings& settings, std::uint32_t phase)
        // A non-voting member stops unless it learns of an accusation within three intervals (§24.3).
        : applies_(settings.eager.eager_gossip && settings.voting &&
                   settings.gossip_interval == ClusterSettings{}.gossip_interval),
          ticks_(phase) {}

    /// To be called every gossip-interval, with the size of this node's data center.
    void tick(std::size_t members) noexcept {
        ++ticks_;
        is_slowed_ = applies_ && members > full_rate_members;
        has_round_ = !is_slowed_ || ticks_ * full_rate_members % members < full_rate_members;
    }
    bool is_slowed() const noexcept { return is_slowed_; }
    /// Whether the current interval has rounds within the data center.
    bool has_round() const noexcept { return has_round_; }
    /// Slow rounds seldom pick the leader or its successor, whose links close after a minute of silence.
    bool refreshes_leader_links() const noexcept { return is_slowed_ && ticks_ % refresh_ticks == 0; }

private:
    static constexpr std::uint64_t refresh_ticks = 25;

    bool applies_;
    std::uint64_t ticks_;
    bool is_slowed_ = false;
    bool has_round_ = true;
};

} // namespace muster
