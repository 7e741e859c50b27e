// SPDX-License-Identifier: Apache-2.0
#include "directory.hpp"

namespace muster::sharding {

ShardDirectory::ShardDirectory(const GroupSettings& settings, Roster& roster, Port& port)
    : roster_(roster), port_(port), routes_(settings.count) {}

void ShardDirectory::on(const Whereabouts& whereabouts, Outages* outages, Instant now) {
    std::vector<Shard> lost;
    std::vector<ShardAt> running;
    for (const Route& route : whereabouts.routes) {
        Known& known = routes_[route.shard];
        if (route.tenure < known.tenure) port_.count(Tally::Stale);
        if (route.tenure <= known.tenure) continue; // both hosts of a move tell the sender
        const bool is_lost = route.since > known.tenure;
        if (is_lost && known.host != NodeId::None) lost.push_back(route.shard);
        known = {route.tenure, route.host};
        ++version_;
        roster_.note_existence();
        port_.redirect(route.shard, {route.host, stamp_of(route.tenure), route.handled, is_lost});
        if (route.host == NodeId::None) continue;
        running.push_back({route.shard, route.host});
        if (!roster_.participant(route.host)) awaited_.insert(route.host);
    }
    if (!outages) return;
    outages->on_lost(std::move(lost), now);
    outages->on_routes(running, now);
}

void ShardDirectory::on(NodeId from, const Receipts& receipts) {
    for (const Receipt& receipt : receipts.receipts)
        if (host(receipt.shard) != from || !port_.confirm(receipt)) port_.count(Tally::Stale);
}

/// Nothing has been sent to these tenures yet.
void ShardDirectory::on_admitted(NodeId node) {
    if (awaited_.erase(node) == 0) return;
    for (Shard shard = 0; shard < routes_.size(); ++shard)
        if (host(shard) == node) port_.redirect(shard, {node, stamp_of(tenure(shard))});
}

void ShardDirectory::on_dismissed(NodeId node) {
    for (Known& known : routes_)
        if (known.host == node) known.host = NodeId::None;
    ++version_;
}

void ShardDirectory::forget_before(FencingToken first, Outages& outages, Instant now) {
    std::vector<ShardAt> running;
    for (Shard shard = 0; shard < routes_.size(); ++shard) {
        if (tenure(shard) >= first) {
            running.push_back({shard, host(shard)});
            continue;
        }
        routes_[shard] = {first};
        port_.redirect(shard, {.is_lost = true});
    }
    ++version_;
    outages.on_routes(running, now);
}

} // namespace muster::sharding
