// SPDX-License-Identifier: Apache-2.0
#include "remote_actors.hpp"

#include "protocol.hpp"
#include <algorithm>
#include <caf/actor_config.hpp>
#include <caf/exit_reason.hpp>
#include <caf/make_actor.hpp>
#include <caf/sec.hpp>

namespace caf_bridge {
namespace {

constexpr std::chrono::milliseconds rewatch_delay_min{50};
constexpr std::chrono::milliseconds rewatch_delay_max{1000};

} // namespace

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
    watch_peer(node, {});
    return made;
}

void RemoteActors::watch_peer(const muster::UniqueAddress& node, std::chrono::milliseconds waited) {
    const auto retry = [node](RemoteActors& self, std::chrono::milliseconds total) {
        self.watch_peer(node, total);
    };
    const auto forget = [weak = weak_from_this(), node, waited, retry](muster::NodeFate) {
        const auto self = weak.lock();
        if (!self || self->retry_later(node, waited, retry)) return;
        const std::scoped_lock lock{self->peers_mutex_};
        self->peers_.erase(node);
    };
    context_->node.watch_node(node, forget).detach();
}

muster::Registration RemoteActors::watch_actor(const std::shared_ptr<Peer>& owner, caf::actor_id id,
                                               std::chrono::milliseconds waited) {
    // The watch itself waits some seconds for an unknown node, which counts too.
    const auto began = std::chrono::steady_clock::now() - waited;
    const auto on_end = [weak = weak_from_this(), owner, id, began](muster::ActorFate fate,
                                                                    std::string_view reason) {
        const auto self = weak.lock();
        if (!self) return;
        const auto retry = [owner, id](RemoteActors& actors, std::chrono::milliseconds total) {
            if (const caf::strong_actor_ptr known = actors.proxies_.get(owner->id, id))
                static_cast<Proxy*>(known->get())->replace_watch(actors.watch_actor(owner, id, total));
        };
        const bool may_live = fate == muster::ActorFate::NodeRemoved || fate == muster::ActorFate::Refused;
        const auto elapsed =
            std::chrono::floor<std::chrono::milliseconds>(std::chrono::steady_clock::now() - began);
        if (may_live && self->retry_later(owner->address, elapsed, retry)) return;
        self->context_->if_running([&] { self->kill(*owner, id, self->exit_reason_of(fate, reason)); });
    };
    return context_->node.watch(address_of(owner->address, id), on_end);
}

bool RemoteActors::retry_later(const muster::UniqueAddress& node, std::chrono::milliseconds waited,
                               Retry retry) {
    const std::chrono::milliseconds left = context_->flow->limits().watch_timeout - waited;
    if (left.count() <= 0 || context_->services.snapshot().state->latest().is_tombstoned(node)) return false;
    const auto delay = std::min(left, std::clamp(waited, rewatch_delay_min, rewatch_delay_max));
    const auto call = [weak = weak_from_this(), retry = std::move(retry), total = waited + delay] {
        if (const auto self = weak.lock()) self->context_->if_running([&] { retry(*self, total); });
    };
    context_->services.call_after(delay, call).detach();
    return true;
}

caf::strong_actor_ptr RemoteActors::make_proxy(caf::node_id node, caf::actor_id id) {
    const auto incarnation = incarnation_of(node);
    if (!incarnation || id == 0) return nullptr;
    const std::shared_ptr<Peer> owner = peer(*incarnation);
    caf::actor_config config;
    return caf::make_actor<Proxy, caf::strong_actor_ptr>(id, node, &context_->system, config, context_, owner,
                                                         address_of(*incarnation, id),
                                                         watch_actor(owner, id, {}));
}

caf::strong_actor_ptr RemoteActors::sender(const Peer& peer, caf::actor_id id) {
    Senders& senders = senders_of(peer);
    const std::scoped_lock lock{senders.mutex};
    caf::strong_actor_ptr& known = senders.known[key_of(peer.address, id)];
    if (!known) known = proxy(peer.id, id);
    return known;
}

void RemoteActors::kill(const Peer& peer, caf::actor_id id, caf::error reason) {
    proxies_.erase(peer.id, id, std::move(reason));

    // Only now, or sender() could note the dead proxy again.
    caf::strong_actor_ptr dead; // released without the lock
    Senders& senders = senders_of(peer);
    const std::scoped_lock lock{senders.mutex};
    const auto found = senders.known.find(key_of(peer.address, id));
    if (found == senders.known.end()) return;
    dead.swap(found->second);
    senders.known.erase(found);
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
    for (Senders& senders : senders_) senders.known.clear();
    proxies_.clear();
    const std::scoped_lock lock{peers_mutex_};
    peers_.clear();
}

} // namespace caf_bridge
