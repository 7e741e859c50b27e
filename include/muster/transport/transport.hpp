// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How messages and tells leave and reach a node (architecture.md, Associations). Interfaces only; tcp.hpp
/// and inprocess.hpp implement them.
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <muster/actor_address.hpp>
#include <muster/address.hpp>
#include <muster/buffer.hpp>
#include <muster/cluster/failure/peer_health.hpp>
#include <muster/cluster/protocol/gossip_pdu.hpp>
#include <muster/cluster/protocol/messages.hpp>
#include <muster/error.hpp>
#include <muster/sync_function.hpp>
#include <muster/time.hpp>
#include <muster/unique_function.hpp>
#include <muster/wire/tell.hpp>
#include <optional>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

namespace muster {

class ActorLife; // node/actor_life.hpp
namespace detail {
struct Backlog;
struct RouteAccess;
struct TransportAccess;
enum class TransportMedium : std::uint8_t;
} // namespace detail

/// Sends membership messages: best effort, never blocks, never throws. Used on the Runtime's thread.
/// A daemon runs on an application's own through a GossipTransportAdapter.
class GossipTransport {
public:
    virtual ~GossipTransport() = default;
    /// Drops and counts a message that has no route or is for another incarnation than the one there. A full
    /// queue drops its oldest message.
    virtual void send(const Destination& to, const ClusterMessage& message) noexcept = 0;
    /// The reference's form (reference.md): a PDU to an address.
    void send_pdu(const Address& to, const GossipPdu& pdu) noexcept;
};

/// To be thrown by deliver_batch() when it has handled a whole batch and some tells failed. These are
/// counted, and the first is logged.
class TellsFailed : public std::runtime_error {
public:
    TellsFailed(std::size_t failed, std::string_view first_target, const std::string& first_error)
        : std::runtime_error(first_error), failed_(failed), first_target_(first_target) {}
    std::size_t failed() const noexcept { return failed_; }
    const std::string& first_target() const noexcept { return first_target_; }

private:
    std::size_t failed_;
    std::string first_target_;
};

/// Receives tells, on the Runtime's thread, in order per sender and recipient. Override deliver(), and also
/// deliver_batch() to get many tells in one call. Neither must throw: an exception is counted and logged.
class RemoteMessageSink {
public:
    virtual ~RemoteMessageSink() = default;
    /// One tell. The views are valid during the call; copying `payload` keeps its bytes without copying them.
    virtual void deliver(std::string_view target_path, std::string_view manifest, const Slice& payload,
                         std::optional<std::string_view> sender_path) = 0;
    /// Tells that arrived together on one link: at least one, at most some dozens. Every transport calls this
    /// function. An exception other than TellsFailed counts as the failure of all of them. The default calls
    /// deliver() for each tell, also after one has thrown.
    virtual void deliver_batch(std::span<const ReceivedTell> tells);
    /// A member begins to watch `path`, which no handler serves. Returns the life of the sink's actor there,
    /// the same object for each watch. With null, or after an exception, the watcher gets
    /// ActorFate::NoHandler.
    virtual std::shared_ptr<ActorLife> life_of(std::string_view path) {
        static_cast<void>(path);
        return nullptr;
    }
    /// With TcpTransportOptions::io_loops, tells for a sink cross to the Runtime's thread, which limits their
    /// rate. True allows calls of deliver_batch() on the I/O loops as well. Calls for different peers may
    /// then run at the same time; those for one lane of one peer never do, and keep their order. A call that
    /// blocks stalls the whole node, and the sink may be destroyed on an I/O loop. life_of() stays on the
    /// Runtime's thread. The answer must not change.
    virtual bool accepts_calls_on_io_loops() const noexcept { return false; }
};

/// What became of a tell.
enum class TellResult : std::uint8_t {
    Queued,      ///< accepted: is delivered once and in order, or counted if the session ends first
    Full,        ///< the association's byte limit is reached: see async_tell and TellRoute::when_room
    NoRoute,     ///< shut down, or the peer leaves, is quarantined or has an impossible address
    TooLarge,    ///< above tell_bytes_max, or what the peer takes
    Unreachable, ///< of tell_when_room: there was no room, and nobody has answered at that address for
                 ///< connect_timeout
};
std::string_view to_string(TellResult r) noexcept;

/// Which limits apply to a tell that waits for room. Internal.
enum class WaitKind : std::uint8_t {
    Tell,  ///< those of its queue; an ask gets a part of them
    Reply, ///< none, because the node limits its replies and their time. It also outlasts Unreachable.
};

/// Lets the caller of ClusterTransport::tell_when_room take its tell back. Copyable, for any thread, and may
/// outlive the transport. Internal.
class WaitTicket {
public:
    using Done = UniqueFunction<void(TellResult)>;

    /// Of a tell that has not had to wait.
    WaitTicket() noexcept = default;
    explicit WaitTicket(std::function<Done()> withdraw) noexcept : withdraw_(std::move(withdraw)) {}
    /// Returns the tell's callback uncalled, and the tell is never sent. Empty if the tell was accepted or
    /// refused before. Its callback has then run, or runs without a further wait.
    [[nodiscard]] Done withdraw() const { return withdraw_ ? withdraw_() : Done{}; }
    explicit operator bool() const noexcept { return withdraw_ != nullptr; }

private:
    std::function<Done()> withdraw_;
};

/// What became of several tells.
struct TellBatchResult {
    std::size_t queued = 0; ///< how many were accepted: the first ones
    TellResult last{};      ///< Queued: all were accepted; else why the next was not. The rest is untried
};

/// The way to one node, resolved once. An actor system keeps one per remote system, so that a tell needs no
/// look-up. Copyable, for any thread. May outlive the transport, and then answers NoRoute.
class TellRoute {
public:
    class Target; ///< implemented by each transport
    /// Of the callbacks of when_room() that wait for one lane.
    static constexpr std::size_t room_waiters_max = 4096;

    TellRoute() noexcept = default;
    explicit TellRoute(std::shared_ptr<Target> target) noexcept : target_(std::move(target)) {}
    /// Encodes on the calling thread.
    TellResult tell(const Tell& tell) const;
    /// Sends several tells in order, and stops at the first that is not accepted. Costs less than as many
    /// calls of tell().
    TellBatchResult tell_batch(std::span<const Tell> tells) const;
    /// After Full: calls back once, when it is worth sending `refused` again. That is when a quarter of its
    /// queue is free and it fits, or when the answer would be NoRoute; soon, if that is so already. The tell
    /// is neither kept nor sent, and no room is reserved, so the next answer may be Full again.
    ///
    /// The callback runs on the Runtime's thread, never inside this call, and must not throw. Called on a
    /// worker, it calls back there. It never runs if that loop is destroyed first, nor after an error.
    /// Errors: limit_reached (room_waiters_max), closed (this node has stopped, or the route is empty),
    /// invalid_argument (no callback), not_supported (a GossipTransportAdapter).
    result<void> when_room(const Tell& refused, UniqueFunction<void()> callback) const;
    explicit operator bool() const noexcept { return target_ != nullptr; }

private:
    friend struct detail::RouteAccess;
    /// False if it is empty, and in a forked child that lacks the node's threads.
    bool has_usable_target() const noexcept;

    std::shared_ptr<Target> target_;
};
class TellRoute::Target {
public:
    Target() noexcept;
    virtual ~Target() = default;
    virtual TellResult tell(const Tell& tell) = 0;
    virtual TellBatchResult tell_batch(std::span<const Tell> tells);
    /// The default answers Errc::not_supported.
    virtual result<void> when_room(const Tell& refused, UniqueFunction<void()> callback);

private:
    friend class TellRoute;
    std::uint32_t fork_generation_;
};

/// A session that ended before the peer had confirmed every tell that was answered Queued, or that never
/// began although tells were queued for it.
struct SessionEnd {
    enum class Reason : std::uint8_t {
        Removed,   ///< the peer was removed from the cluster or quarantined, or it refuses this node
        Restarted, ///< another incarnation lives at the peer's address, or this node took a new uid
        TimedOut,  ///< the peer acknowledged nothing for session_timeout, or no connection opened
        Lost,      ///< the peer no longer has the session, or violated its protocol
        Shutdown,  ///< this node stopped
    };
    UniqueAddress peer; ///< its uid is 0 if the session never began; then none of the tells was delivered
    Reason reason{};
    /// Tells that may not have been delivered. They are not sent again. They count in
    /// transport.tells.dropped.unconfirmed, or in the counter of their cause if the session never began.
    /// muster's own messages are not among them. If only those were lost, a TransportHandler may get a 0.
    std::uint64_t unconfirmed = 0;
};
std::string_view to_string(SessionEnd::Reason reason) noexcept;

/// What a transport reports to its node. All calls are on the Runtime's thread.
class TransportHandler {
public:
    virtual ~TransportHandler() = default;
    /// `received`: when the bytes arrived. `peer`: the incarnation that the connection's handshake named.
    virtual void on_message(const UniqueAddress& peer, ClusterMessage message, Instant received) = 0;
    virtual void on_link(const UniqueAddress& peer, LinkEvent event) = 0;
    virtual void on_connect_refused(const Address& peer) = 0;
    /// Somebody who may be a member runs at `peer`, which this node dialled, but the handshake failed: for
    /// credentials, a proof, versions, or since a peer of this cluster name refuses it.
    virtual void on_handshake_refused(const Address& peer, const Error& why) {
        static_cast<void>(peer);
        static_cast<void>(why);
    }
    /// A node of this cluster name answered at `dialled`, but advertises `advertised`. It may be this node.
    virtual void on_other_address(const Address& dialled, const Address& advertised) {
        static_cast<void>(dialled);
        static_cast<void>(advertised);
    }
    /// The lookup of `peer`'s host name is slow or has failed temporarily. Not called for a name that does
    /// not exist.
    virtual void on_lookup_delayed(const Address& peer) { static_cast<void>(peer); }
    /// The peer says that it has quarantined this incarnation (protocol.md §15.6). Reported only for
    /// connections that this node dialled, since a process that connects may claim to be any node.
    virtual void on_quarantined_by(const UniqueAddress& peer) = 0;
    /// Whether a member or a seed has this address. All others are strangers: there are limits to the
    /// connections made for them, their places for inbound connections and their memory for unfinished
    /// frames. Must be cheap, since it is asked often under load.
    virtual bool is_acquainted(const Address& address) const {
        static_cast<void>(address);
        return false;
    }
    /// Whether this very incarnation is a member. Its certificate may have expired (protocol.md §16,
    /// Encrypted links).
    virtual bool is_member(const UniqueAddress& node) const {
        static_cast<void>(node);
        return false;
    }
    /// Whether the connection with this incarnation stays for gossip alone (protocol.md §7, Links).
    virtual bool keeps_link(const UniqueAddress& peer) const {
        static_cast<void>(peer);
        return false;
    }
    /// Also called during shutdown(), before it completes. May use the transport.
    virtual void on_session_ended(const SessionEnd& end) { static_cast<void>(end); }
    /// Tells for `peer` have waited for seconds without a connection, handshake or acknowledgement
    /// (protocol.md §12.11). Repeated at least once a second while that lasts.
    virtual void on_stalled(const Address& peer) { static_cast<void>(peer); }
    /// The peer of on_stalled() has responded.
    virtual void on_stall_ended(const Address& peer) { static_cast<void>(peer); }
    /// Internal: a lane to or from a peer is full. Repeated at least once a second while that lasts. Must not
    /// use the transport.
    virtual void on_lane_backlog(const detail::Backlog& sample) { static_cast<void>(sample); }
    /// A handshake named `peer`, which this node has quarantined. The name is not verified.
    virtual void on_quarantined_seen(const UniqueAddress& peer) { static_cast<void>(peer); }
};

/// A transport a whole node runs on. Programs cannot derive from it: for a transport of your own, derive from
/// GossipTransport and use a GossipTransportAdapter.
class ClusterTransport : public GossipTransport {
public:
    /// This node. The uid changes only through renew_incarnation().
    virtual UniqueAddress self() const = 0;
    /// Begins to accept and to deliver; until then everything incoming waits. `handler` and `sink` must
    /// outlive the transport's shutdown.
    virtual void start(TransportHandler& handler, std::shared_ptr<RemoteMessageSink> sink) = 0;
    /// Any thread; tell() and route() return at once. `to` needs no connection yet: the association opens on
    /// demand.
    virtual TellResult tell(const Address& to, const Tell& tell) = 0;
    virtual TellRoute route(const Address& to) = 0;
    /// tell(to.node(), tell) for a tell whose target_path is to.path(). A transport overrides it to use what
    /// `to` has cached.
    virtual TellResult tell_actor(const ActorAddress& to, const Tell& tell) {
        return this->tell(to.node(), tell);
    }
    /// Waits for room. Calls `done` on the Runtime's thread with Queued, or with NoRoute, TooLarge or
    /// Unreachable. Any thread. The tells to one recipient keep their order. The answer is Full beyond the
    /// limits of waiting tells, and for an ask that would wait in vain. Programs use async_tell instead.
    virtual WaitTicket tell_when_room(const Address& to, const Tell& tell, WaitTicket::Done done,
                                      WaitKind kind = WaitKind::Tell) = 0;
    /// Drops messages from and to this incarnation from now on, and tells it so unless `harmless`.
    virtual void quarantine(const UniqueAddress& node, bool harmless) = 0;
    /// Says that this incarnation is a member. If a former one at its address was quarantined, tells to the
    /// address are for this one from now on.
    virtual void expect(const UniqueAddress& node) { static_cast<void>(node); }
    /// Whether a peer may live elsewhere than it says, so that prove() is worth calling. False: every peer
    /// counts as proven (a transport without connections, which cannot be lied to about addresses).
    virtual bool proves_addresses() const noexcept { return false; }
    /// Whether a new connection takes milliseconds of both ends' CPU.
    virtual bool is_encrypted() const noexcept { return false; }
    /// Asks which incarnation lives at `node`'s address. on_link(Answered) reports the one that answers;
    /// without an answer there is no report.
    virtual void prove(const UniqueAddress& node) { static_cast<void>(node); }
    /// Dials exactly this incarnation once. on_link() reports ReconnectRefused, Answered for whoever answers,
    /// or nothing. If it answers, a link on which nothing comes from it is given up (protocol.md §12.8).
    virtual void probe(const UniqueAddress& node) { static_cast<void>(node); }
    /// For status: a look-up and some numbers. Zeros when nothing was ever sent to `peer` or came from there.
    virtual PeerTraffic traffic(const Address& peer) {
        static_cast<void>(peer);
        return {};
    }
    /// The uid under which this transport could go on and prove itself. Nothing: any will do.
    virtual std::optional<Uid> next_incarnation() { return std::nullopt; }
    /// Closes all connections and goes on under another uid (protocol.md §5.6, first seed).
    virtual void renew_incarnation(Uid uid) = 0;
    /// Waits until peers have confirmed the accepted tells, says Goodbye{stopping} and closes everything.
    /// Calls `done` once, at `deadline` at the latest.
    virtual void shutdown(Instant deadline, UniqueFunction<void()> done) = 0;

private:
    friend struct detail::TransportAccess;
    virtual detail::TransportMedium medium() const noexcept = 0;
    /// As tell_actor(), for a tell without priority on the Runtime's thread. It needs fewer atomic
    /// operations.
    virtual TellResult tell_from_loop(const ActorAddress& to, const Tell& tell) {
        return tell_actor(to, tell);
    }
};

} // namespace muster
