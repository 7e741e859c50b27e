// SPDX-License-Identifier: Apache-2.0
#include "route_search.hpp"

#include "timer_grid.hpp"
#include <algorithm>

namespace muster::sharding {
namespace {

/// The advisor's batches normally arrive well within this time.
constexpr std::chrono::seconds search_pause_min{1};
/// The pause doubles this often, so up to 8 s.
constexpr std::size_t search_doublings_max = 3;

} // namespace

RouteSearch::RouteSearch(Roster& roster, const Standings& standings, const ShardDirectory& directory,
                         Port& port)
    : roster_(roster), standings_(standings), directory_(directory), port_(port) {}

void RouteSearch::tend(Instant now) {
    if (std::exchange(losses_, directory_.losses()) != directory_.losses()) {
        attempts_ = 0;
        due_ = std::min(due_, on_timer_grid(now + pause()));
    }
    if (now < due_) return;

    Locate locate = directory_.missing();
    if (locate.shards.empty()) {
        due_ = Instant::max();
        return;
    }
    // Without a message or an earlier route, the shards may simply not have been created yet.
    if (roster_.has_existed() || port_.has_waiting_messages() || attempts_ >= search_doublings_max)
        roster_.send(next_host(), std::move(locate));
    ++attempts_;
    due_ = on_timer_grid(now + pause());
}

NodeId RouteSearch::next_host() const {
    std::vector<NodeId> hosts;
    for (const Roster::Entry* const entry : roster_.by_age())
        if (entry->is_host() && entry->takes_hints() && entry->id != roster_.self() &&
            !standings_.accused().contains(entry->id))
            hosts.push_back(entry->id);
    return hosts.empty() ? NodeId::None : hosts[attempts_ % hosts.size()];
}

Duration RouteSearch::pause() const {
    return port_.patience() * search_pause_min * (1U << std::min(attempts_, search_doublings_max));
}

} // namespace muster::sharding
