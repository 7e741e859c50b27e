// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Drives the sending end of the sessions to one address, and accounts for their tells (sessions.md).
///
/// A tell keeps its room in a LaneQueue until the peer confirms the tell. But the peer confirms positions in
/// a byte stream, which only the SessionSender knows. The OutboundSession connects the two: bytes taken from
/// a queue are *pending* until the peer has consumed the stream up to their end, and are released then. If
/// the session ends first, the pending tells are released and reported as unconfirmed.
///
/// So the pending bytes of a lane are exactly the bytes that the lane's queue has given out and not got back.
#include "tell_queues.hpp"
#include "transport/common/send_batch.hpp"
#include "transport/session/session_sender.hpp"

namespace muster::transport {

class FlushReport;
class SessionFlush;

/// Holds a SessionSender only from the first tell until a connection ends with everything confirmed.
/// Runtime's thread.
class OutboundSession {
public:
    /// Which of the unsent tells end with a session.
    using Unsent = SessionAccount::Dropped;

    OutboundSession(Context& context, TellQueues& queues);
    ~OutboundSession();

    /// A connection with `peer` is open.
    void attach(const UniqueAddress& peer, const wire::Agreement& agreement);
    /// Takes a frame of the receiver. After a violation the session has ended, and the connection has to.
    Violation receive(const wire::SessionFrame& frame);

    /// Adds what may be sent now. Returns how many tells it took from the queues.
    /// `ticket`: the number of the connection's SessionTicket, or 0.
    std::size_t collect(SendBatch& batch, std::uint64_t ticket);
    /// How many unsent bytes the socket should take, after collect() has added something.
    std::uint32_t wanted_notsent_lowat() const noexcept;
    /// False if collect() has more. Otherwise a new tell that can be sent wakes the writer.
    bool sleep();
    /// Until when a Goodbye has to wait for tells. Empty: it need not.
    std::optional<Instant> flush_deadline(wire::GoodbyeReason reason) const;
    /// See SessionSender::release_uplink().
    void release_uplink() noexcept;
    /// The connection is over.
    void detach();

    /// Drops, counts and reports the unconfirmed tells. The present connection gets no further tell.
    void end(SessionEnd::Reason reason, Unsent unsent);
    /// Whether session_timeout has passed without progress. To be called about once a second.
    bool has_expired(Instant now);
    /// Whether collect() would add a keepalive.
    bool needs_keepalive(Instant now) const noexcept;

    /// As TransportControl::mark_tells(), for the tells to `peer`, which last sent anything at `heard_at`.
    void mark_tells(const std::shared_ptr<FlushReport>& report, const Address& peer, wire::Lane lane,
                    Instant heard_at);
    /// One of muster's own messages was queued, and no SessionAccount counts it.
    void note_own_without_session(wire::Lane lane) noexcept {
        own_without_session_[lane] += exists() ? 0 : 1;
    }
    /// Queued tells were given up while there was no session. `tells` includes muster's own, and the others
    /// are reported. Returns their number.
    std::uint64_t note_dropped_without_session(const Address& peer, SessionEnd::Reason reason,
                                               std::uint64_t tells);
    /// Only the report, for tells of the application.
    void report_unsent(const Address& peer, SessionEnd::Reason reason, std::uint64_t tells);

    /// As TransportControl::refuse_tells_to().
    void refuse_tells_to(const UniqueAddress& leaver);
    /// `node` has the address. That ends the refusal of tells to another incarnation.
    void note_resident(const UniqueAddress& node);

    /// Whether tells to this address belong to a session.
    bool exists() const noexcept { return !peer_.is_unknown(); }
    /// Whether tells were sent and are not confirmed, a recipient is paused, or the peer's leave waits for a
    /// Teller. The session then has to stay connected.
    bool awaits_peer() const noexcept {
        return queues_.has_pauses() || (sender() && !sender()->is_settled()) || awaits_tellers();
    }
    bool has_tells() const { return awaits_peer() || !queues_.empty(); }
    /// Whether the peer has acknowledged anything on the last connection.
    bool has_progressed() const noexcept { return progressed_; }
    /// Null while there is none.
    const SessionSender* sender() const noexcept;

private:
    struct Stream;
    void connect(SendBatch& batch);
    std::size_t refill(wire::Lane lane, LaneQueue& queue);
    bool add_shapes(SendBatch& batch);
    void add_segment(wire::Lane lane, SendBatch& batch);
    Violation resumed(const wire::Resumed& reply);
    Violation take_rule(const wire::SessionFrame& frame);
    void release(wire::Lane lane, std::uint64_t consumed);
    void settle(wire::Lane lane);
    void reset_account();
    void note_dropped(std::uint64_t of_application);
    void update_flush();
    void on_peer_leaving();
    /// Whether TellsSent has to wait for gathered tells.
    bool awaits_tellers() const noexcept { return awaits_tells_sent_ && has_awaited_batch(); }
    bool has_awaited_batch() const noexcept;
    bool owes_tells_sent() const;
    SessionAccount::Loss drop(wire::Lane lane, SessionEnd::Reason reason, Unsent unsent);
    std::vector<Slice> unconfirmed_frames(wire::Lane lane) const;
    void report(SessionEnd::Reason reason, std::uint64_t tells);
    /// Invariants (ENSURE), at the end of an input.
    void check() const;
    void check(wire::Lane lane, LaneQueue& queue) const;

    Context& context_;
    TellQueues& queues_;
    UniqueAddress peer_;
    wire::Agreement agreement_;
    wire::Token token_{}; ///< the same for all sessions between two incarnations
    std::uint64_t attempts_ = 0;
    std::unique_ptr<Stream> stream_;
    std::shared_ptr<SessionAccount> account_; ///< while the session exists()
    bool attached_ = false;
    bool progressed_ = false;
    bool awaits_tells_sent_ = false;  ///< the peer, on this connection
    bool has_leaving_member_ = false; ///< an optional would take a word more in each idle association
    wire::PerLane<std::uint32_t> own_without_session_; ///< never more than the queues hold
    Duration waited_{};                                ///< with tells, since the last progress
    Instant checked_at_ = Instant::min();              ///< the minimum if no check has found tells since then
    /// The member to which tells are refused until it has a successor. Tells to a non-member are refused only
    /// while its connection lasts, because nobody would announce its successor.
    Uid leaving_member_{};
    std::unique_ptr<SessionFlush> flush_; ///< null until mark_tells()
};

} // namespace muster::transport
