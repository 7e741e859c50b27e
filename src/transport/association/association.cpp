// SPDX-License-Identifier: Apache-2.0
#include "association.hpp"

#include "base/mutants.hpp"
#include "transport/hub.hpp"
#include "transport/sending/association_teller.hpp"
#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <utility>

namespace muster::transport {
namespace {

/// After the last send: then the chunk goes back to the pool.
constexpr std::chrono::seconds memory_kept_for{1};
/// A membership message that could not be written within gossip-time-to-live (protocol.md §6.1) is stale.
constexpr std::chrono::milliseconds message_ttl{2000};
/// A shared payload is sent from where it lies from this size on. A smaller one is copied faster.
constexpr std::size_t referred_bytes_min = 32 * 1024;

Outbox::Limits limits_of(const TcpTransportOptions& options, std::size_t frame_bytes_max) {
    return {options.association_bytes_max, options.waiting_tells_max, options.waiting_bytes_max,
            frame_bytes_max};
}

/// A tell to this node itself has no connection, whose frames need a limit.
std::size_t frame_limit_of(const Hub& hub, const Address& address) {
    return address == hub.identity.address() ? hub.options.tell_bytes_max : hub.options.frame_bytes_max;
}

DiallingLimits dialling_limits_of(const TcpTransportOptions& options) {
    return {options.backoff_min, options.backoff_max, options.association_idle_timeout,
            options.connect_timeout};
}

} // namespace

Association::Association(const std::shared_ptr<Hub>& hub, Address address)
    : address_(std::move(address)), weak_hub_(hub), hub_(hub.get()), lifeline_(hub->lifeline),
      outbox_(hub->runtime.chunks(), limits_of(hub->options, frame_limit_of(*hub, address_))),
      large_(outbox_, hub->options.tell_bytes_max), messages_(hub->options.membership_queue_max),
      dialling_(dialling_limits_of(hub->options), hub->random) {
    if (address_ != hub->identity.address()) return;
    large_.begin(false);
    outbox_.set_takes_traces(true);
}

Association::~Association() = default;

// --- any thread

TellResult Association::tell(const Tell& tell) {
    if (!large_.any()) [[likely]] {
        const std::optional<Outbox::Put> put = outbox_.put_interned(tell);
        if (put == Outbox::Put::Queued) [[likely]]
            return TellResult::Queued;
        if (put) return answer(*put);
    }
    return tell_plain(tell);
}

TellBatchResult Association::tell_batch(std::span<const Tell> tells) {
    TellBatchResult done{0, TellResult::Queued};
    while (done.last == TellResult::Queued && done.queued < tells.size()) {
        Outbox::Puts puts;
        if (!large_.any()) [[likely]] // one of the batch may be large, and what its recipient is told waits
            puts = outbox_.put_interned(tells.subspan(done.queued));
        done.queued += puts.tells;
        if (puts.wake) wake_runner();
        if (puts.refused != Outbox::Put::Queued) {
            done.last = answer(puts.refused);
        } else if (done.queued < tells.size()) {
            done.last = tell_plain(tells[done.queued]);
            if (done.last == TellResult::Queued) ++done.queued;
        }
    }
    return done;
}

/// A tell that has no numbers for its texts, or whose size hides what they would save.
TellResult Association::tell_plain(const Tell& tell) {
    const std::size_t bytes = wire::tell_frame_bytes(tell);
    const std::size_t tell_bytes_max = large_.tell_bytes_max();
    if (!wire::tell_is_sendable(tell, tell_bytes_max)) [[unlikely]] {
        return refuse_unsendable(tell, bytes, tell_bytes_max);
    }
    if (large_.takes(tell.target_path, bytes)) [[unlikely]]
        return answer(large_.put(tell, bytes));
    if (!tell.trace_context.empty()) [[unlikely]]
        return answer(tell_whole(tell, bytes));
    if (bytes <= Outbox::whole_bytes_max) [[likely]]
        return answer(outbox_.put(tell, bytes));
    return answer(tell_large(tell, bytes));
}

TellResult Association::refuse_unsendable(const Tell& tell, std::size_t bytes, std::size_t tell_bytes_max) {
    const bool large = bytes - wire::frame_header_bytes > tell_bytes_max ||
                       tell.trace_context.size() > trace_context_bytes_max;
    lifeline_->use([&](net::Runtime&, Counters& c) {
        (large ? c.tells_refused_too_large : c.tells_refused_not_utf8).add();
    });
    return large ? TellResult::TooLarge : TellResult::NoRoute;
}

Outbox::Put Association::tell_large(const Tell& tell, std::size_t bytes) {
    std::array<std::byte, 1024> head;
    std::array<std::byte, 1024> tail;
    const std::size_t head_bytes = wire::tell_head_bytes(tell);
    const std::size_t tail_bytes = wire::tell_tail_bytes(tell);
    const bool refers = tell.payload_owner && tell.payload.size() >= referred_bytes_min;
    if ((refers || bytes <= Outbox::chunked_bytes_max) && head_bytes <= head.size() &&
        tail_bytes <= tail.size()) {
        wire::write_tell_head(head.data(), tell, bytes);
        wire::write_tell_tail(tail.data(), tell);
        if (refers)
            return outbox_.put(std::span{head}.first(head_bytes), Slice{tell.payload, tell.payload_owner},
                               std::span{tail}.first(tail_bytes));
        const std::array<std::span<const std::byte>, 3> parts{std::span{head}.first(head_bytes), tell.payload,
                                                              std::span{tail}.first(tail_bytes)};
        return outbox_.put(parts);
    }
    return tell_whole(tell, bytes);
}

/// In a buffer of its own.
Outbox::Put Association::tell_whole(const Tell& tell, std::size_t bytes) {
    if (const Outbox::Put room = outbox_.probe(bytes); room != Outbox::Put::Queued) return room;
    Buffer* buffer = Buffer::allocate(bytes);
    wire::write_tell(buffer->data(), tell, bytes);
    return outbox_.put(Slice::adopt(buffer, {buffer->data(), bytes}));
}

TellResult Association::answer(Outbox::Put put) {
    switch (put) {
    case Outbox::Put::Queued: return TellResult::Queued;
    case Outbox::Put::Wake: wake_runner(); return TellResult::Queued;
    case Outbox::Put::Full:
        lifeline_->use([](net::Runtime&, Counters& c) { c.tells_refused_full.add(); });
        return TellResult::Full;
    case Outbox::Put::Closed:
        lifeline_->use([](net::Runtime&, Counters& c) { c.tells_refused_no_route.add(); });
        return TellResult::NoRoute;
    }
    return TellResult::NoRoute;
}

void Association::tell_when_room(const Tell& tell, UniqueFunction<void(TellResult)> done) {
    const std::size_t bytes = wire::tell_frame_bytes(tell);
    const std::size_t tell_bytes_max = large_.tell_bytes_max();
    TellResult result{};
    if (!wire::tell_is_sendable(tell, tell_bytes_max)) {
        result = refuse_unsendable(tell, bytes, tell_bytes_max);
    } else if (large_.takes(tell.target_path, bytes)) {
        result = answer(large_.put_when_room(tell, bytes, done));
    } else {
        Buffer* buffer = Buffer::allocate(bytes);
        wire::write_tell(buffer->data(), tell, bytes);
        result = answer(outbox_.put_when_room(Slice::adopt(buffer, {buffer->data(), bytes}), done));
    }
    if (!done) return; // the tell waits, and finish_granted() answers
    lifeline_->use([&](net::Runtime& runtime, Counters&) {
        runtime.post([done = std::move(done), result]() mutable { done(result); });
    });
}

void Association::wake_runner() {
    bool here = false;
    lifeline_->use([&](net::Runtime& runtime, Counters&) {
        here = runtime.in_runtime_thread();
        if (!here) runtime.post([self = shared_from_this()] { self->kick(); });
    });
    if (here) kick(); // on this thread the transport cannot go away meanwhile
}

TellBatchResult Association::tell_all(const Tell& tell, std::span<const std::string_view> targets) {
    Tell one = tell;
    Slice payload;
    if (!tell.payload_owner && tell.payload.size() > Outbox::whole_bytes_max / 2) {
        payload = Slice::copy_of(tell.payload);
        one.payload = payload.bytes();
        one.payload_owner = payload.owner();
    }
    TellBatchResult done{0, TellResult::Queued};
    while (done.last == TellResult::Queued && done.queued < targets.size()) {
        Outbox::Puts puts;
        if (!large_.any()) [[likely]]
            puts = outbox_.put_to_all(one, targets.subspan(done.queued));
        done.queued += puts.tells;
        if (puts.wake) wake_runner();
        if (puts.refused != Outbox::Put::Queued) {
            done.last = answer(puts.refused);
        } else if (puts.tells == 0) { // which gives its recipient a number
            one.target_path = targets[done.queued];
            done.last = this->tell(one);
            if (done.last == TellResult::Queued) ++done.queued;
        }
    }
    return done;
}

std::unique_ptr<Teller> Association::teller() {
    return std::make_unique<AssociationTeller>(shared_from_this());
}

// --- the Runtime's thread

std::string Association::peer_text() const { return address_.to_string(); }

/// Makes run() look again, if it runs.
void Association::notify() {
    if (wake_) wake_->notify();
}

void Association::send(std::optional<Uid> to, MessageLane lane, OutgoingMessage message) {
    Counters& counters = hub_->counters;
    if (dialling_.resident().blocks(to)) {
        counters.messages_quarantined.add();
        return;
    }
    if (link_ && link_->is_open() && to && *to != link_->peer().uid() && !MUSTER_MUTANT(uid_not_compared)) {
        counters.messages_other_incarnation.add();
        return;
    }
    counters.messages_full.add(messages_.push(lane, {to, std::move(message), hub_->now() + message_ttl}));
    kick();
}

void Association::kick() {
    const std::shared_ptr<Hub> hub = weak_hub_.lock();
    if (!hub || !hub->started || hub->cancelled()) return;
    if (wake_) {
        wake_->notify();
        return;
    }
    if (!dialling_.begin()) return; // run() is about to begin
    hub->table().runs(*this);
    hub->arm_sweep();
    hub->tasks.spawn(run(shared_from_this(), hub));
}

void Association::dial_once() {
    DiallingActions actions;
    dialling_.dial_once(hub_->now() + StrangerDials::time_max, actions);
    carry_out(std::move(actions));
}

std::shared_ptr<LiveLink> Association::left_link() const {
    std::shared_ptr<LiveLink> opened = opened_.lock();
    return opened && opened != link_ && opened->link().takes_frames() ? opened : nullptr;
}

void Association::seen_alive(const UniqueAddress& peer) {
    if (const auto left = left_link(); left && left->peer() != peer) left->superseded(peer);
    if (link_ && link_->peer() != peer) {
        if (link_->is_open() || (link_->dials() && link_->link().phase() != Link::Phase::Ended))
            link_->superseded(peer);
        mark_tells(); // also when the link is about to end by itself
    }
    DiallingActions actions;
    dialling_.seen_alive(peer, hub_->now(), actions);
    carry_out(std::move(actions));
    notify();
}

void Association::quarantine(const UniqueAddress& node, bool harmless) {
    const auto reason = harmless ? wire::GoodbyeReason::Link : wire::GoodbyeReason::Quarantined;
    if (const auto left = left_link(); left && left->peer() == node) left->close(reason, {});
    DiallingActions actions;
    if (!dialling_.quarantine(node, actions)) return;
    carry_out(std::move(actions));
    if (link_) link_->close(reason, {});
    notify();
}

void Association::expect(const UniqueAddress& node) {
    DiallingActions actions;
    dialling_.expect(node, actions);
    carry_out(std::move(actions));
}

void Association::renew() {
    drop_messages(hub_->counters.messages_other_incarnation);
    if (const auto left = left_link()) left->close(wire::GoodbyeReason::Incarnation, {});
    if (link_) link_->close(wire::GoodbyeReason::Incarnation, {});
    notify();
}

void Association::shut_down() {
    DiallingActions actions;
    dialling_.stop(actions);
    carry_out(std::move(actions));
    if (link_) link_->close(wire::GoodbyeReason::Stopping, {});
    notify();
}

void Association::take_over(const std::shared_ptr<LiveLink>& theirs) {
    theirs_ = theirs;
    kick();
}

std::shared_ptr<LiveLink> Association::former_of(LiveLink& next) const {
    const std::shared_ptr<LiveLink> former = opened_.lock();
    if (!former || former.get() == &next || former->peer() != next.peer()) return nullptr;
    Link& link = former->link();
    if (!link.goes_both_ways() || !link.takes_frames()) return nullptr;
    const auto& name = link.about().name;
    const auto& lost = next.link().about().lost;
    // Its name is known to the peer alone.
    const bool is_left = next.dials() || (name && lost && wire::is_same_token(*name, *lost));
    return is_left ? former : nullptr;
}

Pair& Association::pair() {
    const bool is_ours = link_ && link_->dials();
    if (is_ours && (!link_->is_open() || link_->link().outflow().is_leaving())) pair_.is_over();
    notify();
    return pair_;
}

bool Association::is_asked(const wire::Token& name, const wire::Token& challenge) {
    if (pair_.is_named(name)) return pair().is_asked(name, challenge);
    return state() == State::Handshaking && !elsewhere_ && hub_->identity.address() < address_ &&
           wire::is_same_token(name, their_dial_) && pair_.is_asked_at_once(challenge);
}

void Association::sweep(Instant now) {
    end_waiting(now);
    if (!link_ || link_->link().phase() == Link::Phase::Ended) return;
    Outflow& outflow = link_->link().outflow();
    const Outflow::Due before = outflow.due();
    link_->sweep(now);
    if (now - outflow.last_began() >= memory_kept_for) outbox_.trim();
    if (outflow.due() != before) notify();
}

PeerTraffic Association::traffic() {
    return {.sent_bytes = sent_bytes_,
            .received_bytes = *received_bytes_,
            .waiting_messages = messages_.size(),
            .waiting_bytes = outbox_.bytes() + large_.bytes()};
}

// --- what is queued

void Association::drop_all(Counter& tells, Counter& messages) {
    drop_tells(tells);
    drop_messages(messages);
}

/// What was accepted until now is for the incarnation that the link led to.
void Association::mark_tells() {
    stale_mark_ = outbox_.mark();
    large_.mark();
}

void Association::drop_tells(Counter& counter) {
    std::vector<Outbox::Done> failed;
    counter.add(outbox_.drop_all(failed).frames);
    counter.add(large_.drop_all(failed));
    fail_waiting(std::move(failed), TellResult::NoRoute);
    finish_granted();
}

/// There is no room as long as nobody answers, and who waits shall hear that before what is queued is given
/// up.
void Association::end_waiting(Instant now) {
    if (!dialling_.unanswered(now)) return;
    std::vector<Outbox::Done> failed;
    outbox_.drop_waiting(failed);
    large_.drop_waiting(failed);
    hub_->counters.tells_refused_unreachable.add(failed.size());
    fail_waiting(std::move(failed), TellResult::Unreachable);
}

/// Through the Runtime: a callback may call anything, and whoever drops is in the middle of something.
void Association::fail_waiting(std::vector<Outbox::Done> failed, TellResult answer) {
    for (auto& done : failed)
        hub_->runtime.post([done = std::move(done), answer]() mutable { done(answer); });
}

/// To be called wherever room becomes free.
void Association::finish_granted() {
    const auto finish = [this](std::vector<Outbox::Done> granted) {
        for (auto& done : granted)
            hub_->runtime.post([done = std::move(done)]() mutable { done(TellResult::Queued); });
    };
    finish(outbox_.take_granted());
    finish(large_.take_granted());
}

void Association::drop_messages(Counter& counter) { counter.add(messages_.clear()); }

void Association::expire_messages(Instant now) {
    if (const std::size_t expired = messages_.expire(now)) hub_->counters.messages_expired.add(expired);
}

} // namespace muster::transport
