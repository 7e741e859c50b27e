// SPDX-License-Identifier: Apache-2.0
#include "remote_actors.hpp"

#include "protocol.hpp"
#include <caf/actor_config.hpp>
#include <caf/exit_reason.hpp>
#include <caf/make_actor.hpp>
#include <caf/sec.hpp>

namespace caf_bridge {

RemoteActors::RemoteActors(std::shared_ptr<Context> context)
    : context_(std::move(context)), proxies_(context_->system, *this), unit_(&context_->system) {
    unit_.proxy_registry_ptr(&proxies_);
}

std::shared_ptr<Peer> RemoteActors::peer(const muster::UniqueAddress& node) {
    std::unique_lock lock{peers_mutex_};
    if (const auto found = peers_.find(node); found != peers_.end()) return found->second;
    auto made = std::make_shared<Peer>(*context_, node);
    peers_.emplace(node, made);
    lock.unlock();
    const auto forget = [weak = weak_from_this(), node](muster::NodeFate) {
        const auto self = weak.lock();
        if (!self) return;
        const std::scoped_lock held{self->peers_mutex_};
        self->peers_.erase(node);
    };
    context_->node.watch_node(node, forget).detach();
    return made;
}

caf::strong_actor_ptr RemoteActors::make_proxy(caf::node_id node, caf::actor_id id) {
    const auto incarnation = incarnation_of(node);
    if (!incarnation || id == 0) return nullptr;
    muster::ActorAddress target = address_of(*incarnation, id);
    const std::shared_ptr<Peer> owner = peer(*incarnation);
    const auto on_exit = [weak = weak_from_this(), owner, id](muster::ActorFate fate,
                                                              std::string_view reason) {
        if (const auto self = weak.lock())
            self->context_->if_running([&] { self->kill(*owner, id, self->exit_reason_of(fate, reason)); });
    };
    muster::Registration watch = context_->node.watch(target, on_exit);
    caf::actor_config config;
    return caf::make_actor<Proxy, caf::strong_actor_ptr>(id, node, &context_->system, config, context_, owner,
                                                         std::move(target), std::move(watch));
}

caf::strong_actor_ptr RemoteActors::sender(const Peer& peer, caf::actor_id id) {
    caf::strong_actor_ptr& known = senders_[key_of(peer.address, id)];
    if (!known) known = proxy(peer.id, id);
    return known;
}

void RemoteActors::kill(const Peer& peer, caf::actor_id id, caf::error reason) {
    senders_.erase(key_of(peer.address, id));
    proxies_.erase(peer.id, id, std::move(reason));
}

caf::error RemoteActors::exit_reason_of(muster::ActorFate fate, std::string_view reason) {
    switch (fate) {
    case muster::ActorFate::Ended: return decode_exit_reason(unit_, reason);
    case muster::ActorFate::NoHandler: return caf::exit_reason::unknown;
    case muster::ActorFate::Refused: return caf::sec::remote_linking_failed;
    default: return caf::exit_reason::remote_link_unreachable;
    }
}

void RemoteActors::clear() {
    senders_.clear();
    proxies_.clear();
    const std::scoped_lock lock{peers_mutex_};
    peers_.clear();
}

} // namespace caf_bridge
