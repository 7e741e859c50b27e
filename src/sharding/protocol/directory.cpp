// SPDX-License-Identifier: Apache-2.0
#include "directory.hpp"

#include <utility>

namespace muster::sharding {

ShardDirectory::ShardDirectory(const GroupSettings& settings, Roster& roster, Port& port)
    : roster_(roster), port_(port), routes_(settings.count) {}

void ShardDirectory::on(NodeId from, const Whereabouts& whereabouts, Outages& outages, Instant now) {
    std::vector<Shard> lost;
    std::vector<ShardAt> running;
    for (const Route& route : whereabouts.routes) {
        const Known known = routes_[route.shard];
        if (route.tenure < known.tenure) port_.count(Tally::Stale);
        if (route.tenure > known.tenure) { // both hosts of a move tell the sender
            if (route.since > known.tenure && known.host != NodeId::None) lost.push_back(route.shard);
            if (route.host != NodeId::None) running.push_back({route.shard, route.host});
            follow(from, route);
        }
    }
    outages.on_lost(std::move(lost), now);
    outages.on_routes(running, now);
}

void ShardDirectory::follow(NodeId from, const Route& route) {
    const Known used = std::exchange(routes_[route.shard], {route.tenure, route.host});
    ++version_;
    roster_.note_existence();
    if (route.host != NodeId::None && !roster_.participant(route.host)) awaited_.insert(route.host);
    // Only the used host can have handled the unconfirmed messages, so its mark is always complete.
    const bool has_mark = route.since <= used.tenure || from == used.host;
    redirect(route.shard, has_mark ? std::optional{route.handled} : std::nullopt);
}

void ShardDirectory::redirect(Shard shard, std::optional<std::uint64_t> handled) {
    port_.redirect(shard, {host(shard), stamp_of(tenure(shard)), handled.value_or(0), !handled});
}

void ShardDirectory::on(NodeId from, const Receipts& receipts) {
    for (const Receipt& receipt : receipts.receipts)
        if (host(receipt.shard) != from || !port_.confirm(receipt)) port_.count(Tally::Stale);
}

/// Nothing has been sent to these tenures yet.
void ShardDirectory::on_admitted(NodeId node) {
    if (awaited_.erase(node) == 0) return;
    for (Shard shard = 0; shard < routes_.size(); ++shard)
        if (host(shard) == node) redirect(shard, 0);
}

void ShardDirectory::on_dismissed(NodeId node) {
    for (Known& known : routes_)
        if (known.host == node) known.host = NodeId::None;
    ++version_;
}

} // namespace muster::sharding
