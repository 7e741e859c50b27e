// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Proxy: the local stand-in for an actor of another node.
#include "context.hpp"
#include <caf/actor_proxy.hpp>

namespace caf_bridge {

/// One incarnation of another node.
struct Peer {
    Peer(Context& context, const muster::UniqueAddress& incarnation);

    const muster::UniqueAddress address;
    const caf::node_id id;
    Outlet outlet;
    const std::shared_ptr<Backlog> backlog;
};

/// Sends what it gets to its actor. CAF's monitors and links attach to the proxy, which is killed with the
/// actor's exit reason.
class Proxy final : public caf::actor_proxy {
public:
    /// `watch` is that of `target`, and kills the proxy.
    Proxy(caf::actor_config& config, std::shared_ptr<Context> context, std::shared_ptr<Peer> peer,
          muster::ActorAddress target, muster::Registration watch);

    void enqueue(caf::mailbox_element_ptr element, caf::execution_unit* unit) override;
    bool add_backlink(caf::abstract_actor* other) override;
    bool remove_backlink(caf::abstract_actor* other) override;
    void kill_proxy(caf::execution_unit* unit, caf::error reason) override;
    /// Only on the node's loop, inside Context::if_running.
    void replace_watch(muster::Registration watch) noexcept { watch_ = std::move(watch); }

private:
    caf::error send(caf::mailbox_element& element);
    void send_link(std::string_view manifest, caf::abstract_actor& other);
    bool is_local(const caf::strong_actor_ptr& actor) const;
    bool is_exit_of_link(const caf::mailbox_element& element) const;

    const std::shared_ptr<Context> context_;
    const std::shared_ptr<Peer> peer_;
    const muster::ActorAddress target_;
    muster::Registration watch_;
};

} // namespace caf_bridge
