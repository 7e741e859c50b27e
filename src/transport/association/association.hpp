// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What is sent to one peer: connects on demand, writes what is queued, and starts again after a loss.
#include "link_writer.hpp"
#include "transport/connecting/dialler.hpp"

namespace muster::transport {

class Association;

/// Runtime's thread.
class AssociationObserver {
public:
    /// The association has a coroutine from now on, or no longer.
    virtual void runs(Association& association) = 0;
    virtual void rests(Association& association) = 0;
    /// An attempt to connect for an answer to a non-member is over.
    virtual void stranger_dial_ended() = 0;

protected:
    ~AssociationObserver() = default;
};

struct AssociationServices {
    DialServices dial;
    AssociationObserver& observer;
};

/// Owns the queues for one address. One coroutine, run(), gets a link from the Dialler and lets a LinkWriter
/// serve it. An idle association has no connection, no coroutine and no chunk, and takes under 2 KiB, plus
/// 0.6 KiB for each lane that it has used.
///
/// tells() and route() may be used from any thread, also when the transport is gone. Everything else belongs
/// to the Runtime's thread.
class Association final : public QueueOwner, private DiallingObserver {
public:
    using State = Dialling::State;

    Association(const AssociationServices& services, Address address);

    TellQueues& tells() noexcept { return outgoing_.tells; }
    TellRoute route() { return TellRoute{{shared_from_this(), &outgoing_.tells}}; }

    const Address& address() const noexcept { return address_; }
    State state() const noexcept { return dialler_.dialling().state(); }
    Resident& resident() noexcept { return dialler_.dialling().resident(); }
    Dialler& dialler() noexcept { return dialler_; }

    /// `to`: write it to that incarnation only.
    void send(std::optional<Uid> to, MessageLane lane, OutgoingMessage message);
    /// The next attempt to connect is for an answer to a stranger: one of a limited number, with less time,
    /// and not repeated.
    void dial_once();
    /// Call before send().
    void dial_for(Dialling::Purpose purpose) noexcept { dialler_.dialling().queued(purpose); }
    /// Makes run() look, or starts it.
    void kick() override;
    bool send_directly() noexcept override {
        return outgoing_.idle_writer && outgoing_.idle_writer->send_directly();
    }
    /// Makes run() look, if it runs.
    void notify();

    /// A handshake of this peer arrived from the other side: it is alive, so a wait to reconnect is over.
    void seen_alive(const UniqueAddress& peer);
    /// If `node` is the incarnation this association leads to: drops what is queued and answers NoRoute until
    /// another incarnation appears.
    void quarantine(const UniqueAddress& node, bool harmless);
    /// Another incarnation than a quarantined one is a member: NoRoute ends before anybody connected.
    void expect(const UniqueAddress& node);
    /// As TransportControl::refuse_tells_to().
    void refuse_tells_to(const UniqueAddress& leaver);
    /// This node got another uid: reconnects under it.
    void renew();
    /// As TransportControl::mark_tells().
    void mark_tells(const std::shared_ptr<FlushReport>& report, wire::Lane lane) {
        const std::shared_ptr<LiveLink>& link = dialler_.link();
        outgoing_.session.mark_tells(report, address_, lane,
                                     link ? link->link().about().last_received : Instant::min());
    }
    void note_own_without_session(wire::Lane lane) noexcept {
        outgoing_.session.note_own_without_session(lane);
    }
    /// Answers NoRoute from now on; run() flushes and ends.
    void shut_down();
    /// Drops what a shutdown has left.
    void drop_all();
    /// Checks the deadlines of the session, of the link, and of tells that wait for room.
    void sweep(Instant now);
    /// A part of sweep().
    void report_paused_recipients();

    /// Sums over the lanes whose queue is more than half full, and so may have no room for a large tell.
    struct Backpressure {
        std::size_t bytes = 0;      ///< that wait
        std::uint64_t consumed = 0; ///< bytes that the peer has delivered in this session
    };
    /// Zero while the peer does not respond.
    Backpressure backpressure();

    PeerTraffic traffic(); ///< any thread
    /// Where a link with this peer counts the bytes that it receives, whoever opened it.
    const std::shared_ptr<LiveLink::ByteCount>& received_bytes() const noexcept { return received_bytes_; }
    bool dormant() const { return state() == State::Idle && !wake_ && !outgoing_.session.has_tells(); }

private:
    net::Task<void> run(std::shared_ptr<Context> context, std::shared_ptr<QueueOwner> keep);
    net::Task<void> run_until_idle();
    net::Task<void> serve(std::shared_ptr<LiveLink> link);
    net::DialFor purpose_of_dial() const;
    void close_link(wire::GoodbyeReason reason);
    void carry_out(DiallingActions&& actions) override;
    void drop_tells(Counted cause);
    void report_dropped(std::span<const Slice> frames, DroppedAsks::Reason reason) override;
    void report_late(std::size_t tells) override;
    void drop_stale_tells();
    void report_stall(Instant now);
    void report_full_lanes();

    const Address address_;
    // The references are valid while this can be locked, and in calls from the transport.
    const std::weak_ptr<Context> alive_;
    const AssociationServices& services_;
    Context& context_;
    Outgoing outgoing_;
    Dialler dialler_;
    net::Notifier* wake_ = nullptr; // of run(), while it runs
    const std::shared_ptr<LiveLink::ByteCount> received_bytes_ = std::make_shared<LiveLink::ByteCount>();
};

} // namespace muster::transport
