// SPDX-License-Identifier: Apache-2.0
// An open link of an association, which writes on it.
#include "association.hpp"
#include "base/mutants.hpp"
#include "transport/hub.hpp"
#include "transport/link/turn_budget.hpp"
#include <boost/asio/deferred.hpp>
#include <boost/asio/post.hpp>
#include <new>
#include <thread>
#include <type_traits>
#include <utility>

namespace muster::transport {
namespace asio = boost::asio;
namespace {

/// One gathered send: large enough to amortise the system call, small enough that a heartbeat, which waits
/// for the send in flight, waits for two chunks at most.
constexpr std::size_t send_bytes_max = 128 * 1024;
/// A goodbye waits so long for a peer that grants no credit.
constexpr std::chrono::milliseconds goodbye_patience{1000};
/// Sends that complete at once before other work of the loop gets its turn.
constexpr int sends_per_turn_max = 16;
/// So many tells in one send are a stream, of which more is about to come.
constexpr std::size_t stream_tells_min = 16;
/// The most messages of one send: keeps its parts below the system's limit (IOV_MAX).
constexpr std::size_t messages_per_send_max = 256;

} // namespace

struct Association::Batch {
    std::vector<Slice> parts;
    Outbox::Batch tells;
    std::size_t large = 0; ///< tells in parts whose last is here, and small ones behind them
    std::size_t messages = 0;
    Traffic what = Traffic::OwnWords;
    std::size_t bytes = 0;
    Slice definitions;                 ///< to be written before the first tell
    std::optional<Instant> goodbye_at; ///< while one waits for credit
};

net::Task<void> Association::serve(std::shared_ptr<LiveLink> link) {
    // Also when the Runtime goes first: a link needs the hub, which a route outlives.
    struct Served {
        Association& self;
        ~Served() { self.link_.reset(); }
    };
    const Served served{*this};
    link_ = link;
    link->set_sender(this);
    link->count_into(received_bytes_);
    while (link->is_writing() && !hub_->cancelled()) co_await wake_->wait();
    Batch batch;
    bool out_of_memory = false;
    try {
        begin(*link, batch);
        co_await write_until_end(*link, batch);
    } catch (const std::bad_alloc&) {
        out_of_memory = true;
    }
    tells_wake();
    if (out_of_memory) {
        link->drive([](Link& l, LinkActions& out) { l.fail(Errc::no_memory, {}, out); });
        written(*link, batch, Error{Errc::no_memory, {}, {}, {}});
    }
    hub_->counters.tells_lost.add(large_.end());
    finish_granted();
    auto last_words = link->write_own(link, hub_->shared_from_this());
    if (!hub_->cancelled()) co_await std::move(last_words);
    // After a failed send: what the peer said before it went (a Goodbye, perhaps) is still to be read.
    while (link->link().phase() == Link::Phase::Broken && !hub_->cancelled()) co_await wake_->wait();
    link->set_sender(nullptr);
}

// --- writing

/// What is queued may have numbers for its texts, which mean nothing on this connection yet.
void Association::begin(LiveLink& link, Batch& batch) {
    const Instant now = hub_->now();
    link.drive([now](Link& l, LinkActions& out) { l.serve(now, out); });
    if (hub_->stopping) link.close(wire::GoodbyeReason::Stopping, {});
    if (link.dials()) {
        if (link.link().goes_both_ways()) pair_.leads_to(link.peer());
        link.follow(former_of(link));
        opened_ = link.weak_from_this();
        hub_->tasks.spawn(link.run(link.shared_from_this(), hub_->shared_from_this()));
    }
    const auto takes = [&]<class Frame>(std::type_identity<Frame>) {
        return link.link().about().agreement.meets(wire::Frames::needs_of(wire::Frames::number_of<Frame>));
    };
    Outbox::Beginning beginning = outbox_.begin(
        takes(std::type_identity<wire::InternedTell>{}), takes(std::type_identity<wire::TellAll>{}),
        link.link().about().agreement.meets({.features = wire::feature_questions}));
    batch.definitions = std::move(beginning.definitions);
    hub_->counters.tells_lost.add(beginning.lost.frames);
    finish_granted();
    const bool takes_traces = takes(std::type_identity<wire::TracedTell>{});
    outbox_.set_takes_traces(takes_traces);
    large_.begin(takes(std::type_identity<wire::TellPart>{}), takes_traces);
    if (link.link().outflow().allowance().granted() != 0) credited(); // before it was taken over
}

void Association::credited() {
    if (link_) large_.limit(link_->link().outflow().allowance().tell_bytes_max());
    notify();
}

net::Task<void> Association::write_until_end(LiveLink& link, Batch& batch) {
    Outflow& outflow = link.link().outflow();
    bool streams = false;
    for (int sends = 0; link.is_open() && !hub_->cancelled();) {
        if (outflow.due() != Outflow::Due::AtOnce) collect(link, batch);
        if (!batch.parts.empty()) {
            outflow.begins(hub_->now(), batch.what);
            streams = batch.tells.frames >= stream_tells_min;
            auto sent = co_await link.connection().send(batch.parts);
            if (!written(link, batch, sent)) break;
            if (++sends % sends_per_turn_max == 0) {
                auto turn = asio::post(asio::deferred);
                co_await std::move(turn);
            }
            if (!messages_.empty() || outflow.due() != Outflow::Due::Nothing) continue;
        } else if (outflow.due() != Outflow::Due::Nothing && !waits_for_credit(outflow, batch)) {
            if (hub_->stopping && has_tells()) drop_tells(hub_->counters.tells_shutdown); // nobody takes them
            link.drive([&](Link& l, LinkActions& out) { l.flushed(hub_->now(), out); });
            break;
        }
        if (outflow.allowance().is_used_up()) {
            co_await wait_for_credit(outflow, batch);
            continue;
        }
        if (std::exchange(streams, false)) {
            // A thread that tells on the loop's CPU goes on meanwhile: what it tells leaves together, and
            // wakes nobody.
            std::this_thread::yield();
            if (has_tells()) continue;
        }
        if (!tells_sleep()) {
            finish_granted();
            continue;
        }
        co_await wake_->wait();
        tells_wake();
    }
}

/// Whether a goodbye that is due waits for credit: what was accepted is to go out before it, but a peer whose
/// sink has stopped is not waited for.
bool Association::waits_for_credit(Outflow& outflow, Batch& batch) {
    if (outflow.due() == Outflow::Due::AtOnce || !outflow.allowance().is_used_up() || !has_tells())
        return false;
    if (!batch.goodbye_at) batch.goodbye_at = hub_->now() + goodbye_patience;
    return hub_->now() < *batch.goodbye_at;
}

/// Tells wait, messages do not.
net::Task<void> Association::wait_for_credit(Outflow& outflow, Batch& batch) {
    if (outflow.due() == Outflow::Due::Nothing)
        co_await wake_->wait();
    else
        co_await wake_->wait_until(*batch.goodbye_at);
}

/// Nothing when this peer does not get it, which is counted.
std::optional<wire::EncodedMessage> Association::encoded_for(LiveLink& link, OutgoingMessage message) {
    if (auto* encoded = std::get_if<wire::EncodedMessage>(&message)) return std::move(*encoded);
    auto& late = std::get<LateMessage>(message);
    const wire::Agreement& agreement = link.link().about().agreement;
    if (agreement.meets(late.needs)) return late.encode(agreement);
    hub_->counters.messages_unknown_to_peer.add();
    return std::nullopt;
}

/// Membership messages first, then tells up to the size of one send.
void Association::collect(LiveLink& link, Batch& batch) {
    batch.parts.clear();
    batch.messages = batch.bytes = batch.large = 0;
    batch.tells = {};
    collect_words(link, batch);
    batch.what = messages_.size() != messages_.size(MessageLane::Gossip) ? Traffic::Needed
                 : !messages_.empty()                                    ? Traffic::Gossip
                                                                         : Traffic::OwnWords;
    if (!messages_.empty()) collect_messages(link, batch);
    Allowance& allowance = link.link().outflow().allowance();
    if (allowance.is_used_up()) return;
    const std::size_t before = batch.bytes;
    collect_tells(batch);
    allowance.spend(batch.bytes - before);
    if (batch.bytes != before) batch.what = Traffic::Needed;
}

/// What the link itself says beside a goodbye: small, and the peer may wait for it.
void Association::collect_words(LiveLink& link, Batch& batch) {
    const auto add = [&batch](Slice frame) {
        if (frame.empty()) return;
        batch.bytes += frame.size();
        batch.parts.push_back(std::move(frame));
    };
    while (const auto token = pair_.owed()) add(wire::encode_frame(wire::Proof{*token}).value());
    add(link.take_credit());
}

void Association::collect_tells(Batch& batch) {
    if (!batch.definitions.empty()) {
        batch.bytes += batch.definitions.size();
        batch.parts.push_back(std::exchange(batch.definitions, Slice{}));
    }
    // A part of a large tell, what is queued, and more parts if there is room: neither holds up the other.
    collect_large(batch, 1);
    if (batch.bytes < send_bytes_max) {
        batch.tells = outbox_.take(batch.parts, send_bytes_max - batch.bytes);
        batch.bytes += batch.tells.bytes;
    }
    if (batch.bytes < send_bytes_max) collect_large(batch, send_bytes_max - batch.bytes);
}

void Association::collect_large(Batch& batch, std::size_t bytes_max) {
    if (!large_.any()) return;
    const LargeTells::Taken taken = large_.take(batch.parts, bytes_max);
    batch.bytes += taken.bytes;
    batch.large += taken.frames;
    if (taken.refused) hub_->counters.tells_too_large_for_peer.add(taken.refused);
}

void Association::collect_messages(LiveLink& link, Batch& batch) {
    expire_messages(hub_->now());
    while (batch.messages < messages_per_send_max) {
        std::optional<QueuedMessage> message = messages_.pop();
        if (!message) break;
        if (message->to && *message->to != link.peer().uid() && !MUSTER_MUTANT(uid_not_compared)) {
            hub_->counters.messages_other_incarnation.add();
            continue;
        }
        std::optional<wire::EncodedMessage> encoded = encoded_for(link, std::move(message->message));
        if (!encoded) continue;
        ++batch.messages;
        batch.bytes += encoded->bytes();
        batch.parts.push_back(std::move(encoded->head));
        if (!encoded->body.empty()) batch.parts.push_back(std::move(encoded->body));
    }
}

/// False when the link is lost, and what the batch carried with it.
bool Association::written(LiveLink& link, Batch& batch, const result<void>& sent) {
    if (!sent && batch.messages == 0 && MUSTER_MUTANT(requeued_after_loss))
        for (const Slice& part : batch.parts) outbox_.put(part);
    batch.parts.clear();
    Counters& counters = hub_->counters;
    const Outbox::Batch tells = std::exchange(batch.tells, {});
    const std::size_t frames = tells.frames + std::exchange(batch.large, 0);
    const std::size_t messages = std::exchange(batch.messages, 0);
    const bool granted = tells.bytes && outbox_.sent(tells.bytes);
    if (large_.sent() || granted) finish_granted();
    if (!sent) {
        counters.tells_lost.add(frames);
        counters.messages_lost.add(messages);
        link.drive([&](Link& l, LinkActions&) { l.send_failed(sent.error(), hub_->now()); });
        return false;
    }
    link.link().outflow().ends();
    counters.sends.add();
    counters.bytes_sent.add(batch.bytes);
    sent_bytes_ += batch.bytes;
    if (frames) counters.tells_sent.add(frames);
    if (messages) counters.messages_sent.add(messages);
    return true;
}

} // namespace muster::transport
