// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The protocol of one connection, for the side that dialled and the side that accepted (wire.md, Frames;
/// protocol.md §16): handshake, proof of a claimed address, frames, goodbye, linger and every deadline.
#include "action.hpp"
#include "answer_rate.hpp"
#include "claims.hpp"
#include "frame_reader.hpp"
#include "handshake.hpp"
#include "link_end.hpp"
#include "outflow.hpp"
#include "pair.hpp"
#include "peer_proof.hpp"
#include "quarantine_list.hpp"
#include "tell_decoder.hpp"
#include "wire/extensions.hpp"
#include "wire/session_frames.hpp"
#include <cstdint>
#include <muster/address.hpp>
#include <muster/time.hpp>
#include <muster/wire/frame.hpp>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace muster::transport {

/// What a link asks its node, about the node and about peers. Answers at once; nothing happens by asking, but
/// that a token is used up.
class NodeView {
public:
    virtual ~NodeView() = default;
    virtual Identity identity() const = 0;
    virtual bool stops() const = 0;
    /// Whether a member or seed has this address.
    virtual bool acquainted(const Address& address) const = 0;
    /// Whether one more link of somebody who is neither may stay.
    virtual bool has_place_for_stranger() const = 0;
    /// Whether a member's silent connection may stay, which the node can do without.
    virtual bool has_place_for_silent() { return false; }
    virtual Quarantined quarantine_of(const UniqueAddress& node) = 0;
    /// For the HelloReply to `dialler`; nothing if that needs none (protocol.md §5.14).
    virtual std::optional<SideReport> side_report_for(const UniqueAddress& /*dialler*/,
                                                      bool /*is_quarantined*/) const {
        return std::nullopt;
    }
    /// Whether `peer` names an address that is another incarnation's as far as this node knows.
    virtual bool is_claimed(const UniqueAddress& peer) = 0;
    virtual wire::Interner& interner() = 0;
    /// For the texts that peers intern (wire.md, Interned tells).
    virtual MemoryBudget& text_memory() = 0;
    /// Where a peer of this host finds the node, with a fresh token; nothing when it is on TCP only.
    virtual std::optional<wire::SameHostOffer> same_host_offer() { return std::nullopt; }
    /// Whether `peer` got this token on another connection, which is open (Link::redeem).
    virtual bool redeem(const UniqueAddress& /*peer*/, const wire::SameHostToken& /*token*/) { return false; }
    /// What the node knows of its connections with whoever lives there. Null: it has no association.
    virtual Pair* pair_with(const Address& /*address*/) { return nullptr; }
    /// For the Hello to that address.
    virtual std::optional<wire::Pairing> pairing_for(const Address& /*to*/) { return std::nullopt; }
    /// Whether the link with `peer` stays while anything at all goes on it, be it only gossip.
    virtual bool keeps(const UniqueAddress& /*peer*/) const { return false; }
};

struct LinkLimits {
    Duration handshake_timeout{};
    Duration idle_timeout{};
    Duration gossip_idle_timeout{}; ///< of a link on which only gossip went
    Duration half_open_timeout{};
    Duration frame_timeout{};
    std::uint64_t tell_bytes_max = 0;    ///< of the body of a tell in parts
    std::uint64_t tell_window_bytes = 0; ///< announced in the Credit frame
};

/// How to drive it. dialled() or accepted() first. Then: what the connection brings goes into a FrameReader,
/// received() says when, and each frame goes to session_frame(), service_frame() or else to
/// frame(). frames_taken() when the reader has no more. While phase() is Replying or Claiming nothing is
/// read. written() after each action::Write, stream_ended() when receiving fails, time() at deadline() and
/// every now and then. over() once, when nothing is received any more. In Phase::Silent, any bytes are the
/// peer's Goodbye, and close() answers them.
///
/// Whoever sends anything but the frames of this value does it by its outflow(): the dialler, and the
/// acceptor behind action::Proven. It says serve() before, send_failed() when that comes to nothing, and
/// flushed() when nothing is left to be sent: a goodbye waits for it.
class Link {
public:
    enum class Role : std::uint8_t { Dialler, Acceptor };
    enum class Phase : std::uint8_t {
        Greeting,  ///< the peer's first frame is awaited
        Replying,  ///< the acceptor's HelloReply is being sent
        Claiming,  ///< the address that the peer names is being asked who lives there: nothing is looked at
        Open,      ///< frames are taken
        Parting,   ///< this side has nothing more to say: what the peer said before it heard of that is taken
        Broken,    ///< a send failed: what the peer said before it went, a Goodbye perhaps, is still read
        Silent,    ///< the acceptor only waits for the end of the stream (transport.md, Silent connections)
        Lingering, ///< either side said Goodbye, or the acceptor refused: what still comes is not acted on
        Ended,     ///< nothing comes any more
    };
    enum class Via : std::uint8_t {
        Network,
        SameHost, ///< a Unix socket, where only a token lets anybody speak
    };
    /// After a failed send the peer's Goodbye is awaited so long.
    static constexpr Duration linger_after_failure = std::chrono::milliseconds{100};

    /// A silent connection has nothing to deliver, so its Goodbye does not hold up a shutdown for long.
    static constexpr Duration silent_linger = std::chrono::milliseconds{100};

    struct About {
        UniqueAddress peer; ///< whom the handshake named; the unknown node before
        std::uint16_t lane = 0;
        wire::Agreement agreement = wire::agreed_by_all; ///< what the handshake put in force
        bool acquainted = false; ///< a member or seed has the peer's address, as of the last look
        bool was_open = false;
        bool unreadable = false; ///< what still comes cannot be cut into frames
        Via via = Via::Network;
        std::optional<wire::SameHostOffer> same_host; ///< in the acceptor's HelloReply
        bool redeemed = false; ///< the acceptor's token was said: the peer is about to leave this connection
        std::optional<wire::Token> name; ///< by which a Hello names the connection (wire.md, Both ways)
        std::optional<wire::Token> lost; ///< of the acceptor's connections: which one the peer has no more
        bool proven = false;             ///< the peer lives at the address that it names
        std::optional<std::uint64_t> tell_bytes_max; ///< that the peer accepts, from its Credit frame
        Instant last_received{};
    };

    Link(Role role, const LinkLimits& limits, NodeView& node) noexcept
        : role_(role), limits_(limits), node_(node) {}

    /// Before the handshake, and until it is over: where there may be encryption under the link.
    void prove_by(const PeerProof* proof) noexcept { proof_ = proof; }
    /// Says Hello. `failure_level`: of the log, if it comes to nothing.
    void dialled(const Address& to, Instant deadline, LogLevel failure_level, LinkActions& out);
    /// `remote`: where the connection comes from. `extra`: added to the handshake timeout.
    void accepted(std::string remote, Instant now, Via via = Via::Network, Duration extra = {},
                  const wire::Endpoints& endpoints = {});

    // --- what comes
    void received(Instant now) noexcept { about_.last_received = now; }
    /// False when nothing behind it is to be looked at.
    bool frame(const FrameReader::Frame& frame, Instant now, LinkActions& out);
    /// The session frame in `body`, which the driver passes to the session. If empty, `body` goes to frame().
    std::optional<wire::SessionFrame> session_frame(std::span<const std::byte> body) {
        if (!wire::is_session_frame(body) || !has_sessions() || !takes_frames()) return std::nullopt;
        // Every connection gets a ticket, so that shows no use.
        if (!wire::is_session_ticket(body)) outflow_.use().note(Traffic::Needed, about_.last_received);
        return wire::parse_session_frame(body);
    }
    /// A service frame that needs `feature` has arrived. True: the driver passes it to its service. False: it
    /// goes to frame().
    bool service_frame(std::uint64_t feature) {
        if (!about_.agreement.meets({.features = feature}) || !is_main() || !takes_frames()) return false;
        outflow_.use().note(Traffic::Needed, about_.last_received);
        return true;
    }
    /// The reader has no further frame. `any`: it had one; `incomplete`: it has the beginning of one.
    void frames_taken(bool any, bool incomplete) noexcept {
        if (!incomplete || any) frame_began_.reset();
        if (incomplete && !frame_began_) frame_began_ = about_.last_received;
    }
    /// The reader cannot go on: a frame is too large, or has no room now. `limit`: what is allowed, or in
    /// use.
    void stuck(FrameReader::Next why, std::size_t claimed, std::size_t limit, Instant now, LinkActions& out);
    void verdict(Verdict verdict, const std::optional<UniqueAddress>& owner, Instant now, LinkActions& out);
    void stream_ended(const std::optional<Error>& error, LinkActions& out);

    // --- what goes
    /// After an action::Write.
    void written(const result<void>& written, Instant now, LinkActions& out);
    Outflow& outflow() noexcept { return outflow_; }
    /// Somebody sends on it from now on.
    void serve(Instant now, LinkActions& out);
    void send_failed(const Error& error, Instant now);
    /// Nothing is left to be sent. True when a Goodbye was due, and is written now.
    bool flushed(Instant now, LinkActions& out);

    // --- commands
    /// Says Goodbye: the acceptor now (before the handshake it aborts, during it as soon as it is done), the
    /// dialler when it is flushed.
    void close(wire::GoodbyeReason reason, std::string_view detail, Instant now, LinkActions& out);
    /// Ends an open link in favour of a new connection, also under a flood. What the peer has sent is still
    /// taken, and what is queued goes on the next link. False: it is neither open nor silent, or about to
    /// end anyway.
    bool retire(Instant now, LinkActions& out);
    /// Gives the connection up for a reason of this side's.
    void fail(Errc code, std::string_view advice, LinkActions& out);
    /// Whether this accepted link gave `token`, to be said on one that replaces it: good once, and no longer
    /// than a handshake may take.
    bool redeem(const wire::SameHostToken& token, Instant now);
    /// The peer has opened `by`, on which this one goes on: what its end would say, the other's will.
    void succeeded(Link& by) noexcept {
        succeeded_ = true;
        by.about_.name = about_.name;
        by.about_.lost = about_.lost;
    }
    bool is_succeeded() const noexcept { return succeeded_; }
    /// The peer has given `by` up, and stays here: what the end of `by` would say, this one's will.
    void goes_on(Link& by) noexcept {
        succeeded_ = false;
        by.succeeded_ = true;
    }
    /// The dialled link goes on over a Unix socket, whose handshake agreed upon this. Nothing was sent yet.
    void moved(const wire::Agreement& agreement);
    /// Another incarnation answers at the peer's address. This one's process may not end the connection by
    /// itself for long: until then `by` would hear nothing, and then what was meant for the former. Or the
    /// same incarnation has gone on to a later connection.
    void superseded(const UniqueAddress& by, Instant now, LinkActions& out);
    void time(Instant now, LinkActions& out);
    /// Whether the peer's frames do not come through: nothing has come since `since`, or `frame`, which the
    /// reader waits for, would take longer than any frame that the other side really sends.
    bool is_mute(Instant since, const FrameReader::Progress& frame, Instant now) const noexcept;
    /// A mute link whose peer answers on a new connection: this one is at fault.
    void give_up_mute(Instant now, LinkActions& out);
    /// Likewise for a dialled link that waits for its HelloReply. Does nothing in another phase.
    void give_up_greeting(const Error& why, LinkActions& out);
    /// Reports how the link ended.
    void over(LinkActions& out) const;

    // --- queries
    Phase phase() const noexcept { return phase_; }
    bool is_open() const noexcept { return phase_ == Phase::Open; }
    /// False for a side channel, which carries no tells.
    bool has_sessions() const noexcept { return is_main(); }
    const TellOrigin& origin() const noexcept { return origin_; }
    /// Whether what the peer says is acted on.
    bool takes_frames() const noexcept {
        return phase_ == Phase::Open || phase_ == Phase::Parting || phase_ == Phase::Broken;
    }
    const About& about() const noexcept { return about_; }
    /// When time() has to be called. It changes with the phase.
    const std::optional<Instant>& deadline() const noexcept { return deadline_; }
    /// How the connection was lost, when nobody said Goodbye.
    std::optional<LinkEnd> loss() const noexcept;
    /// Whether somebody ended it because nobody used it.
    bool was_unused() const noexcept { return (said_ ? said_ : closed_) == wire::GoodbyeReason::Link; }

private:
    bool dials() const noexcept { return role_ == Role::Dialler; }
    /// Whether both sides may send on it: it is neither a side channel nor an address check.
    bool is_main() const noexcept { return about_.lane == 0; }
    bool is_served() const noexcept { return dials() || served_; }
    /// Whether the peer is at the address that it names.
    bool is_at_its_address() const noexcept { return dials() || about_.proven; }
    std::string_view direction() const noexcept { return dials() ? "outbound" : "inbound"; }
    std::string name() const;

    // link_handshake.cpp
    void judge_hello(const FrameReader::Frame& frame, LinkActions& out);
    /// `alias` is the host name and port that the peer has dialled, if this node advertises something else.
    void reply(wire::HelloReply reply, LinkActions& out, const std::string& alias = {});
    bool is_proof_needed() const noexcept { return proof_ && proof_->is_needed(); }
    void distrust(const Error& why, LinkActions& out);
    bool is_proven_here(const wire::Hello& hello, LinkActions& out);
    void agree(const wire::Agreement& agreement);
    bool is_elsewhere(const wire::Hello& hello);
    bool stays_silent(const wire::Hello& hello);
    void offer_same_host(wire::HelloReply& reply);
    void report_side(const wire::HelloReply& reply, LinkActions& out);
    void take_offer(const wire::HelloReply& reply, LinkActions& out);
    void replied(Instant now, LinkActions& out);
    void open(Instant now, LinkActions& out);
    void close_if_due(Instant now, LinkActions& out);
    void judge_reply(const FrameReader::Frame& frame, Instant now, LinkActions& out);
    void refused(const wire::HelloReply& reply, const wire::HelloRefused& refused, LinkActions& out);
    void leave(action::Shaken::Outcome outcome, wire::GoodbyeReason reason, std::string_view detail,
               const UniqueAddress& peer, LinkActions& out, std::optional<Error> refusal = {});
    void handshake_failed(const Error& error, LinkActions& out);

    bool asks_too_often(const FrameReader::Frame& frame, LinkActions& out);
    bool on_message(ClusterMessage&& message, LinkActions& out);
    std::optional<std::string> objection_to(const ClusterMessage& message) const;
    void refuse_join(std::string why, LinkActions& out);
    bool on_goodbye(const wire::Goodbye& goodbye, Instant now, LinkActions& out);
    bool has_signed_as_member();
    bool on_proof(const wire::Proof& proof, LinkActions& out);
    void announce_limits(LinkActions& out) const;

    void malformed(const std::string& detail, Instant now, LinkActions& out);
    void say_goodbye(wire::GoodbyeReason reason, std::string_view detail, LinkActions& out);
    bool check_silence(Instant now, LinkActions& out);
    void check_use(Instant now);
    void check_frame(Instant now, LinkActions& out);
    void abort(LinkActions& out);
    static void count(Counted what, LinkActions& out) { out.emplace_back(action::Count{what}); }

    const Role role_;
    Phase phase_ = Phase::Greeting;
    LogLevel failure_level_ = LogLevel::Warning;
    bool timed_out_ = false; ///< the handshake
    bool refuses_ = false;   ///< the acceptor's reply is a refusal
    bool succeeded_ = false;
    bool served_ = false;    ///< accepted, and this node sends on it
    bool elsewhere_ = false; ///< the acceptor's reply says so
    bool silent_ = false;    ///< likewise
    bool peer_is_newer_ = false;
    const LinkLimits& limits_;
    NodeView& node_;
    const PeerProof* proof_ = nullptr;
    About about_;
    TellOrigin origin_;
    Outflow outflow_;
    Address dialled_;
    UniqueAddress self_; ///< what our Hello said
    std::string remote_;
    wire::Endpoints endpoints_;                 ///< of an accepted connection
    std::optional<wire::GoodbyeReason> closed_; ///< this side said Goodbye: the end that follows is no loss
    std::optional<wire::GoodbyeReason> said_;   ///< the peer's
    std::string due_detail_;                    ///< of the goodbye that the outflow owes
    std::optional<Error> error_;                ///< why it ended, when nobody said goodbye
    std::optional<Instant> deadline_;
    Instant offered_{};                  ///< about_.same_host, by the acceptor
    std::optional<Instant> frame_began_; ///< whose end has not arrived
    AnswerRate answers_;
    std::optional<Instant> flood_said_;
};

} // namespace muster::transport
