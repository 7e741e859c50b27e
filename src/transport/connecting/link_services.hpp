// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a link needs from the transport around it.
#include "transport/link/link.hpp"
#include "transport/receiving/inbound_sessions.hpp"

namespace muster::transport {

class LiveLink;

/// The events of a link that concern other links or associations. Runtime's thread.
class LinkObserver {
public:
    using Settled = UniqueFunction<void(Verdict verdict, const std::optional<UniqueAddress>& owner)>;

    /// An accepted link has completed its handshake.
    virtual void inbound_established(LiveLink& link) = 0;
    /// The peer that opened `link` lives at its address, so this node may send on it.
    virtual void inbound_proven(const std::shared_ptr<LiveLink>& link) = 0;
    /// An accepted link has become the silent connection of its peer.
    virtual void inbound_silent(LiveLink& link) = 0;
    /// An accepted link has ended, and is about to report that.
    virtual void inbound_ended(LiveLink& link) = 0;
    virtual void peer_stops(const UniqueAddress& peer) = 0;
    /// A link answers a membership message by itself.
    virtual void answer(const UniqueAddress& peer, const ClusterMessage& message) = 0;
    /// `peer` claims the address of another incarnation.
    virtual void claimed(const UniqueAddress& peer, Settled done) = 0;

protected:
    ~LinkObserver() = default;
};

/// All of them live as long as the context.
struct LinkServices {
    Context& context;
    NodeView& node;
    LinkObserver& observer;
    InboundSessions& sessions;
};

} // namespace muster::transport
