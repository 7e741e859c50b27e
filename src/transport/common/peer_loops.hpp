// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the parts on the node's loop use of the I/O loops (io-loops.md, Accepted connections).
#include "wire/extensions.hpp"
#include <memory>
#include <muster/net/runtime.hpp>

namespace muster::transport {

/// The node's loop.
class PeerLoops {
public:
    /// False for this node's own address, and for one that cannot be a peer's.
    virtual bool serves(const Address& address) const noexcept = 0;
    /// Moves an accepted connection, on which nothing is in flight, to the loop of the `peer` that its Hello
    /// names. `received` is all that was read from it.
    virtual void hand_over(UniqueAddress peer, std::shared_ptr<net::Connection> connection,
                           Slice received) = 0;
    /// Whether one of the loops answers the knock (Guard::hear_knocks).
    virtual net::Task<bool> answer_knock(wire::Token held, wire::Token challenge) = 0;

protected:
    ~PeerLoops() = default;
};

} // namespace muster::transport
