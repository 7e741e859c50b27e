// SPDX-License-Identifier: Apache-2.0
#include "live_link.hpp"

#include "connections.hpp"
#include "tls/connection.hpp"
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

/// Whether the peer has closed a connection on which this link has seen no byte, and TLS below it none
/// either.
bool is_health_check(const net::Connection& connection, const Error& end) {
    const auto* const secured = dynamic_cast<const tls::Connection*>(&connection);
    return (end == Errc::end_of_stream || end == Errc::reset) &&
           (secured == nullptr || !secured->has_received());
}

/// Load balancers check every few seconds, which is not worth a warning.
void note_health_check(Context& context, LogPeer peer, const Error& end) {
    context.counters.handshakes_failed.add();
    context.runtime.metrics().counter("transport.handshakes.empty").add();
    context.log().debug("transport.handshake.failed", std::move(peer),
                        {{"error", end.message()}, {"side", "acceptor"}});
}

} // namespace

LiveLink::LiveLink(const LinkServices& services, std::shared_ptr<net::Connection> connection, Link::Role role)
    : services_(services), context_(services.context), number_(++context_.links_begun), role_(role),
      connection_(std::move(connection)),
      reader_(context_.options.unauthenticated_bytes_max, &context_.assembly),
      link_(role, context_.link_limits, services.node),
      timer_(context_.runtime,
             [this] { drive([this](Link& link, LinkActions& out) { link.time(context_.now(), out); }); }),
      session_(context_, services.sessions, *this), tells_(context_) {
    if (context_.guard) proof_ = context_.guard->proof_of(*connection_, context_.reporter);
    link_.prove_by(proof_.get());
    if (dials()) return;
    const net::Endpoint& remote = connection_->remote();
    const bool here = remote.family == net::Endpoint::Family::Unix;
    link_.accepted(remote.to_string(), context_.now(), here ? Link::Via::SameHost : Link::Via::Network);
}

LiveLink::~LiveLink() = default;

/// The log's rate limit goes by the address that the peer connects from, whatever it calls itself.
LogPeer LiveLink::peer_text() const {
    if (dials()) return dialled_;
    std::string remote = connection_->remote().to_string();
    if (peer().is_unknown()) return remote;
    return {peer().address().to_string(), remote};
}

net::Task<void> LiveLink::run(std::shared_ptr<Context> context, std::shared_ptr<LiveLink> /*keep*/) {
    carry_out({}); // the deadline
    budget_.begin(context->now(), 0);
    bool out_of_memory = false;
    try {
        co_await receive_until_end();
    } catch (const std::bad_alloc&) {
        out_of_memory = true;
    }
    if (out_of_memory) drive([](Link& link, LinkActions& out) { link.fail(Errc::no_memory, {}, out); });
    ended();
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
    auto sent = write_own(context_.shared_from_this(), shared_from_this());
    co_await std::move(sent);
    while (greeting() && !context_.cancelled()) {
        actions.clear();
        FrameReader::Frame frame;
        const FrameReader::Next next = reader_.next(frame);
        if (next == FrameReader::Next::Frame) {
            link_.frame(frame, context_.now(), actions);
        } else if (next != FrameReader::Next::NeedMore) {
            link_.stuck(next, reader_.claimed(), reader_.frame_bytes_max(), context_.now(), actions);
        } else {
            auto received = co_await connection_->receive();
            if (context_.cancelled()) co_return;
            if (received)
                reader_.feed(std::move(*received));
            else
                link_.stream_ended(received.error(), actions);
        }
        carry_out(std::move(actions));
    }
}

void LiveLink::move_to(SameHostSocket::Reached&& reached) {
    leave_connection(context_, std::exchange(connection_, std::move(reached.connection)),
                     goodbye_frame(wire::GoodbyeReason::Link, {}, wire::agreed_by_all));
    link_.prove_by(nullptr); // it looks at the connection that is left
    proof_ = context_.guard ? context_.guard->proof_of(*connection_, context_.reporter) : nullptr;
    link_.prove_by(proof_.get());
    link_.moved(reached.agreement);
    reader_.restart(std::move(reached.rest));
}

// --- receiving

net::Task<void> LiveLink::receive_until_end() {
    bool received_before = dials(); // what came behind the reply
    bool is_silent = !dials();
    if (former_) co_await let_former_finish();
    for (;;) {
        Slice bytes;
        if (budget_.spent()) {
            co_await context_.turns.next();
            budget_.begin(context_.now(), context_.turns.waiting());
            if (context_.cancelled()) co_return;
        }
        if (!std::exchange(received_before, false) && !connection_->try_receive(bytes)) {
            const Turns::PartialHold hold{context_.turns, reader_};
            tells_.let_go_of_buffer();
            auto received = co_await connection_->receive();
            if (!received) {
                if (is_silent && !context_.cancelled() && is_health_check(*connection_, received.error())) {
                    note_health_check(context_, peer_text(), received.error());
                    reported_ = true;
                }
                std::unique_ptr<net::PeerProcess> process =
                    connection_->peer_process(); // before it is closed
                drive([&](Link& link, LinkActions& out) { link.stream_ended(received.error(), out); });
                if (process && link_.loss() == LinkEnd::Broken)
                    expect_process_end(context_, peer(), std::move(process));
                co_return;
            }
            bytes = std::move(*received);
            budget_.begin(context_.now(), context_.turns.waiting());
        }
        is_silent = false;
        context_.counters.bytes_received.add(bytes.size());
        if (bytes_of_peer_) *bytes_of_peer_ += bytes.size();
        budget_.received(bytes.size());
        if (context_.cancelled()) {
            discard(std::move(bytes));
            co_return;
        }
        if (!takes_frames()) {
            discard(std::move(bytes));
            continue;
        }
        if (!bytes.empty()) {
            link_.received(context_.now());
            reader_.feed(std::move(bytes));
        }
        for (Step step = take_frames(); step != Step::More; step = take_frames()) {
            if (step == Step::Greeted) {
                co_await finish_handshake();
                if (context_.cancelled() || link_.phase() == Link::Phase::Ended) co_return;
                continue;
            }
            if (step == Step::NoRoom)
                co_await context_.runtime.sleep_for(room_awaited);
            else
                co_await context_.turns.next();
            budget_.begin(context_.now(), context_.turns.waiting());
            if (context_.cancelled()) co_return;
        }
    }
}

/// Sends the reply, and waits until a claim of the peer has been checked.
net::Task<void> LiveLink::finish_handshake() {
    writing_ = true;
    auto sent = write_own(context_.shared_from_this(), shared_from_this());
    co_await std::move(sent);
    while (link_.phase() == Link::Phase::Claiming && !context_.cancelled()) co_await settled_->wait();
    if (former_) co_await let_former_finish();
}

/// One that this side parted from, or could not send on, is about to end. Else the peer has given it up.
net::Task<void> LiveLink::let_former_finish() {
    const std::shared_ptr<LiveLink> former = std::exchange(former_, nullptr);
    if (!former->is_open()) {
        if (link_.has_sessions()) co_return; // the session keeps the order

        const Instant deadline = context_.now() + former_awaited;
        settled_ = std::make_unique<net::Notifier>(context_.runtime);
        former->next_ = weak_from_this();
        while (former->link_.takes_frames() && context_.now() < deadline && !context_.cancelled())
            co_await settled_->wait_until(deadline);
    }
    if (former->link_.takes_frames() && !context_.cancelled()) former->superseded(peer());
}

/// Sends one batch at a time, and nothing behind a Goodbye.
net::Task<void> LiveLink::write_own(std::shared_ptr<Context> context, std::shared_ptr<LiveLink> /*keep*/) {
    for (SendBatch batch;; batch.clear()) {
        const bool is_control = to_write_.empty();
        if (!is_control || is_open()) collect_control(batch);
        batch.add(std::exchange(to_write_, Slice{}));
        if (batch.empty()) break;
        auto sent = co_await connection_->send(batch.parts());
        if (is_control && sender_ && to_write_.empty()) break; // a sender waits to take over
        if (is_control) continue;                              // when it is lost, so is the connection
        drive([&](Link& link, LinkActions& out) { link.written(sent, context->now(), out); });
    }
    writing_ = false;
    if (sender_) sender_->look();
}

void LiveLink::collect_control(SendBatch& batch) {
    batch.add(std::exchange(credit_, Slice{}));
    session_.collect(batch);
}

void LiveLink::write_soon() {
    if (sender_) return sender_->look();
    if (std::exchange(writing_, true)) return;
    context_.tasks.spawn(write_own(context_.shared_from_this(), shared_from_this()));
}

// --- frames

LiveLink::Step LiveLink::take_frames() {
    FrameReader::Frame frame;
    FrameReader::Next next = FrameReader::Next::NeedMore;
    const std::shared_ptr<RemoteMessageSink> keep =
        context_.sink; // it may destroy the transport that holds it
    bool any = false;
    bool late = false;
    while (takes_frames() && !late) {
        if (session_.expected() != 0) {
            Slice bytes = reader_.take(session_.expected());
            if (bytes.empty()) break;
            session_.push(std::move(bytes));
            continue;
        }
        next = reader_.next(frame);
        if (next != FrameReader::Next::Frame || !take_frame(frame)) break;
        any = true;
        late = budget_.late();
    }
    tells_.flush([this] { return peer_text(); });
    const Step step = after_frames(next, any);
    session_.flush();
    return step == Step::More && late ? Step::Late : step;
}

/// False when nothing behind the frame is to be looked at.
bool LiveLink::take_frame(FrameReader::Frame& frame) {
    const auto clock = [this] { return context_.now(); };
    const auto peer = [this] { return peer_text(); };
    if (const auto of_session = link_.session_frame(frame.body)) {
        take_session_frame(*of_session);
        budget_.frame(TurnBudget::Cost::Light, clock);
        return true;
    }
    ReceivedTell& tell = tells_.next();
    const bool is_tell = link_.tell(frame.body, tell);
    if (!is_tell || tells_.parts_with(frame)) [[unlikely]] {
        tells_.flush(peer);
        if (!takes_frames()) { // the sink ended the link
            discard(frame);
            return false;
        }
    }
    if (!is_tell) {
        bool goes_on = false;
        drive([&](Link& link, LinkActions& out) { goes_on = link.frame(frame, context_.now(), out); });
        budget_.frame(TurnBudget::Cost::Heavy, clock);
        return goes_on;
    }
    begin_tells();
    const std::size_t further = link_.tells().recipients_left();
    if (further != 0) [[unlikely]] {
        tells_.begin_fan_out(frame, link_.tells(), peer);
        while (tells_.fans_out() && takes_frames()) tells_.next_recipient(link_.tells(), peer);
        context_.counters.tells_closing.add(link_.tells().recipients_left()); // if the sink ended the link
    } else {
        tells_.add(tell, frame, peer);
        if (tells_.full()) tells_.flush(peer);
    }
    budget_.frame(TurnBudget::Cost::Light, clock, static_cast<std::uint32_t>(1 + further));
    return true;
}

void LiveLink::take_session_frame(const wire::SessionFrame& frame) {
    if (const auto* segment = std::get_if<wire::Segment>(&frame))
        return session_.begin(link_.origin(), *segment);
    if (const auto* resume = std::get_if<wire::Resume>(&frame))
        return session_.resume(link_.origin(), *resume);
    if (sender_) sender_->acknowledged(frame);
}

void LiveLink::begin_tells() {
    if (has_told()) [[likely]]
        return;
    tells_.open(services_.sessions.budget().account(peer().address(), std::nullopt));
    services_.observer.tells_begin(*this);
}

/// `next`: what the reader said last; `any`: it had a frame of the open link.
LiveLink::Step LiveLink::after_frames(FrameReader::Next next, bool any) {
    LinkActions grants;
    link_.frames_taken(any, reader_.mid_frame(), context_.now(), grants);
    if (!grants.empty()) carry_out(std::move(grants));
    const bool no_room = next == FrameReader::Next::NoRoom;
    if (no_room || next == FrameReader::Next::TooLarge) {
        LinkActions actions;
        link_.stuck(next, reader_.claimed(), no_room ? context_.assembly.bytes() : reader_.frame_bytes_max(),
                    context_.now(), actions);
        carry_out(std::move(actions));
        if (no_room && link_.takes_frames()) return Step::NoRoom;
    }
    return link_.phase() == Link::Phase::Replying ? Step::Greeted : Step::More;
}

/// Frames on a link that ends are ignored but counted, since their sender counted them as sent.
void LiveLink::discard(Slice bytes) {
    discard_frames();
    if (!can_be_cut()) {
        context_.counters.bytes_discarded.add(bytes.size());
        return;
    }
    reader_.feed(std::move(bytes));
    discard_frames();
}

void LiveLink::discard_frames() {
    if (!can_be_cut()) return;
    FrameReader::Frame frame;
    FrameReader::Next next = FrameReader::Next::NeedMore;
    // What follows a session frame need not be frames. The session sends it again.
    while ((next = reader_.next(frame)) == FrameReader::Next::Frame && !wire::is_session_frame(frame.body))
        discard(frame);
    unreadable_ = next != FrameReader::Next::NeedMore;
}

void LiveLink::discard(const FrameReader::Frame& frame) {
    const std::uint32_t variant = wire::frame_variant(frame.body).value_or(wire::frame_number_end);
    switch (static_cast<wire::FrameKind>(variant)) {
    case wire::FrameKind::RemoteTell:
    case wire::FrameKind::TracedTell:
    case wire::FrameKind::InternedTell: context_.counters.tells_closing.add(); break;
    case wire::FrameKind::TellAll:
        if (wire::TellAllView all; wire::parse_tell(frame.body, all))
            context_.counters.tells_closing.add(all.count);
        break;
    case wire::FrameKind::TellPart: // the tell is counted once
    case wire::FrameKind::Define:
    case wire::FrameKind::Goodbye: break;
    default: context_.counters.messages_closing.add(); break;
    }
}

// --- the value's wishes

namespace {

/// The node must know such peers. One without sessions lacks the ownership lease, too, and would never
/// answer. The other kind would count non-voting members.
void report_older_peer(const Context& context, const wire::Agreement& agreement, const UniqueAddress& peer) {
    TransportHandler* const handler = context.reporter.handler();
    const std::uint64_t missing = (wire::feature_sessions | wire::feature_non_voting) & ~agreement.features;
    if (handler != nullptr && missing != 0) handler->on_features_missing(peer, missing);
}

} // namespace

void LiveLink::carry_out(LinkActions&& actions) {
    const auto text = [this] { return peer_text(); };
    struct Carrier : NodeCarrier<decltype(text)> {
        LiveLink& self;
        using NodeCarrier<decltype(text)>::operator();
        void operator()(action::Log& a) const {
            a.fields.push_back({"link_id", fmt::to_string(self.number_)});
            NodeCarrier<decltype(text)>::operator()(a);
        }
        void operator()(action::PeerStops& a) const {
            self.session_.peer_stops();
            self.services_.observer.peer_stops(a.peer);
        }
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
            report_older_peer(context, self.link_.about().agreement, self.peer());
            self.services_.observer.inbound_established(self);
        }
        void operator()(action::Answer& a) const { self.services_.observer.answer(self.peer(), a.message); }
        void operator()(action::AskVerdict&) const { self.ask_verdict(); }
        void operator()(action::Credited&) const {
            if (self.sender_) self.sender_->credited();
        }
        void operator()(action::Proven&) const {
            self.services_.observer.inbound_proven(self.shared_from_this());
        }
        void operator()(action::Shaken& a) const {
            if (self.link_.goes_both_ways())
                self.reader_.set_frame_bytes_max(context.options.frame_bytes_max);
            if (a.outcome == action::Shaken::Outcome::Open)
                report_older_peer(context, self.link_.about().agreement, a.peer);
            self.sender_->shaken(a);
        }
        void operator()(action::Leave& a) const {
            leave_connection(context, self.connection_, std::move(a.goodbye));
        }
    };
    const Carrier carrier{{context_, text}, *this};
    for (LinkAction& action : actions) std::visit(carrier, action);
    reader_.set_acquainted(link_.about().acquainted);
    timer_.set(link_.deadline());
    if (settled_ && link_.phase() != Link::Phase::Claiming) settled_->notify();
    if (const auto next = link_.takes_frames() ? nullptr : next_.lock()) next->settled_->notify();
}

/// Hands over the block into which the parts were assembled.
void LiveLink::deliver(const Slice& assembled) {
    const std::shared_ptr<RemoteMessageSink> keep =
        context_.sink; // it may destroy the transport that holds it
    const auto peer = [this] { return peer_text(); };
    ReceivedTell tell;
    begin_tells();
    tells_.flush(peer);
    if (link_.takes_frames() && link_.tells().read(assembled.bytes(), tell))
        tells_.deliver_alone(tell, OwnMemory{*tells_.account(), *assembled.owner()}, peer);
    else
        context_.counters.tells_closing.add(); // the sink ended the link
}

void LiveLink::ask_verdict() {
    settled_ = std::make_unique<net::Notifier>(context_.runtime);
    auto done = [weak = weak_from_this()](Verdict verdict, const std::optional<UniqueAddress>& owner) {
        if (const auto self = weak.lock())
            self->drive([&](Link& link, LinkActions& out) {
                link.verdict(verdict, owner, self->context_.now(), out);
            });
    };
    services_.observer.claimed(peer(), std::move(done));
}

void LiveLink::close(wire::GoodbyeReason reason, std::string_view detail) {
    drive([&](Link& link, LinkActions& out) { link.close(reason, detail, context_.now(), out); });
    if (sender_) sender_->look(); // it says what has to wait
}

bool LiveLink::retire() {
    bool is_retired = false;
    drive([&](Link& link, LinkActions& out) { is_retired = link.retire(context_.now(), out); });
    if (sender_) sender_->look();
    return is_retired;
}

void LiveLink::superseded(const UniqueAddress& by) {
    drive([&](Link& link, LinkActions& out) { link.superseded(by, context_.now(), out); });
}

void LiveLink::sweep(Instant now) {
    drive([&](Link& link, LinkActions& out) { link.time(now, out); });
    if (link_.is_open() && now - link_.about().last_received >= reader_kept_for) reader_.trim();
}

bool LiveLink::is_mute(Instant since) const noexcept {
    return link_.is_mute(since, reader_.progress(), context_.now());
}

void LiveLink::ended() {
    timer_.set(std::nullopt);
    discard_frames();
    tells_.drop_hold();
    session_.flush();
    session_.detach();
    if (!dials() && link_.about().was_open) context_.counters.inbound.add(-1);
    if (!dials()) services_.observer.inbound_ended(*this);
    if (!dials() || link_.goes_both_ways()) report_end();
    if (sender_) sender_->look();
}

void LiveLink::report_end() {
    if (context_.cancelled() || std::exchange(reported_, true)) return;
    drive([](Link& link, LinkActions& out) { link.over(out); });
}

} // namespace muster::transport
