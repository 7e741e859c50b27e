// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The state of a HubTransport.
#include "base/fork.hpp"
#include "hub.hpp"
#include "loops/io_loops.hpp"
#include <memory>
#include <muster/transport/hub_transport.hpp>

namespace muster::detail {

struct HubTransport::Impl final : transport::Hub {
    using Hub::Hub;
    /// Any thread. Null once a transport with I/O loops shuts down.
    Hub* hub_of(const Address& peer) { return loops ? loops->hub_of(peer) : this; }
    std::shared_ptr<transport::Association> association_with(const Address& peer) {
        Hub* const hub = hub_of(peer);
        return hub ? hub->table().get(peer) : nullptr;
    }
    /// Whether nobody has `peer` in the registry of an in-process transport. Any thread.
    bool is_unregistered(const Address& peer) const { return pipes && !pipes->contains(peer); }
    bool is_unregistered(const ActorAddress& to) const {
        return pipes && !to.is_nobody() && is_unregistered(to.node());
    }

    const ForkStamp fork_stamp{};
    std::unique_ptr<transport::IoLoops> loops; ///< null: this Hub serves all peers
};

} // namespace muster::detail
