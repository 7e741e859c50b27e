// SPDX-License-Identifier: Apache-2.0
#include "pending_watches.hpp"

#include <algorithm>
#include <muster/cluster/state/questions.hpp>

namespace muster {
namespace {

bool is_known(const Gossip& gossip, const UniqueAddress& node) {
    return gossip.has_member(node) || gossip.is_tombstoned(node);
}

/// False for nobody, and for an address of another cluster.
bool could_join(const Address& node, const Address& self) {
    return !node.is_local() && node.protocol == self.protocol && node.system == self.system;
}

} // namespace

std::optional<UniqueAddress> member_hosting(const MembershipState& state, const ActorAddress& actor) {
    if (const auto uid = actor.uid()) {
        const UniqueAddress named{actor.node(), *uid};
        return state.latest().has_member(named) ? std::optional{named} : std::nullopt;
    }
    const auto member = member_at(state, actor.node());
    return member ? std::optional{member->unique_address()} : std::nullopt;
}

bool PendingWatches::is_unknown(const MembershipState& state, const ActorAddress& actor) const {
    if (member_hosting(state, actor) || !could_join(actor.node(), state.self.address())) return false;
    const auto connected = connected_.find(actor.node());
    const auto uid = actor.uid();
    if (!uid) return connected != connected_.end();
    if (connected != connected_.end() && connected->second.uid == *uid) return true;
    return !state.latest().is_tombstoned({actor.node(), *uid}) &&
           state.latest().find_all(actor.node()).empty();
}

void PendingWatches::on_connected(const MembershipState& state, const UniqueAddress& peer) {
    connected_.erase(peer.address());
    if (!is_known(state.latest(), peer)) {
        const auto order_of = [](const auto& node) { return node.second.order; };
        if (connected_.size() == connected_max)
            connected_.erase(std::ranges::min_element(connected_, {}, order_of));
        connected_[peer.address()] = {.uid = peer.uid(), .order = ++connections_};
    }
    overdue_.erase({peer.address(), peer.uid()});
    overdue_.erase({peer.address(), std::nullopt});
}

void PendingWatches::on_ended(const UniqueAddress& peer) {
    const auto connected = connected_.find(peer.address());
    if (connected != connected_.end() && connected->second.uid == peer.uid()) connected_.erase(connected);
}

bool PendingWatches::add(std::shared_ptr<ActorWatch> watch) {
    if (size_ >= max_) return false;
    std::list<Pending>& waiting = by_node_[{watch->actor.node(), watch->actor.uid()}];
    waiting.push_back({std::move(watch), ticks_ + ticks_max});
    ++size_;
    return true;
}

PendingWatches::Released PendingWatches::on_published(const MembershipState& state) {
    std::erase_if(connected_, [&state](const auto& node) {
        return is_known(state.latest(), {node.first, node.second.uid});
    });

    Released released;
    for (auto at = by_node_.begin(); at != by_node_.end();) {
        if (is_unknown(state, at->second.front().watch->actor)) {
            ++at;
            continue;
        }
        for (Pending& pending : at->second) released.push_back(std::move(pending.watch));
        at = by_node_.erase(at);
    }
    size_ -= released.size();
    return released;
}

PendingWatches::Released PendingWatches::tick() {
    ++ticks_;
    std::erase_if(overdue_, [this](const auto& node) { return node.second <= ticks_; });

    Released released;
    for (auto at = by_node_.begin(); at != by_node_.end();) {
        std::list<Pending>& waiting = at->second;
        for (; !waiting.empty() && waiting.front().last_tick <= ticks_; waiting.pop_front()) {
            const auto& watch = released.emplace_back(std::move(waiting.front().watch));
            if (!watch->is_over && overdue_.size() < max_) overdue_[at->first] = ticks_ + overdue_ticks;
        }
        at = waiting.empty() ? by_node_.erase(at) : std::next(at);
    }
    size_ -= released.size();
    return released;
}

} // namespace muster
