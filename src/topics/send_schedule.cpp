// SPDX-License-Identifier: Apache-2.0
#include "send_schedule.hpp"

#include <algorithm>

namespace muster::topics {

void SendSchedule::set(const UniqueAddress& peer, const Entry& entry) {
    if (entry.is_ready)
        ready_.insert(peer);
    else
        ready_.erase(peer);

    if (const auto found = timers_by_peer_.find(peer); found != timers_by_peer_.end()) {
        if (found->second == entry.timer) return;
        timers_by_time_.erase({found->second, peer});
        timers_by_peer_.erase(found);
    }
    if (!entry.timer) return;
    timers_by_peer_.emplace(peer, *entry.timer);
    timers_by_time_.emplace(*entry.timer, peer);
}

SendSchedule::Entry SendSchedule::entry_of(const UniqueAddress& peer) const {
    Entry entry{.is_ready = ready_.contains(peer)};
    if (const auto found = timers_by_peer_.find(peer); found != timers_by_peer_.end())
        entry.timer = found->second;
    return entry;
}

std::vector<UniqueAddress> SendSchedule::due(Instant now) const {
    std::vector<UniqueAddress> peers(ready_.begin(), ready_.end());
    for (const auto& [timer, peer] : timers_by_time_) {
        if (now < timer) break;
        if (!ready_.contains(peer)) peers.push_back(peer);
    }
    std::ranges::sort(peers);
    return peers;
}

std::optional<Instant> SendSchedule::next_timer() const {
    if (timers_by_time_.empty()) return std::nullopt;
    return timers_by_time_.begin()->first;
}

} // namespace muster::topics
