// SPDX-License-Identifier: Apache-2.0
#pragma once
/// When a broken link ends a non-voting member (protocol.md §24.3).
///
/// The resolver ignores non-voting members, so it would never end one that is dead or cut off. Instead the
/// leader downs one that stays unreachable, and one that has lost the voting members stops itself.
#include "cluster/failure/heartbeat_monitor.hpp"
#include "cluster/failure/local_health.hpp"
#include "core_state.hpp"
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace muster {

/// Both ends keep their own time, because neither may be able to reach the other. Stalls of this node do not
/// count.
class NonVotingWatch {
public:
    /// All arguments must live as long as this.
    NonVotingWatch(const CoreState& core, const HeartbeatMonitor& heartbeats,
                   const LocalHealth& health) noexcept
        : core_(core), heartbeats_(heartbeats), health_(health) {}

    void set_patience(Duration patience) noexcept;
    void set_has_electorate(bool has_electorate) noexcept { has_electorate_ = has_electorate; }

    /// On a voting member, at each leader tick: the non-voting members that a leader downs.
    std::vector<Member> lost_members(Instant now);
    /// On a non-voting member, at each leader tick: why it has to stop, if it has.
    /// `excused`: the voting members whose silence proves nothing (§12.12), sorted.
    std::optional<std::string> cut_off(Instant now, const std::vector<UniqueAddress>& excused);

private:
    using Since = std::map<UniqueAddress, Instant>;

    /// Makes `nodes` the keys of `since`, and returns those that have been among them for the patience.
    std::vector<UniqueAddress> overdue(Since& since, const std::vector<UniqueAddress>& nodes,
                                       Instant now) const;
    std::vector<UniqueAddress> missing_members() const;

    const CoreState& core_;
    const HeartbeatMonitor& heartbeats_;
    const LocalHealth& health_;
    bool has_electorate_ = false;
    Duration patience_ = std::chrono::seconds{20};
    std::optional<Hash128> all_vote_in_; ///< a version that needs no further search
    Since missing_;                      ///< non-voting members
    Since silent_;                       ///< voting members that this node monitors
    Since unexplained_;                  ///< those of them that no voting member accuses
};

} // namespace muster
