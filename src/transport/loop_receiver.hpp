// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How a node receives tells on the I/O loops of its transport (io-loops.md, Delivery).
///
/// An *I/O loop* serves the connections of some peers. The *node's loop* is the thread of the Runtime. A
/// *lane* is one of the three ordered streams of tells from a peer. A tell that needs the node's loop takes
/// the *detour* of its lane, a queue to that loop, where it is given to the transport's sink. A *fence*
/// pauses the lane until its detour is empty, so that no later tell overtakes one that is on the detour.
#include <memory>
#include <muster/net/runtime.hpp>
#include <muster/transport/transport.hpp>
#include <span>

namespace muster::transport {

/// One lane's way to the node's loop. The thread of its I/O loop.
class Detour {
public:
    /// Copies the texts and keeps the payload. Tells of one detour stay in order.
    virtual void add(const ReceivedTell& tell) = 0;
    /// Whether the sink has had every added tell, and NodeHooks::publish_detoured() has followed.
    virtual bool is_empty() const noexcept = 0;
    /// The caller must add() the rest of its present batch.
    virtual void fence() = 0;

protected:
    ~Detour() = default;
};

/// Receives the tells of one lane. The thread of its I/O loop.
class LaneReceiver {
public:
    virtual ~LaneReceiver() = default;
    /// Delivers what it can on this loop, and adds the other tells to `detour`. All tells have the same
    /// sender and gate, neither of which is null, but the sender's uid may differ from that of an earlier
    /// batch. Not called during a fence. It may throw as RemoteMessageSink::deliver_batch() does.
    virtual void receive(std::span<const ReceivedTell> tells, Detour& detour) = 0;
};

/// Receives tells on one I/O loop. It outlives its lanes. Used and destroyed on the thread of that loop, or
/// after the loop has stopped, and perhaps after the node has ended.
class LoopReceiver {
public:
    virtual ~LoopReceiver() = default;
    /// An idle lane's receiver is destroyed, and made again for its next tell.
    virtual std::unique_ptr<LaneReceiver> open_lane() = 0;
    /// Hands the tells that the lanes have gathered to their recipients' queues. Called in each iteration of
    /// the loop that had tells, and before the node's loop gets anything that must not overtake them.
    virtual void flush() noexcept = 0;
};

} // namespace muster::transport
