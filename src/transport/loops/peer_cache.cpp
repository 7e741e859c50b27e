// SPDX-License-Identifier: Apache-2.0
#include "peer_cache.hpp"

#include <algorithm>

namespace muster::transport {

PeerState::Incarnation PeerState::of(Uid uid) const noexcept {
    const auto found = std::ranges::find(incarnations, uid, &Incarnation::uid);
    return found == incarnations.end() ? Incarnation{.uid = uid} : *found;
}

void PeerCache::look_at(const Destination& peer, const TransportHandler& handler, Instant now) {
    auto found = entries_.find(peer.address);
    if (found == entries_.end()) {
        if (entries_.size() >= entries_max && !handler.is_acquainted(peer.address)) return;
        found = entries_.try_emplace(peer.address).first;
    }

    Entry& entry = found->second;
    entry.used_at = now;
    const auto is_named = [&peer](const UniqueAddress& known) { return known.uid() == peer.uid; };
    if (peer.uid && std::ranges::none_of(entry.incarnations, is_named))
        entry.incarnations.emplace_back(peer.address, *peer.uid);
    update(found->first, entry, handler);
}

void PeerCache::review(const TransportHandler& handler, Instant now) {
    auto next = reviewed_ ? entries_.upper_bound(*reviewed_) : entries_.begin();
    for (std::size_t left = std::min(entries_per_review, entries_.size()); left != 0; --left) {
        if (next == entries_.end()) next = entries_.begin();
        const auto current = next++;
        auto& [address, entry] = *current;
        reviewed_ = address;
        update(address, entry, handler);
        if (!entry.state.is_default() || now - entry.used_at < unused_max) continue;
        listener_.dropped(address);
        entries_.erase(current);
    }
}

void PeerCache::update(const Address& address, Entry& entry, const TransportHandler& handler) const {
    PeerState state{.is_acquainted = handler.is_acquainted(address), .incarnations = {}};
    for (const UniqueAddress& node : entry.incarnations) {
        const PeerState::Incarnation answers{node.uid(), handler.is_member(node), handler.keeps_link(node)};
        if (answers.is_member || answers.keeps_link) state.incarnations.push_back(answers);
    }

    const auto is_candidate = [&state](const UniqueAddress& node) {
        return state.of(node.uid()) == PeerState::Incarnation{.uid = node.uid()};
    };
    while (entry.incarnations.size() > state.incarnations.size() + candidates_max)
        entry.incarnations.erase(std::ranges::find_if(entry.incarnations, is_candidate));

    if (state == entry.state) return;
    entry.state = std::move(state);
    listener_.changed(address, entry.state);
}

} // namespace muster::transport
