// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What rounds need from the senders and hosts of routed messages.
#include "../ids.hpp"

namespace muster::sharding {

class RoundPort {
public:
    virtual ~RoundPort() = default;

    /// The shard's messages go to `owner` as in 0.3.0, once none of a tenure is unconfirmed. NodeId::None, or
    /// a node that is no peer, pauses the shard.
    virtual void route(Shard shard, NodeId owner) = 0;
    /// Messages go to tenures again.
    virtual void end_rounds() = 0;
    /// Drops the unconfirmed messages to tenures whose host is gone, or all. True if none is left.
    virtual bool abandon_tenures(bool all) = 0;
    /// The sequence number of the last message to `host`; 0 if there was none.
    virtual std::uint64_t last_sent(NodeId host) = 0;
    virtual std::uint64_t last_handled(NodeId sender) = 0;
    /// Sends an empty message with the next sequence number.
    virtual void send_marker(NodeId host) = 0;
};

} // namespace muster::sharding
