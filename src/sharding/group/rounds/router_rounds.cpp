// SPDX-License-Identifier: Apache-2.0
/// The Router as a RoundPort.
#include "../router.hpp"

namespace muster::sharding {

void Router::route(Shard shard, NodeId owner) {
    Peer* const peer = resolve(owner);
    Path& path = paths_[shard];
    if (path.by_rounds && path.round_owner == peer) return;
    const std::scoped_lock lock{mutex_of(shard)};
    path.by_rounds = true;
    path.round_owner = peer;
    flush_later(shard, path);
}

void Router::end_rounds() {
    for (Shard shard = 0; shard < paths_.size(); ++shard) {
        const std::scoped_lock lock{mutex_of(shard)};
        Path& path = paths_[shard];
        path.by_rounds = false;
        path.round_owner = nullptr;
        flush_later(shard, path);
    }
}

bool Router::abandon_tenures(bool all) {
    bool is_none_left = true;
    for (const Shard shard : busy_shards()) {
        const std::scoped_lock lock{mutex_of(shard)};
        Path& path = paths_[shard];
        if (path.traffic->sent.size() == 0) continue;
        if (path.owner && !all) {
            is_none_left = false;
            continue;
        }
        abandon(*path.traffic);
        flush_later(shard, path);
    }
    return is_none_left;
}

std::uint64_t Router::last_sent(NodeId host) const {
    const auto found = peers_.find(host);
    return found == peers_.end() ? 0 : found->second.rounds.last_sent();
}

void Router::send_marker(NodeId host) {
    if (Peer* const peer = resolve(host)) peer->rounds.send_marker();
}

} // namespace muster::sharding
