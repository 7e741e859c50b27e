// SPDX-License-Identifier: Apache-2.0
#include "live_link.hpp"

#include "transport/hub.hpp"
#include <chrono>
#include <exception>
#include <fmt/format.h>
#include <new>
#include <string>
#include <utility>
#include <vector>

namespace muster::transport {
namespace {

/// Time between two attempts to get memory for a frame.
constexpr std::chrono::milliseconds room_awaited{5};
/// A lost segment is sent again within that time.
constexpr std::chrono::milliseconds former_awaited{250};
/// When no bytes arrive for that long, the memory kept for the next large frame is freed.
constexpr std::chrono::seconds reader_kept_for{1};

} // namespace

LiveLink::LiveLink(Hub& hub, std::shared_ptr<net::Connection> connection, Link::Role role)
    : hub_(hub), number_(hub.next_link_number()), role_(role), connection_(std::move(connection)),
      reader_(hub.options.unauthenticated_bytes_max, &hub.assembly), link_(role, hub.link_limits, hub.view()),
      timer_(hub.runtime,
             [this] { drive([this](Link& link, LinkActions& out) { link.time(hub_.now(), out); }); }),
      tells_(hub) {
    if (hub.guard) proof_ = hub.guard->proof_of(*connection_, hub.reporter);
    link_.prove_by(proof_.get());
    if (dials()) return;
    const net::Endpoint& remote = connection_->remote();
    const bool here = remote.family == net::Endpoint::Family::Unix;
    link_.accepted(remote.to_string(), hub.now(), here ? Link::Via::SameHost : Link::Via::Network);
}

LiveLink::~LiveLink() = default;

/// The log's rate limit goes by the address that the peer connects from, whatever it calls itself.
LogPeer LiveLink::peer_text() const {
    if (dials()) return dialled_;
    std::string remote = connection_->remote().to_string();
    if (peer().is_unknown()) return remote;
    return {peer().address().to_string(), remote};
}

net::Task<void> LiveLink::run(std::shared_ptr<LiveLink> keep, std::shared_ptr<Hub> hub) {
    carry_out({}); // the deadline
    budget_.begin(hub->now(), 0);
    bool out_of_memory = false;
    try {
        co_await receive_until_end();
    } catch (const std::bad_alloc&) {
        out_of_memory = true;
    }
    if (out_of_memory) drive([](Link& link, LinkActions& out) { link.fail(Errc::no_memory, {}, out); });
    ended();
    if (!dials()) hub->acceptor().ended(*keep);
}

// --- dialling

net::Task<void> LiveLink::greet(const Address& to, Instant deadline, LogLevel failure_level,
                                LinkSender& sender) {
    sender_ = &sender;
    dialled_ = to.to_string();
    LinkActions actions;
    link_.dialled(to, deadline, failure_level, actions);
    carry_out(std::move(actions));
    writing_ = true;
    auto sent = write_own(shared_from_this(), hub_.shared_from_this());
    co_await std::move(sent);
    while (greeting() && !hub_.cancelled()) {
        actions.clear();
        FrameReader::Frame frame;
        const FrameReader::Next next = reader_.next(frame);
        if (next == FrameReader::Next::Frame) {
            link_.frame(frame, hub_.now(), actions);
        } else if (next != FrameReader::Next::NeedMore) {
            link_.stuck(next, reader_.claimed(), reader_.frame_bytes_max(), hub_.now(), actions);
        } else {
            auto received = co_await connection_->receive();
            if (hub_.cancelled()) co_return;
            if (received)
                reader_.feed(std::move(*received));
            else
                link_.stream_ended(received.error(), actions);
        }
        carry_out(std::move(actions));
    }
}

void LiveLink::move_to(SameHostSocket::Reached&& reached) {
    hub_.leave(std::exchange(connection_, std::move(reached.connection)),
               goodbye_frame(wire::GoodbyeReason::Link, {}, wire::agreed_by_all));
    link_.prove_by(nullptr); // it looks at the connection that is left
    proof_ = hub_.guard ? hub_.guard->proof_of(*connection_, hub_.reporter) : nullptr;
    link_.prove_by(proof_.get());
    link_.moved(reached.agreement);
    reader_.restart(std::move(reached.rest));
}

// --- receiving

net::Task<void> LiveLink::receive_until_end() {
    bool received_before = dials(); // what came behind the reply
    if (former_) co_await let_former_finish();
    for (;;) {
        Slice bytes;
        if (budget_.spent()) {
            co_await hub_.turns.next();
            budget_.begin(hub_.now(), hub_.turns.waiting());
            if (hub_.cancelled()) co_return;
        }
        if (!std::exchange(received_before, false) && !connection_->try_receive(bytes)) {
            const Turns::PartialHold hold{hub_.turns, reader_};
            tells_.let_go_of_buffer();
            auto received = co_await connection_->receive();
            if (!received) {
                std::unique_ptr<net::PeerProcess> process =
                    connection_->peer_process(); // before it is closed
                drive([&](Link& link, LinkActions& out) { link.stream_ended(received.error(), out); });
                if (process && link_.loss() == LinkEnd::Broken) hub_.expect_end(peer(), std::move(process));
                co_return;
            }
            bytes = std::move(*received);
            budget_.begin(hub_.now(), hub_.turns.waiting());
        }
        hub_.counters.bytes_received.add(bytes.size());
        if (bytes_of_peer_) *bytes_of_peer_ += bytes.size();
        budget_.received(bytes.size());
        if (hub_.cancelled()) {
            discard(std::move(bytes));
            co_return;
        }
        if (!takes_frames()) {
            discard(std::move(bytes));
            continue;
        }
        if (!bytes.empty()) {
            link_.received(hub_.now());
            reader_.feed(std::move(bytes));
        }
        for (Step step = take_frames(); step != Step::More; step = take_frames()) {
            if (step == Step::Greeted) {
                co_await finish_handshake();
                if (hub_.cancelled() || link_.phase() == Link::Phase::Ended) co_return;
                continue;
            }
            if (step == Step::NoRoom)
                co_await hub_.runtime.sleep_for(room_awaited);
            else
                co_await hub_.turns.next();
            budget_.begin(hub_.now(), hub_.turns.waiting());
            if (hub_.cancelled()) co_return;
        }
    }
}

/// Sends the reply, and waits until a claim of the peer has been checked.
net::Task<void> LiveLink::finish_handshake() {
    writing_ = true;
    auto sent = write_own(shared_from_this(), hub_.shared_from_this());
    co_await std::move(sent);
    while (link_.phase() == Link::Phase::Claiming && !hub_.cancelled()) co_await settled_->wait();
    if (former_) co_await let_former_finish();
}

/// One that this side parted from, or could not send on, is about to end. Else the peer has given it up.
net::Task<void> LiveLink::let_former_finish() {
    const std::shared_ptr<LiveLink> former = std::exchange(former_, nullptr);
    if (!former->is_open()) {
        const Instant deadline = hub_.now() + former_awaited;
        settled_ = std::make_unique<net::Notifier>(hub_.runtime);
        former->next_ = weak_from_this();
        while (former->link_.takes_frames() && hub_.now() < deadline && !hub_.cancelled())
            co_await settled_->wait_until(deadline);
    }
    if (former->link_.takes_frames() && !hub_.cancelled()) former->superseded(peer());
}

/// Sends one frame at a time, and nothing behind a Goodbye.
net::Task<void> LiveLink::write_own(std::shared_ptr<LiveLink> /*keep*/, std::shared_ptr<Hub> hub) {
    while (!credit_.empty() || !to_write_.empty()) {
        const bool is_credit = to_write_.empty();
        const std::vector<Slice> parts{std::exchange(is_credit ? credit_ : to_write_, Slice{})};
        auto sent = co_await connection_->send(parts);
        if (is_credit) continue; // when it is lost, so is the connection
        drive([&](Link& link, LinkActions& out) { link.written(sent, hub->now(), out); });
    }
    writing_ = false;
    if (sender_) sender_->look();
}

void LiveLink::write_soon() {
    if (sender_) return sender_->look();
    if (std::exchange(writing_, true)) return;
    hub_.tasks.spawn(write_own(shared_from_this(), hub_.shared_from_this()));
}

// --- frames

LiveLink::Step LiveLink::take_frames() {
    FrameReader::Frame frame;
    FrameReader::Next next = FrameReader::Next::NeedMore;
    const std::shared_ptr<RemoteMessageSink> keep = hub_.sink; // it may destroy the transport that holds it
    const auto clock = [this] { return hub_.now(); };
    const auto peer = [this] { return peer_text(); };
    LinkActions actions;
    bool any = false;
    bool late = false;
    while (takes_frames() && (next = reader_.next(frame)) == FrameReader::Next::Frame) {
        ReceivedTell& tell = tells_.next();
        const bool is_tell = link_.tell(frame.body, tell);
        if (!is_tell || tells_.parts_with(frame)) [[unlikely]] {
            tells_.flush(peer);
            if (!takes_frames()) { // the sink ended the link
                discard(frame);
                break;
            }
        }
        if (is_tell && link_.tells().recipients_left() != 0) [[unlikely]] {
            take_tell_to_all(frame, peer);
        } else if (is_tell) [[likely]] {
            tells_.add(tell, frame, peer);
            const std::size_t alike = tells_.add_alike(reader_, frame);
            link_.told_alike(alike, frame.body.size());
            if (tells_.full()) tells_.flush(peer);
            budget_.frame(TurnBudget::Cost::Light, clock, static_cast<std::uint32_t>(1 + alike));
        } else {
            actions.clear();
            const bool goes_on = link_.frame(frame, hub_.now(), actions);
            carry_out(std::move(actions));
            if (!goes_on) break;
            budget_.frame(TurnBudget::Cost::Heavy, clock);
        }
        any = true;
        if (budget_.late()) [[unlikely]] {
            late = true;
            break;
        }
    }
    tells_.flush(peer);
    const Step step = after_frames(next, any);
    return step == Step::More && late ? Step::Late : step;
}

/// The link has shown the tell in `frame` to the first of several recipients.
template <class Peer>
void LiveLink::take_tell_to_all(FrameReader::Frame frame, const Peer& peer) {
    const auto clock = [this] { return hub_.now(); };
    Slice copy;
    if (frame.in_place && !tells_.can_share(frame)) { // once, not for each
        hub_.counters.tells_copied.add();
        copy = Slice::copy_of(frame.body);
        frame = {copy.bytes(), copy.owner(), false};
    }
    std::optional<OwnMemory> memory;
    if (!frame.in_place) memory.emplace(hub_, *frame.owner);
    static_cast<void>(link_.tells().read(frame.body, tells_.next()));
    for (;;) {
        if (memory)
            tells_.deliver_alone(tells_.next(), *memory, peer);
        else
            tells_.add(tells_.next(), frame, peer);
        if (tells_.full()) tells_.flush(peer);
        budget_.frame(TurnBudget::Cost::Light, clock);
        if (link_.tells().recipients_left() == 0) return;
        if (!takes_frames()) { // the sink ended the link
            hub_.counters.tells_closing.add(link_.tells().recipients_left());
            return;
        }
        link_.tells().next_recipient(tells_.next());
    }
}

/// `next`: what the reader said last; `any`: it had a frame of the open link.
LiveLink::Step LiveLink::after_frames(FrameReader::Next next, bool any) {
    LinkActions grants;
    link_.frames_taken(any, reader_.mid_frame(), hub_.now(), grants);
    if (!grants.empty()) carry_out(std::move(grants));
    const bool no_room = next == FrameReader::Next::NoRoom;
    if (no_room || next == FrameReader::Next::TooLarge) {
        LinkActions actions;
        link_.stuck(next, reader_.claimed(), no_room ? hub_.assembly.bytes() : reader_.frame_bytes_max(),
                    hub_.now(), actions);
        carry_out(std::move(actions));
        if (no_room && link_.takes_frames()) return Step::NoRoom;
    }
    return link_.phase() == Link::Phase::Replying ? Step::Greeted : Step::More;
}

/// Frames on a link that ends are ignored but counted, since their sender counted them as sent.
void LiveLink::discard(Slice bytes) {
    discard_frames();
    if (!can_be_cut()) {
        hub_.counters.bytes_discarded.add(bytes.size());
        return;
    }
    reader_.feed(std::move(bytes));
    discard_frames();
}

void LiveLink::discard_frames() {
    if (!can_be_cut()) return;
    FrameReader::Frame frame;
    FrameReader::Next next = FrameReader::Next::NeedMore;
    while ((next = reader_.next(frame)) == FrameReader::Next::Frame) discard(frame);
    unreadable_ = next != FrameReader::Next::NeedMore;
}

void LiveLink::discard(const FrameReader::Frame& frame) {
    const std::uint32_t variant = wire::frame_variant(frame.body).value_or(wire::frame_number_end);
    switch (static_cast<wire::FrameKind>(variant)) {
    case wire::FrameKind::RemoteTell:
    case wire::FrameKind::TracedTell:
    case wire::FrameKind::InternedTell: hub_.counters.tells_closing.add(); break;
    case wire::FrameKind::TellAll:
        if (wire::TellAllView all; wire::parse_tell(frame.body, all))
            hub_.counters.tells_closing.add(all.count);
        break;
    case wire::FrameKind::TellPart: // the tell is counted once
    case wire::FrameKind::Define:
    case wire::FrameKind::Goodbye: break;
    default: hub_.counters.messages_closing.add(); break;
    }
}

// --- the value's wishes

void LiveLink::carry_out(LinkActions&& actions) {
    const auto text = [this] { return peer_text(); };
    struct Carrier : NodeCarrier<decltype(text)> {
        LiveLink& self;
        using NodeCarrier<decltype(text)>::operator();
        void operator()(action::Log& a) const {
            a.fields.push_back({"link_id", fmt::to_string(self.number_)});
            NodeCarrier<decltype(text)>::operator()(a);
        }
        void operator()(action::PeerStops& a) const { self.hub_.stops(a.peer); }
        void operator()(action::Write& a) const {
            self.to_write_ = std::move(a.bytes);
            self.credit_ = Slice{};
            // Who shakes hands sends its frame, and waits for that.
            if (self.link_.about().was_open || self.link_.phase() == Link::Phase::Lingering)
                self.write_soon();
        }
        void operator()(action::Grant& a) const {
            self.credit_ = std::move(a.credit);
            self.write_soon();
        }
        void operator()(action::Assembled& a) const { self.deliver(a.body); }
        void operator()(action::CloseStream& a) const { self.connection_->close(how_of(a)); }
        void operator()(action::Deliver& a) const {
            if (TransportHandler* const handler = context.reporter.handler())
                handler->on_message(self.peer(), std::move(a.message), self.link_.about().last_received);
            else
                context.counters.messages_shutdown.add();
        }
        void operator()(action::Opened&) const {
            self.reader_.set_frame_bytes_max(context.options.frame_bytes_max);
            context.counters.inbound.add(1);
            self.hub_.inbound_established(self);
        }
        void operator()(action::Answer& a) const { self.hub_.routes().send(self.peer(), a.message); }
        void operator()(action::AskVerdict&) const { self.ask_verdict(); }
        void operator()(action::Credited&) const {
            if (self.sender_) self.sender_->credited();
        }
        void operator()(action::Proven&) const { self.hub_.inbound_proven(self.shared_from_this()); }
        void operator()(action::Shaken& a) const {
            if (self.link_.goes_both_ways())
                self.reader_.set_frame_bytes_max(context.options.frame_bytes_max);
            self.sender_->shaken(a);
        }
        void operator()(action::Leave& a) const { self.hub_.leave(self.connection_, std::move(a.goodbye)); }
    };
    const Carrier carrier{{hub_, text}, *this};
    for (LinkAction& action : actions) std::visit(carrier, action);
    reader_.set_acquainted(link_.about().acquainted);
    timer_.set(link_.deadline());
    if (settled_ && link_.phase() != Link::Phase::Claiming) settled_->notify();
    if (const auto next = link_.takes_frames() ? nullptr : next_.lock()) next->settled_->notify();
}

/// Hands over the block into which the parts were assembled.
void LiveLink::deliver(const Slice& assembled) {
    const std::shared_ptr<RemoteMessageSink> keep = hub_.sink; // it may destroy the transport that holds it
    const auto peer = [this] { return peer_text(); };
    ReceivedTell tell;
    tells_.flush(peer);
    if (link_.takes_frames() && link_.tells().read(assembled.bytes(), tell))
        tells_.deliver_alone(tell, OwnMemory{hub_, *assembled.owner()}, peer);
    else
        hub_.counters.tells_closing.add(); // the sink ended the link
}

void LiveLink::ask_verdict() {
    settled_ = std::make_unique<net::Notifier>(hub_.runtime);
    auto done = [weak = weak_from_this()](Verdict verdict, const std::optional<UniqueAddress>& owner) {
        if (const auto self = weak.lock())
            self->drive(
                [&](Link& link, LinkActions& out) { link.verdict(verdict, owner, self->hub_.now(), out); });
    };
    hub_.claims().settle(peer(), std::move(done));
}

void LiveLink::close(wire::GoodbyeReason reason, std::string_view detail) {
    drive([&](Link& link, LinkActions& out) { link.close(reason, detail, hub_.now(), out); });
    if (sender_) sender_->look(); // it says what has to wait
}

void LiveLink::superseded(const UniqueAddress& by) {
    drive([&](Link& link, LinkActions& out) { link.superseded(by, hub_.now(), out); });
}

void LiveLink::sweep(Instant now) {
    drive([&](Link& link, LinkActions& out) { link.time(now, out); });
    if (link_.is_open() && now - link_.about().last_received >= reader_kept_for) reader_.trim();
}

bool LiveLink::is_mute(Instant since) const noexcept {
    return link_.is_mute(since, reader_.progress(), hub_.now());
}

void LiveLink::ended() {
    timer_.set(std::nullopt);
    discard_frames();
    tells_.drop_hold();
    if (!dials() && link_.about().was_open) hub_.counters.inbound.add(-1);
    if (!dials()) hub_.acceptor().hand_back(*this);
    if (!dials() || link_.goes_both_ways()) report_end();
    if (sender_) sender_->look();
}

void LiveLink::report_end() {
    if (hub_.cancelled() || std::exchange(reported_, true)) return;
    drive([](Link& link, LinkActions& out) { link.over(out); });
}

} // namespace muster::transport
