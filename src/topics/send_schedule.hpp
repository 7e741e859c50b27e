// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The SendSchedule lists the peers for which the Directory has work, now or at a later time. The Directory
/// looks for work after every input, and a join brings several inputs for each member. Without the schedule,
/// each input would visit all peers, and the cost of a join would be quadratic.
///
/// The schedule has at most one entry for each peer, and none for an idle peer. Not thread-safe.
#include <map>
#include <muster/address.hpp>
#include <muster/time.hpp>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace muster::topics {

class SendSchedule {
public:
    /// The default value stands for an idle peer.
    struct Entry {
        bool is_ready = false;          ///< the peer is due at any time
        std::optional<Instant> timer{}; ///< the peer is due from then on
        bool operator==(const Entry&) const = default;
    };

    void set(const UniqueAddress& peer, const Entry& entry);
    Entry entry_of(const UniqueAddress& peer) const;

    /// In the order of their addresses. A peer stays due until set() replaces its entry.
    std::vector<UniqueAddress> due(Instant now) const;
    /// The earliest timer.
    std::optional<Instant> next_timer() const;

private:
    std::set<UniqueAddress> ready_;
    // These two hold the same timers.
    std::map<UniqueAddress, Instant> timers_by_peer_;
    std::set<std::pair<Instant, UniqueAddress>> timers_by_time_;
};

} // namespace muster::topics
