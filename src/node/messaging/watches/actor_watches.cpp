// SPDX-License-Identifier: Apache-2.0
#include "actor_watches.hpp"

#include "base/ask_reserve.hpp"
#include "base/byte_order.hpp"
#include <iterator>

namespace muster {
namespace {

/// Per peer and flush(), so that a mass of watches does not hold the loop.
constexpr int watch_messages_per_flush = 1024;

// decode() accepts as many bytes behind the head of any message as a path may have.
static_assert(ActorLife::reason_bytes_max <= ActorAddress::path_bytes_max);

} // namespace

std::string WatchMessage::encode() const {
    std::string bytes(1, static_cast<char>(kind));
    append_little_endian<std::uint64_t>(bytes, id);
    return bytes + text;
}

std::optional<WatchMessage> WatchMessage::decode(std::span<const std::byte> bytes) {
    const auto kind = read_watch_kind(bytes);
    if (!kind) return std::nullopt;
    const Slice text{bytes.subspan(watch_head_bytes)};
    return WatchMessage{*kind, read_little_endian<std::uint64_t>(bytes, 1), std::string{text.text()}};
}

/// What a full queue drops is repeated later, except an Unwatch, which the peer's Ended prompts again.
void ActorWatches::queue(const UniqueAddress& to, WatchMessage message) {
    std::list<WatchMessage>& unsent = unsent_[to];
    if (unsent.size() > 2 * max_)
        ++dropped_;
    else
        unsent.push_back(std::move(message));
}

// --- watching

void ActorWatches::add(const std::shared_ptr<ActorWatch>& watch, const UniqueAddress& node) {
    const auto known = peers_.find(node);
    const std::size_t held = known == peers_.end() ? 0 : known->second.watches.size();
    if (!fits_or_has_share(held + 1, watching_ + 1, max_, reserve_beside(max_))) {
        notices_.emplace_back(watch, ActorFate::Refused);
        return;
    }
    watch->node = node;
    watch->id = next_id_++;
    Peer& peer = peers_[node];
    peer.watches.emplace(watch->id, watch);
    peer.unconfirmed.insert(watch->id);
    ++watching_;
    ++unanswered_;
    queue(node, {Kind::Watch, watch->id, std::string{watch->actor.plain_path()}});
}

std::shared_ptr<ActorWatch> ActorWatches::take_watch(Peer& peer, std::uint64_t id) {
    auto found = peer.watches.extract(id);
    if (!found) return nullptr;
    --watching_;
    unanswered_ -= peer.unconfirmed.erase(id);
    return std::move(found.mapped());
}

void ActorWatches::cancel(const ActorWatch& watch) {
    const auto peer = peers_.find(watch.node);
    if (peer != peers_.end() && take_watch(peer->second, watch.id))
        queue(watch.node, {Kind::Unwatch, watch.id});
}

void ActorWatches::finish(Peer& peer, std::uint64_t id, ActorFate fate, std::string_view reason) {
    auto watch = take_watch(peer, id);
    if (!watch) return;
    if (fate == ActorFate::Ended) watch->reason = reason;
    notices_.emplace_back(std::move(watch), fate);
}

void ActorWatches::finish_all(Peer& peer, ActorFate fate) {
    while (!peer.watches.empty()) finish(peer, peer.watches.begin()->first, fate);
    peer.silent_rounds = 0;
}

// --- being watched

WatchMessage ActorWatches::accept(const UniqueAddress& from, const WatchMessage& watch,
                                  const HandlerOf& handler_of) {
    Peer& peer = peers_[from];
    if (const auto ended = peer.ended.find(watch.id); ended != peer.ended.end())
        return {Kind::Ended, watch.id, ended->second};
    if (peer.handlers.contains(watch.id)) return {Kind::Watching, watch.id};
    const std::size_t held = peer.handlers.size() + peer.ended.size();
    if (!fits_or_has_share(held + 1, watched_ + 1, max_, reserve_beside(max_))) return {Kind::Full, watch.id};
    const std::optional<std::uint64_t> handler = handler_of(watch.text);
    if (!handler) return {Kind::NoHandler, watch.id};
    peer.handlers.emplace(watch.id, *handler);
    by_handler_.emplace(*handler, from, watch.id);
    ++watched_;
    return {Kind::Watching, watch.id};
}

void ActorWatches::release(const UniqueAddress& from, Peer& peer, std::uint64_t id) {
    const auto found = peer.handlers.extract(id);
    if (!found) return;
    by_handler_.erase({found.mapped(), from, id});
    unanswered_ -= peer.ended.erase(id);
    --watched_;
}

void ActorWatches::on_handler_ended(std::uint64_t handler, const std::string& reason,
                                    std::uint64_t replies_before) {
    // The unknown node sorts before all members.
    auto at = by_handler_.lower_bound({handler, UniqueAddress{}, 0});
    for (; at != by_handler_.end() && std::get<0>(*at) == handler; at = by_handler_.erase(at)) {
        const auto& [ignored, node, id] = *at;
        peers_.at(node).ended.emplace(id, reason);
        ++unanswered_;
        queue(node, {Kind::Ended, id, reason, replies_before});
    }
}

// --- both sides

void ActorWatches::receive(const UniqueAddress& from, const WatchMessage& message,
                           const HandlerOf& handler_of) {
    Peer& peer = peers_[from];
    peer.has_answered = true;
    ActorFate fate = ActorFate::Ended;
    switch (message.kind) {
    case Kind::Watch: return queue(from, accept(from, message, handler_of));
    case Kind::Unwatch: return release(from, peer, message.id);
    case Kind::Watching: unanswered_ -= peer.unconfirmed.erase(message.id); return;
    case Kind::NoHandler: fate = ActorFate::NoHandler; break;
    case Kind::Full: fate = ActorFate::Refused; break;
    case Kind::Ended: break;
    }
    finish(peer, message.id, fate, message.text);
    // Also after a refusal: the peer may have accepted a repeated Watch since.
    queue(from, {Kind::Unwatch, message.id});
}

void ActorWatches::on_leaving(const UniqueAddress& node) {
    const auto found = peers_.find(node);
    if (found == peers_.end() || found->second.watches.empty()) return;
    const auto& [id, watch] = *found->second.watches.begin();
    queue(node, {Kind::Watch, id, std::string{watch->actor.plain_path()}});
}

void ActorWatches::on_removed(const UniqueAddress& node) {
    const auto found = peers_.find(node);
    if (found == peers_.end()) return;
    Peer& peer = found->second;
    finish_all(peer, ActorFate::NodeRemoved);
    while (!peer.handlers.empty()) release(node, peer, peer.handlers.begin()->first);
    unsent_.erase(node);
    peers_.erase(found);
}

void ActorWatches::repeat(const std::function<bool(const UniqueAddress&)>& is_reachable) {
    for (auto& [node, peer] : peers_) {
        if (peer.unconfirmed.empty() && peer.ended.empty()) continue;
        if (unsent_.contains(node) || !is_reachable(node)) continue;
        if (!peer.has_answered && ++peer.silent_rounds > silent_rounds_max)
            finish_all(peer, ActorFate::Refused);
        for (const std::uint64_t id : peer.unconfirmed)
            queue(node, {Kind::Watch, id, std::string{peer.watches.at(id)->actor.plain_path()}});
        for (const auto& [id, reason] : peer.ended) queue(node, {Kind::Ended, id, reason});
    }
}

void ActorWatches::flush(const Send& send) {
    for (auto at = unsent_.begin(); at != unsent_.end();) {
        auto& [node, messages] = *at;
        for (int i = 0; i < watch_messages_per_flush && !messages.empty() && send(node, messages.front());
             ++i)
            messages.pop_front();
        at = messages.empty() ? unsent_.erase(at) : std::next(at);
    }
}

} // namespace muster
