// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A joiner's proof that it can reach its monitors (protocol.md §5.10). Once given, the proof stands.
#include "cluster/failure/heartbeat_monitor.hpp"
#include "peer_links.hpp"
#include <vector>

namespace muster {

class Introduction {
public:
    Introduction(const CoreState& core, const PeerLinks& links, const HeartbeatMonitor& heartbeats) noexcept
        : core_(core), links_(links), heartbeats_(heartbeats) {}

    bool is_complete() const noexcept { return is_complete_; }
    /// The monitors that this node has not reached yet, sorted.
    const std::vector<UniqueAddress>& awaited() const noexcept { return awaited_; }

    /// Greets new monitors, and notes those that are reached. Cheap enough for every input.
    void look(Instant now, Effects& out);
    /// Repeats the greetings, and logs who does not reply.
    void tick(Instant now, Effects& out);
    /// False if it is the reply to an ordinary heartbeat.
    bool on_reply(const HeartbeatReply& reply);

private:
    std::vector<UniqueAddress> live_monitors() const;
    void greet(const UniqueAddress& monitor, Effects& out) const;

    const CoreState& core_;
    const PeerLinks& links_;
    const HeartbeatMonitor& heartbeats_;
    bool is_complete_ = false;
    Hash128 version_;                    ///< of the gossip that awaited_ follows
    std::vector<UniqueAddress> awaited_; ///< sorted
    std::vector<UniqueAddress> reached_; ///< sorted; monitors only
    std::optional<Instant> warn_at_;
};

} // namespace muster
