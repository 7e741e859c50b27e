// SPDX-License-Identifier: Apache-2.0
#pragma once
/// KnownDepartures: tracks which participants still need to be told that a shard has left this host.
///
/// A sender with unconfirmed messages to a shard that has left needs the old host's mark, so a leaving host
/// must tell that sender before it stops. Telling every participant about every shard costs shards times
/// participants on the oldest host, which has created all shards. That is rarely necessary, because a running
/// sender probes the old host within a second and gets the mark in reply. So a departure counts as known to a
/// participant that was heard after the departure, and again some seconds later.
#include "ids.hpp"
#include <map>
#include <muster/time.hpp>

namespace muster::sharding {

class KnownDepartures {
public:
    /// Returns the number of the new departure. The first has number 1.
    std::uint64_t add() noexcept { return ++departures_; }

    /// `patience`: see Port::patience().
    void on_heard(NodeId participant, unsigned patience, Instant now);
    /// The participant has been sent all departures so far.
    void on_told(NodeId participant) { participants_[participant].known = departures_; }
    void forget(NodeId participant) { participants_.erase(participant); }

    /// The participant needs no departure up to this number.
    std::uint64_t known_to(NodeId participant) const;

private:
    struct Progress {
        std::uint64_t known = 0;
        Instant heard_at = Instant::min();
        std::uint64_t before_heard = 0; ///< the departures that preceded heard_at
    };

    std::uint64_t departures_ = 0;
    std::map<NodeId, Progress> participants_;
};

} // namespace muster::sharding
