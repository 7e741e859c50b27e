// SPDX-License-Identifier: Apache-2.0
#include "directory.hpp"

#include <utility>

namespace muster::sharding {

ShardDirectory::ShardDirectory(const GroupSettings& settings, Roster& roster, Port& port)
    : roster_(roster), port_(port), routes_(settings.count) {}

void ShardDirectory::on(NodeId from, const Whereabouts& whereabouts, Outages& outages, Instant now) {
    News news;
    for (const Route& route : whereabouts.routes) {
        if (route.tenure < tenure(route.shard)) port_.count(Tally::Stale);
        if (route.tenure <= tenure(route.shard)) continue; // both hosts of a move may tell the sender
        const Known used = record({route.shard, route.tenure, route.since, route.host}, news);
        // Only the used host can have handled the unconfirmed messages, so its mark is always complete.
        const bool is_recreated = route.since > used.tenure;
        const bool has_mark = !is_recreated || from == used.host;
        port_.redirect(route.shard, {route.host, stamp_of(route.tenure), has_mark ? route.handled : 0,
                                     !has_mark, is_recreated});
    }
    outages.on_lost(std::move(news.lost), now);
    outages.on_routes(news.running, now);
}

void ShardDirectory::on(const Hints& hints, Outages& outages, Instant now) {
    News news;
    std::map<NodeId, MarkRequest> requests;
    for (const Hint& hint : hints.hints) {
        if (hint.tenure <= tenure(hint.shard)) continue;
        const Redirection to{.host = hint.host,
                             .stamp = stamp_of(hint.tenure),
                             .is_recreated = hint.since > tenure(hint.shard)};
        if (port_.redirect_if_idle(hint.shard, to))
            record(hint, news);
        else
            requests[hint.host].shards.push_back(hint.shard);
    }
    for (auto& [host, request] : requests)
        if (roster_.participant(host)) roster_.send(host, std::move(request));
    outages.on_lost(std::move(news.lost), now);
    outages.on_routes(news.running, now);
}

ShardDirectory::Known ShardDirectory::record(const Hint& route, News& news) {
    const Known used = std::exchange(routes_[route.shard], {route.tenure, route.host});
    ++version_;
    roster_.note_existence();
    if (route.since > used.tenure && used.host != NodeId::None) news.lost.push_back(route.shard);
    if (route.host != NodeId::None) news.running.push_back({route.shard, route.host});
    if (!roster_.participant(route.host)) {
        ++losses_;
        if (route.host != NodeId::None) awaited_.insert(route.host);
    }
    return used;
}

Locate ShardDirectory::missing() const {
    Locate locate;
    for (Shard shard = 0; shard < routes_.size(); ++shard)
        if (!roster_.participant(host(shard))) locate.shards.push_back({shard, tenure(shard)});
    return locate;
}

void ShardDirectory::on(NodeId from, const Receipts& receipts) {
    for (const Receipt& receipt : receipts.receipts)
        if (host(receipt.shard) != from || !port_.confirm(receipt)) port_.count(Tally::Stale);
}

/// Nothing has been sent to these tenures yet.
void ShardDirectory::on_admitted(NodeId node, Outages& outages, Instant now) {
    if (awaited_.erase(node) == 0) return;
    std::vector<ShardAt> running;
    for (Shard shard = 0; shard < routes_.size(); ++shard) {
        if (host(shard) != node) continue;
        port_.redirect(shard, {node, stamp_of(tenure(shard))});
        running.push_back({shard, node});
    }
    outages.on_routes(running, now);
}

void ShardDirectory::on_dismissed(NodeId node) {
    for (Known& known : routes_)
        if (known.host == node) known.host = NodeId::None;
    ++version_;
    ++losses_;
}

} // namespace muster::sharding
