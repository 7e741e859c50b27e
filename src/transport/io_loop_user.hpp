// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a node and a transport with I/O loops know of each other (io-loops.md).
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
    /// Whether the sink has had every added tell, and IoLoopUser::publish_detoured() has followed.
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

/// The transport's side. The node's loop.
class IoLoopControl {
public:
    virtual std::span<net::Runtime* const> loops() const noexcept = 0;
    /// Whether that loop has not yet replied to the last probe.
    virtual bool owes_reply(std::size_t loop) const = 0;
    /// Calls `action` once the loops have executed every quarantine(), expect(), renew_incarnation() and
    /// stop_intake() so far. Of a quarantined peer only replies are delivered after that. It may be inside
    /// this call. Actions keep their order. They are dropped if the transport is destroyed before its
    /// shutdown.
    virtual void when_settled(UniqueFunction<void()> action) = 0;
    /// Calls `action` once the replies of `peer` that now wait on a detour have been delivered, perhaps
    /// inside this call. The actions for one peer keep their order. They are dropped if the transport stops
    /// first.
    virtual void after_replies(const UniqueAddress& peer, UniqueFunction<void()> action) = 0;

protected:
    ~IoLoopControl() = default;
};

/// The node's side, which a TransportHandler may implement. Without it, all tells take the detour unless the
/// sink accepts calls on I/O loops. The node's loop.
class IoLoopUser {
public:
    /// When the transport starts. `control` lives as long as the transport.
    virtual void attach_io_loops(IoLoopControl& control) = 0;
    virtual std::unique_ptr<LoopReceiver> make_receiver(net::Runtime& io_loop) = 0;
    /// Hands the tells that the sink has gathered on the node's loop to their recipients' queues.
    virtual void publish_detoured() noexcept = 0;

    /// How often the loops are probed, and how long they may take to reply.
    virtual Duration io_loop_probe_interval() const noexcept = 0;
    /// A loop has not replied in time. The transport reports nothing until on_io_loops_replied().
    virtual void on_io_loop_stalled() = 0;
    /// All loops have replied to the probe that was sent at `sent`.
    virtual void on_io_loops_replied(Instant sent) = 0;

protected:
    ~IoLoopUser() = default;
};

} // namespace muster::transport
