// SPDX-License-Identifier: Apache-2.0
#pragma once
/// RouteBroadcast: passes on what the hosts have said about their shards (internals/sharding.md, Routes).
/// Only the advisor tells everybody, so a move opens no connection between its hosts and other participants.
#include "batch_timer.hpp"
#include "standings.hpp"

namespace muster::sharding {

/// It works on every host, because any may become the advisor or get a Locate. A proxy keeps nothing.
class RouteBroadcast {
public:
    RouteBroadcast(const GroupSettings& settings, Roster& roster, const Standings& standings, Port& port);

    void on(NodeId from, const Whereabouts& whereabouts);
    void on(const Hints& hints);
    void on(NodeId from, const Locate& locate);
    /// The advisor tells a newcomer all routes. It may have missed a batch that its hosts rely on.
    void on_admitted(NodeId node);

    void tend(Instant now);
    Instant next_due() const noexcept { return timer_.next_due(); }

private:
    /// In messages of a limited size.
    static std::vector<Hints> split(std::span<const Hint> hints);

    Roster& roster_;
    const Standings& standings_;
    Port& port_;
    std::vector<Hint> running_; ///< by shard: the highest tenure that is known to have begun
    std::set<Shard>
        to_broadcast_; ///< no advisor has told this node of that tenure, so others may lack it too
    BatchTimer timer_;
};

} // namespace muster::sharding
