// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Tests an accusation that only one member makes, or only joiners (protocol.md §12.12).
///
/// A member that accepts no new connection looks healthy to its monitors, whose connections are open. A
/// single record about it looks like one broken link, which may cost the healthy end. So a few other members
/// dial it too, and their records put the blame on it.
///
/// No member believes a joiner's record (§4.6), so a dead member needs another. Its monitors write none if
/// they are all joiners. Then other members test it.
#include "cluster/failure/heartbeat_monitor.hpp"
#include "core_state.hpp"
#include "peer_links.hpp"
#include <map>
#include <muster/cluster/protocol/effects.hpp>
#include <vector>

namespace muster {

class SecondOpinion {
public:
    /// How many of the members that do not monitor the accused one take part.
    static constexpr std::size_t members_max = 16;

    SecondOpinion(const CoreState& core, const PeerLinks& links, HeartbeatMonitor& heartbeats) noexcept
        : core_(core), links_(links), heartbeats_(heartbeats) {}

    /// At each round of the reaper: monitors the disputed members on demand.
    void look(Instant now, Effects& out);
    /// The members that exactly one other has accused for alone-after, as of look(). Sorted.
    const std::vector<UniqueAddress>& disputed() const noexcept { return disputed_; }

private:
    void follow_records(Instant now);
    void follow_records_of_joiners(Instant now);
    bool takes_part(const UniqueAddress& accused) const;
    void test_records_of_joiners(Instant now, Effects& out);

    const CoreState& core_;
    const PeerLinks& links_;
    HeartbeatMonitor& heartbeats_;
    std::map<UniqueAddress, Instant> accused_since_; ///< the members with exactly one accuser
    Hash128 version_;                                ///< of the gossip that shows them
    std::vector<UniqueAddress> disputed_;
    /// Since when only joiners have accused each member.
    std::map<UniqueAddress, Instant> unconfirmed_since_;
};

} // namespace muster
