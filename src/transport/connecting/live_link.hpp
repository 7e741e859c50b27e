// SPDX-License-Identifier: Apache-2.0
#pragma once
/// One connection with a peer, whoever opened it: carries for its Link.
#include "base/observed_count.hpp"
#include "callback_reader.hpp"
#include "link_services.hpp"
#include "same_host.hpp"
#include "transport/common/context.hpp"
#include "transport/link/link.hpp"
#include "transport/link/turn_budget.hpp"
#include "transport/receiving/session_input.hpp"
#include <cstddef>
#include <cstdint>
#include <memory>
#include <muster/net/runtime.hpp>
#include <muster/net/task_group.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace muster::transport {

/// Sends messages and tells on a link. The link itself sends only handshakes, credit, acknowledgements and
/// Goodbye.
class LinkSender {
public:
    /// The handshake of a link that this sender dialled is over.
    virtual void shaken(const action::Shaken& /*shaken*/) {}
    /// The peer has announced the largest tell that it accepts, or has sent its SessionTicket.
    virtual void credited() {}
    /// The peer has sent Resumed or Ack.
    virtual void acknowledged(const wire::SessionFrame& /*frame*/) {}
    /// The sender should look at the link: it has a frame of its own to send, or has ended.
    virtual void look() {}

protected:
    ~LinkSender() = default;
};

/// Reads one connection in a coroutine, run(), and hands over what arrives. While the link is open and no
/// frame is incomplete, a CallbackReader reads in its place. The sender also sends the link's own frames;
/// without a sender another coroutine does. Runtime's thread.
class LiveLink final : public SessionCarrier, public std::enable_shared_from_this<LiveLink> {
public:
    using ByteCount = ObservedCount<std::uint64_t>;

    LiveLink(const LinkServices& services, std::shared_ptr<net::Connection> connection, Link::Role role);
    ~LiveLink() override;

    /// Before run(): another loop has read these bytes from the accepted connection.
    void begin_with(Slice received);
    /// Runs from accept, or from the end of the dialler's handshake, to the end of the stream.
    /// Parameters are destroyed in reverse order, and the link's destructor uses the context.
    net::Task<void> run(std::shared_ptr<Context> context, std::shared_ptr<LiveLink> keep);

    // --- what is known of the link
    Link& link() noexcept { return link_; }
    /// The incarnation that the handshake named; before the handshake the unknown node.
    const UniqueAddress& peer() const noexcept { return link_.about().peer; }
    bool is_open() const noexcept { return link_.is_open(); }
    /// Rises with every link that the transport begins.
    std::uint64_t number() const noexcept { return number_; }
    /// The number of the peer's SessionTicket, or 0.
    std::uint64_t ticket() const noexcept { return ticket_; }
    /// Whether this node opened it.
    bool dials() const noexcept { return role_ == Link::Role::Dialler; }

    // --- what others ask of the link
    /// Says Goodbye (Link::close).
    void close(wire::GoodbyeReason reason, std::string_view detail) override;
    /// Link::retire().
    bool retire();
    /// `by` answers at the peer's address, or opened a later connection from there.
    void superseded(const UniqueAddress& by);
    /// The peer has gone on from `former` to this link. Before the first frame is taken.
    void follow(std::shared_ptr<LiveLink> former) noexcept { former_ = std::move(former); }
    /// Adds the bytes that come from now on to those of the peer.
    void count_into(std::shared_ptr<ByteCount> bytes) noexcept { bytes_of_peer_ = std::move(bytes); }
    void sweep(Instant now);
    /// Link::is_mute().
    bool is_mute(Instant since) const noexcept;
    /// Gives the link an input through `call`, and carries out its actions.
    template <class Call>
    void drive(const Call& call) {
        LinkActions actions;
        call(link_, actions);
        carry_out(std::move(actions));
    }

    // --- for its sender
    /// Sends Hello as the dialler and waits for the outcome, which the sender is told.
    net::Task<void> greet(const Address& to, Instant deadline, LogLevel failure_level, LinkSender& sender);
    /// Goes on over another connection. Nothing was sent on this one yet.
    void move_to(SameHostSocket::Reached&& reached);
    /// Null: the link has no sender any more. A sender must not send while is_writing().
    void set_sender(LinkSender* sender) noexcept { sender_ = sender; }
    bool is_writing() const noexcept { return writing_; }
    net::Connection& connection() noexcept { return *connection_; }
    /// Adds the credit and the acknowledgements that are due.
    void collect_control(SendBatch& batch, AckPacing pacing);
    /// Sends the link's own frames, such as a Goodbye.
    net::Task<void> write_own(std::shared_ptr<Context> context, std::shared_ptr<LiveLink> keep);

private:
    enum class Step : std::uint8_t {
        More,    ///< the next bytes are wanted
        Greeted, ///< the reply is to be sent
        Late,    ///< there are frames left, for the next turn
        NoRoom,  ///< a frame has to wait for memory
    };

    LogPeer peer_text() const;
    bool greeting() const noexcept { return link_.phase() == Link::Phase::Greeting; }
    net::Task<void> receive_until_end();
    bool park(CallbackReader& callback);
    bool receive_while_parked(CallbackReader& callback, Step& step);
    void count_received(std::size_t bytes);
    void end_stream(const Error& end, bool is_silent);
    net::Task<void> finish_handshake();
    void end_former();
    Step take_frames();
    bool take_frame(FrameReader::Frame& frame);
    bool hand_over_at(const FrameReader::Frame& first);
    void take_session_frame(const wire::SessionFrame& frame);
    void take_ticket(const wire::SessionTicket& ticket);
    Step after_frames(FrameReader::Next next, bool any);
    bool takes_frames() const noexcept { return link_.takes_frames() || greeting(); }
    void carry_out(LinkActions&& actions);
    void write_soon() override;
    void ask_verdict();
    void discard(Slice bytes);
    void discard_frames();
    bool can_be_cut() const noexcept {
        return link_.about().was_open && !link_.about().unreadable && !unreadable_ &&
               session_.expected() == 0;
    }
    void ended();

    const LinkServices& services_;
    Context& context_;
    const std::uint64_t number_;
    const Link::Role role_;
    std::shared_ptr<net::Connection> connection_;
    std::string dialled_;              ///< the address, for the log
    std::unique_ptr<PeerProof> proof_; ///< null: the connection is not encrypted
    FrameReader reader_;
    Link link_;
    DeadlineTimer timer_;
    SessionInput session_;
    std::uint64_t ticket_ = 0;
    TurnBudget budget_;
    std::shared_ptr<ByteCount> bytes_of_peer_; ///< null: it is not known yet who that is
    LinkSender* sender_ = nullptr;
    bool reported_ = false;
    bool is_handed_over_ = false; ///< an I/O loop goes on with its connection
    bool unreadable_ = false;     ///< the discarded bytes are no frames
    Slice to_write_;              ///< the link's own frame: of the handshake, or the Goodbye
    Slice credit_;                ///< sent when to_write_ is empty; a new to_write_ drops it
    bool writing_ = false;
    std::unique_ptr<net::Notifier> settled_; ///< while a claim is asked about
    std::shared_ptr<LiveLink> former_;       ///< until this link takes frames
};

} // namespace muster::transport
