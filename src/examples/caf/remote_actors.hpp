// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The actors of other nodes that this process knows.
#include "proxy.hpp"
#include <caf/proxy_registry.hpp>
#include <caf/scoped_execution_unit.hpp>

namespace caf_bridge {

/// Keeps a proxy until its actor exits, and a Peer until it is removed. Thread-safe.
///
/// A message can be faster than the gossip about its node. muster waits at most 5 s for an unknown node, so
/// a watch that ends for that reason is repeated.
class RemoteActors final : public caf::proxy_registry::backend,
                           public std::enable_shared_from_this<RemoteActors> {
public:
    explicit RemoteActors(std::shared_ptr<Context> context);

    std::shared_ptr<Peer> peer(const muster::UniqueAddress& node);
    caf::strong_actor_ptr proxy(const caf::node_id& node, caf::actor_id id) {
        return proxies_.get_or_put(node, id);
    }
    /// proxy(), without CAF's search and its lock for all peers. Only inside Context::if_running.
    caf::strong_actor_ptr sender(const Peer& peer, caf::actor_id id);
    /// For deserializers, which turn handles into proxies with it.
    caf::execution_unit& unit() noexcept { return unit_; }
    /// Kills all proxies. Only after Context::stop.
    void clear();

    caf::strong_actor_ptr make_proxy(caf::node_id node, caf::actor_id id) override;
    void set_last_hop(caf::node_id* /*node*/) override {} // all members reach each other directly

private:
    using SenderKey = std::array<std::uint64_t, 3>;
    using Retry = std::function<void(RemoteActors&, std::chrono::milliseconds waited)>;
    /// Some of proxies_. Peers rarely share one, so I/O loops rarely wait for each other.
    struct alignas(64) Senders {
        std::mutex mutex;
        boost::unordered_flat_map<SenderKey, caf::strong_actor_ptr> known;
    };

    Senders& senders_of(const Peer& peer) noexcept {
        return senders_[peer.address.key().low % senders_.size()];
    }
    static SenderKey key_of(const muster::UniqueAddress& node, caf::actor_id id) noexcept {
        return {node.key().low, node.key().high, id};
    }
    // `waited` is the time since the first attempt.
    void watch_peer(const muster::UniqueAddress& node, std::chrono::milliseconds waited);
    muster::Registration watch_actor(const std::shared_ptr<Peer>& owner, caf::actor_id id,
                                     std::chrono::milliseconds waited);
    /// Calls `retry` later inside Context::if_running, with the new `waited`. False, without a call, if
    /// `node` is known to be removed or Limits::watch_timeout is over.
    bool retry_later(const muster::UniqueAddress& node, std::chrono::milliseconds waited, Retry retry);
    void kill(const Peer& peer, caf::actor_id id, caf::error reason);
    caf::error exit_reason_of(muster::ActorFate fate, std::string_view reason);

    const std::shared_ptr<Context> context_;
    std::mutex peers_mutex_;
    std::map<muster::UniqueAddress, std::shared_ptr<Peer>> peers_;
    caf::proxy_registry proxies_;
    std::array<Senders, 64> senders_;
    caf::scoped_execution_unit unit_;
};

} // namespace caf_bridge
