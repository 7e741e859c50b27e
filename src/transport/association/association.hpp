// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What is sent to one peer: connects on demand, writes what is queued, and starts again after a loss.
#include "net/turn_queue.hpp"
#include "transport/common/lifeline.hpp"
#include "transport/connecting/live_link.hpp"
#include "transport/link/dialling.hpp"
#include "transport/link/frame_reader.hpp"
#include "transport/link/message_queue.hpp"
#include "transport/link/pair.hpp"
#include "transport/sending/large_tells.hpp"
#include "transport/sending/outbox.hpp"
#include <cstdint>
#include <memory>
#include <muster/net/runtime.hpp>
#include <muster/net/task_group.hpp>
#include <muster/transport/transport.hpp>
#include <muster/wire/frame.hpp>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace muster::transport {

class Hub;

/// Carries for a Dialling, which decides when the address is dialled, and for the Link of each connection.
/// One coroutine, run(), dials, shakes hands and writes. It writes on the connection that the peer opened, if
/// there is one and the peer has proven where it lives; there is never a second connection, however many
/// threads tell at once. At rest: no connection, no coroutine, no chunk, under 2 KiB.
///
/// tell() and tell_when_room() may be called from any thread, also when the transport is gone. Everything
/// else belongs to the Runtime's thread.
class Association final : public TellRoute::Target,
                          private LinkSender,
                          public std::enable_shared_from_this<Association> {
public:
    using State = Dialling::State;

    Association(const std::shared_ptr<Hub>& hub, Address address);
    ~Association() override;

    TellResult tell(const Tell& tell) override;
    TellBatchResult tell_batch(std::span<const Tell> tells) override;
    TellBatchResult tell_all(const Tell& tell, std::span<const std::string_view> targets) override;
    std::unique_ptr<Teller> teller() override;
    void tell_when_room(const Tell& tell, UniqueFunction<void(TellResult)> done);

    const Address& address() const noexcept { return address_; }
    State state() const noexcept { return dialling_.state(); }
    Resident& resident() noexcept { return dialling_.resident(); }
    /// On which it sends now; null: none.
    const std::shared_ptr<LiveLink>& link() const noexcept { return link_; }

    /// A question to it, or an answer, may leave something to be said on the open link.
    Pair& pair();
    /// Somebody has dialled this node and asks, before any handshake, for `challenge` on the connection
    /// `name`. Whether this association has it, or is about to: one that both dial at once stays by the rule
    /// of Pair.
    bool is_asked(const wire::Token& name, const wire::Token& challenge);

    /// `to`: write it to that incarnation only.
    void send(std::optional<Uid> to, MessageLane lane, OutgoingMessage message);
    /// The next attempt to connect is for an answer to a stranger: one of a limited number, with less time,
    /// and not repeated.
    void dial_once();
    /// Something may be there to send: makes run() look, or starts it.
    void kick();
    /// A handshake of this peer arrived from the other side: it is alive, so a wait to reconnect is over.
    void seen_alive(const UniqueAddress& peer);
    /// If `node` is the incarnation this association leads to: drops what is queued and answers NoRoute until
    /// another incarnation appears.
    void quarantine(const UniqueAddress& node, bool harmless);
    /// Another incarnation than a quarantined one is a member: NoRoute ends before anybody connected.
    void expect(const UniqueAddress& node);
    /// The connection that this node opened before `next`, if something may still come on it although the
    /// peer has gone on to `next`.
    std::shared_ptr<LiveLink> former_of(LiveLink& next) const;
    /// `theirs` was opened by the peer, which lives at its address: what is sent goes over it.
    void take_over(const std::shared_ptr<LiveLink>& theirs);
    /// This node got another uid: reconnects under it.
    void renew();
    /// Answers NoRoute from now on; run() flushes and ends.
    void shut_down();
    /// Drops what is left.
    void drop_all(Counter& tells, Counter& messages);
    /// Deadlines: of the open link, idle and half-open; without one, of tells that wait for room.
    void sweep(Instant now);
    PeerTraffic traffic();
    /// Where a link with this peer counts the bytes that it receives, whoever opened it.
    const std::shared_ptr<std::uint64_t>& received_bytes() const noexcept { return received_bytes_; }
    bool dormant() const { return state() == State::Idle && !wake_ && !has_tells(); }

private:
    friend class AssociationTeller;
    struct Batch; // what one send carries, and what is left for a later one

    /// The connection that this node opened and sends on no more, if what comes on it is still taken.
    std::shared_ptr<LiveLink> left_link() const;
    TellResult answer(Outbox::Put put);
    TellResult tell_plain(const Tell& tell);
    TellResult refuse_unsendable(const Tell& tell, std::size_t bytes, std::size_t tell_bytes_max);
    Outbox::Put tell_large(const Tell& tell, std::size_t bytes);
    Outbox::Put tell_whole(const Tell& tell, std::size_t bytes);
    bool has_tells() const { return large_.any() || !outbox_.empty(); }
    bool tells_sleep() { return large_.sleep() && outbox_.sleep(); }
    void tells_wake() {
        outbox_.wake();
        large_.wake();
    }
    void wake_runner();
    void notify();
    void finish_granted();
    void fail_waiting(std::vector<Outbox::Done> failed, TellResult answer);
    void end_waiting(Instant now);
    void expire_messages(Instant now);
    void mark_tells();
    void drop_tells(Counter& counter);
    void drop_messages(Counter& counter);
    std::string peer_text() const;

    // association_run.cpp: the loop, dialling and shaking hands
    net::Task<void> run(std::shared_ptr<Association> keep, std::shared_ptr<Hub> hub);
    net::Task<void> run_until_idle();
    bool rest();
    bool may_dial(net::TurnQueue::Dialler& turn);
    net::DialFor purpose_of_dial();
    net::Task<std::shared_ptr<LiveLink>> open_link();
    bool knock(net::Connection& connection);
    net::Task<bool> secure(std::shared_ptr<net::Connection> connection, Instant deadline);
    std::shared_ptr<LiveLink> take_theirs();
    net::Task<std::shared_ptr<LiveLink>> wait_for_theirs();
    net::Task<std::unique_ptr<net::Connection>> connect();
    net::Task<void> leave_the_network(std::shared_ptr<LiveLink> link);
    void shaken(const action::Shaken& shaken) override;
    void no_memory();
    void link_ended(LiveLink& link);
    void carry_out(DiallingActions&& actions);

    // association_link.cpp: an open link
    net::Task<void> serve(std::shared_ptr<LiveLink> link);
    void begin(LiveLink& link, Batch& batch);
    void credited() override;
    void look() override { notify(); }
    net::Task<void> write_until_end(LiveLink& link, Batch& batch);
    void collect(LiveLink& link, Batch& batch);
    void collect_words(LiveLink& link, Batch& batch);
    void collect_messages(LiveLink& link, Batch& batch);
    void collect_tells(Batch& batch);
    void collect_large(Batch& batch, std::size_t bytes_max);
    net::Task<void> wait_for_credit(Outflow& outflow, Batch& batch);
    bool waits_for_credit(Outflow& outflow, Batch& batch);
    std::optional<wire::EncodedMessage> encoded_for(LiveLink& link, OutgoingMessage message);
    bool written(LiveLink& link, Batch& batch, const result<void>& sent);

    // association_self.cpp: the own address needs no connection
    net::Task<void> deliver_to_self();
    void hand_over_to_self(const FrameReader::Frame& frame);

    const Address address_;
    const std::weak_ptr<Hub> weak_hub_;
    Hub* hub_; // valid on the Runtime's thread while run() holds the Hub, and in calls from the Hub
    const std::shared_ptr<Lifeline> lifeline_;
    Outbox outbox_;
    LargeTells large_;
    MessageQueue messages_;
    Dialling dialling_;
    net::Notifier* wake_ = nullptr; // of run(), while it runs
    std::shared_ptr<LiveLink> link_;
    std::weak_ptr<LiveLink> opened_; // by this node, the last one, which may still be read
    Pair pair_;
    std::weak_ptr<LiveLink> theirs_; // proven, to be taken over as soon as no other one is served
    bool elsewhere_ = false;         // the last handshake said that it is theirs
    wire::Token asked_on_{};         // the connection of the peer's that the last knock named
    wire::Token their_dial_{};       // what a knock of the peer's names while both dial
    std::uint64_t stale_mark_ = 0;   // tells before it were meant for the resident then
    std::uint64_t sent_bytes_ = 0;
    const std::shared_ptr<std::uint64_t> received_bytes_ = std::make_shared<std::uint64_t>(0);
};

} // namespace muster::transport
