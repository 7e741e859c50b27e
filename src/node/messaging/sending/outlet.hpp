// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Outlet: gathers what one worker sends, and passes it on when the worker's running handlers have returned.
///
/// A peer's queue is shared with other threads, so a lock and a wake-up for each tell would cost more than
/// the tell. A worker therefore writes into a buffer of its own for each peer, and *flushes* these buffers
/// once per loop iteration. The first tell after a flush posts the next flush, so no tell stays behind.
///
/// The worker's tells to one recipient keep their order. A tell that waits for room in a peer's queue flushes
/// the earlier ones first. While tells wait for a mailbox of this node, later ordinary ones to the same
/// recipient are refused.
///
/// While anything waits, the loop's RoomWaker is armed, or it has posted a *round*. A round arms it again,
/// and then offers the first tell of each line. Each refusal asks the cause of it for a wake-up.
#include "base/actor_access.hpp"
#include "local_tells.hpp"
#include "transport/teller.hpp"

#include "transport/waiting_room.hpp"
#include <boost/unordered/unordered_flat_map.hpp>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

namespace muster {

/// The worker's thread.
class Outlet final : public std::enable_shared_from_this<Outlet>, private transport::WaitingRoom::Queues {
public:
    Outlet(net::Runtime& worker, std::shared_ptr<SendPort> port, std::size_t loop);

    /// Any thread.
    bool belongs_to(const net::Runtime* worker) const noexcept { return &worker_ == worker; }
    LoopMessaging& loop() const noexcept { return loop_; }
    Instant now() const noexcept { return worker_.monotonic_now(); }
    /// Runs `action` on the worker, also after the node has stopped. Any thread.
    void post(UniqueFunction<void()> action) const;

    TellResult tell(const Address& to, const Tell& tell);
    /// `tell.target_path` is `to.path()`.
    TellResult tell_actor(const ActorAddress& to, const Tell& tell);
    /// As ClusterTransport::tell_when_room, but `done` may be called on this worker.
    WaitTicket tell_when_room(const Address& to, const Tell& tell, WaitTicket::Done done);
    /// As TellRoute::when_room, for a tell that is_local().
    result<void> when_room(const Tell& refused, UniqueFunction<void()> callback);
    /// Whether `tell` goes straight to a queue of this node, without the transport.
    bool is_local(const Address& to, const Tell& tell) {
        return peer_at(to).is_self && local_.is_ordinary(tell);
    }
    /// As LocalTells::waits_for_node_loop.
    bool waits_for_node_loop(const Tell& tell) { return local_.waits_for_node_loop(tell); }
    /// Keeps `token` until everything sent so far is in its peer's queue, or was delivered on this node.
    void keep_until_sent(mail::Token token);
    void flush();
    /// Forgets the peers that got no tell since the last call.
    void trim();

private:
    struct Peer {
        std::unique_ptr<Teller> teller;
        bool is_self = false;
        bool has_gathered = false;
        bool was_used = true;
    };
    struct KnownNode {
        ActorAddress actor; ///< keeps its node
        Peer* peer = nullptr;
    };
    using WaitingRoom = transport::WaitingRoom;

    Peer& peer_at(const Address& address);
    TellResult send(Peer& peer, const Tell& tell);
    bool is_behind_waiting(const Tell& tell);
    void post_flush();
    WaitingRoom& room();
    bool has_room_or_wakes(const Tell& tell);
    void begin_wait(const Tell& refused);
    void arm_waker();
    void begin_round();
    void retry_waiting();
    /// Any thread.
    WaitTicket::Done withdraw(WaitingRoom::Number number);
    /// Each recipient has room of its own.
    WaitingRoom::Queue queue_of(const WaitingRoom::Call& call) noexcept override {
        return static_cast<WaitingRoom::Queue>(call.flow());
    }
    std::optional<TellResult> offer(const WaitingRoom::Call& call) override;

    net::Runtime& worker_;
    const std::shared_ptr<SendPort> port_;
    LoopMessaging& loop_; ///< kept by port_
    LocalTells local_;
    std::map<Address, Peer> peers_;
    std::pair<const Address, Peer>* last_peer_ = nullptr; ///< in peers_; replies to one node come in series
    boost::unordered_flat_map<const detail::ActorNode*, KnownNode> known_nodes_;
    std::vector<Peer*> gathering_;
    bool is_flush_posted_ = false;
    bool is_waiting_ = false;         ///< always while room_ has calls
    bool is_retry_posted_ = false;    ///< for the rest of a round
    std::size_t unoffered_lines_ = 0; ///< at least those that this round has yet to offer
    const Tell* offered_ = nullptr;   ///< the first of its line, while it is sent
    WaitingRoom::Calls ended_;        ///< whose callbacks have yet to run
    std::recursive_mutex mutex_;      ///< of room_. A mailbox that drops an offered tell may tell in turn.
    std::optional<WaitingRoom> room_; ///< for the mailboxes of this node; made when the first tell waits
};

} // namespace muster
