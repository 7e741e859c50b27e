// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The private interface between a node and a HubTransport (transport.md, The interface to the node).
///
/// NodeHooks extends the public TransportHandler, and TransportControl the public ClusterTransport. Either
/// side works without the other: a GossipTransportAdapter has no control, and a transport may run without a
/// daemon. All calls are made on the node's loop.
#include "base/dropped_asks.hpp"
#include "cluster/failure/local_health.hpp"
#include "cluster/protocol/own_side.hpp"
#include "loop_receiver.hpp"
#include "wire/pause_rules.hpp"
#include "wire/service_frames.hpp"
#include "wire/session_frames.hpp"
#include <atomic>

namespace muster::wire {
struct ExcessBudget;
class ShapeDirectory;
} // namespace muster::wire

namespace muster::detail {

/// What carries a transport's messages.
enum class TransportMedium : std::uint8_t {
    Network,
    Memory,
    OwnCarrier, ///< an application's GossipTransport, which carries no tells
};

/// The private part of ClusterTransport.
struct TransportAccess {
    static TransportMedium medium(const ClusterTransport& transport) noexcept { return transport.medium(); }
    static TellResult tell_from_loop(ClusterTransport& transport, const ActorAddress& to, const Tell& tell) {
        return transport.tell_from_loop(to, tell);
    }
};

} // namespace muster::detail

namespace muster::transport {

/// False for a GossipTransportAdapter. Any thread.
inline bool carries_tells(const ClusterTransport& transport) noexcept {
    return muster::detail::TransportAccess::medium(transport) != muster::detail::TransportMedium::OwnCarrier;
}
/// Whether peers dial the transport's host. Otherwise its address says nothing about its reach. Any thread.
inline bool uses_network(const ClusterTransport& transport) noexcept {
    return muster::detail::TransportAccess::medium(transport) == muster::detail::TransportMedium::Network;
}

class FlushReport;

/// The receiver of one wire::ServiceFrame. `fields` are the bytes after the frame's number, and are valid
/// during the call.
class FrameService {
public:
    /// It may send.
    virtual void on_frame(const UniqueAddress& peer, std::span<const std::byte> fields) = 0;
    /// See TransportControl::send_frame(). It may send.
    virtual void on_unsent(const UniqueAddress& /*to*/, std::span<const std::byte> /*fields*/) {}
    /// `peer` has answered a handshake at its address, so frames on an earlier connection may be lost. Also
    /// called when a frame is dropped because `peer` lacks the feature. It must not use the transport.
    virtual void on_link(const UniqueAddress& /*peer*/, bool /*has_feature*/) {}

protected:
    ~FrameService() = default;
};

/// The calls that a node makes to its HubTransport beyond the public ClusterTransport.
class TransportControl {
public:
    /// Offers the frame's feature to all peers. Call it inside NodeHooks::attach(), once for a frame.
    /// `service` must live as long as the handler.
    virtual void add_service(const wire::ServiceFrame& frame, FrameService& service) = 0;
    /// Sends a frame that was added, with best effort, as a membership message. A frame that may not dial
    /// needs an open connection with `to` that has the feature. Without one, either this returns false, or
    /// FrameService::on_unsent() follows.
    virtual bool send_frame(const wire::ServiceFrame& frame, const UniqueAddress& to,
                            std::span<const std::byte> fields) = 0;

    /// For the first round of a leave: pauses these recipients at all peers, in place of the last call's.
    virtual void pause_senders(const wire::PauseRules& rules) = 0;
    /// For the second round: has all peers refuse further tells of the application to this node. Call it
    /// once.
    virtual void close_intake() = 0;
    /// After close_intake(): adds the sessions whose tells are undelivered or on their way. `count` is
    /// complete from when_settled() on.
    virtual void count_last_senders(const std::shared_ptr<std::atomic<std::size_t>>& count) = 0;
    /// The application's tells to `leaver`, which may be this node, answer NoRoute until another incarnation
    /// has its address. Replies go on.
    virtual void refuse_tells_to(const UniqueAddress& leaver) = 0;
    /// From now on the ordinary tells of peers are neither delivered nor confirmed (protocol.md §17).
    /// Replies, priority tells and the node's tells to itself go on. A second call does nothing.
    virtual void stop_intake() = 0;

    /// Sets the state from which all later handshakes make their side reports (protocol.md §5.14).
    virtual void set_own_side(const OwnSide& side) = 0;

    /// Keeps a silent connection to a few of `monitors` (sorted), and closes those to other peers
    /// (transport.md, Silent connections). It dials only within this call, so call it about once a second.
    virtual void keep_silent_connections(std::span<const UniqueAddress> monitors) = 0;

    /// What this process lacks now to open or accept a connection, apart from its reserve of descriptors. It
    /// costs two system calls.
    virtual std::optional<Errc> shortage() = 0;
    /// For the lanes that the node has beside those of the transport.
    virtual std::shared_ptr<wire::ExcessBudget> excess_budget() const = 0;

    /// The I/O loops. If there are none, when_settled() and after_replies() call their action at once.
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
    virtual void after_replies(const Address& peer, UniqueFunction<void()> action) = 0;

    /// Marks the tells to peers that are unconfirmed in `lane` now, or wait for room there. From
    /// when_settled() on, `report` says what becomes of them. A further call moves the marks, and must pass
    /// the same report.
    virtual void mark_tells(const std::shared_ptr<FlushReport>& report, wire::Lane lane) = 0;

protected:
    ~TransportControl() = default;
};

/// The calls that a HubTransport makes to its node beyond the public TransportHandler. A handler that
/// does not implement NodeHooks gets the defaults.
class NodeHooks {
public:
    /// When the transport starts. `control` lives as long as the transport. This call may only add services.
    virtual void attach(TransportControl& /*control*/) {}
    /// Once, when the transport starts. Null: it sends no declarations, and ignores those of peers.
    virtual std::shared_ptr<wire::ShapeDirectory> shapes() const { return nullptr; }
    /// Asks that were answered Queued have been dropped unsent, or unconfirmed at a session's timeout.
    virtual void on_asks_dropped(const muster::detail::DroppedAsks& /*asks*/) {}
    /// The handshake of a dial was refused by either side, or broke off. `cause` is for users, and may quote
    /// the peer. It comes before the report of the asks that are dropped for it.
    virtual void on_handshake_failed(const Address& /*peer*/, std::string_view /*cause*/) {}
    /// `peer` has stopped, and the sink has had all of its tells that have arrived. Not called if the peer
    /// had no session with this node, or if its Goodbye is lost.
    virtual void on_last_tell_delivered(const UniqueAddress& /*peer*/) {}
    /// A dial has failed inside this process, with no_descriptors or no_memory.
    virtual void on_dial_lacked_resources(const Address& /*peer*/, Errc /*lack*/) {}
    /// `peer`, which has not proven its address, says that it has quarantined this node.
    virtual void on_quarantine_claimed(const UniqueAddress& /*peer*/) {}
    /// `peer` was dialled and has described its side, but one of the two nodes has quarantined the other.
    virtual void on_side_report(const UniqueAddress& /*peer*/, const SideReport& /*report*/) {}

    // --- local health (protocol.md §12.9)
    /// The factor by which the node stretches its waits because it is late itself. At least 1.
    virtual unsigned patience() const noexcept { return 1; }
    /// Takes one connection from the node's dial budget. False: there is none now, which the node counts.
    virtual bool may_dial_extra(DialPriority /*priority*/) { return true; }

    // --- I/O loops (io-loops.md)
    /// Null: all tells take the detour, unless the sink accepts calls on I/O loops.
    virtual std::unique_ptr<LoopReceiver> make_receiver(net::Runtime& /*io_loop*/) { return nullptr; }
    /// Hands the tells that the sink has gathered on the node's loop to their recipients' queues.
    virtual void publish_detoured() noexcept {}
    /// How often the loops are probed, and how long they may take to reply.
    virtual Duration io_loop_probe_interval() const noexcept { return std::chrono::milliseconds{100}; }
    /// A loop has not replied in time. The transport reports nothing until on_io_loops_replied().
    virtual void on_io_loop_stalled() {}
    /// All loops have replied to the probe that was sent at `sent`.
    virtual void on_io_loops_replied(Instant /*sent*/) {}

protected:
    ~NodeHooks() = default;
};

} // namespace muster::transport
