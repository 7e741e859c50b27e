// SPDX-License-Identifier: Apache-2.0
#include "session_input.hpp"

#include "wire/deadline_frame.hpp"

namespace muster::transport {

InboundSession* SessionInput::attached() const noexcept {
    return !session_.expired() && session_address_->carrier() == &carrier_ ? session_address_ : nullptr;
}

void SessionInput::detach() noexcept {
    if (auto* const session = attached()) session->set_carrier(nullptr);
}

void SessionInput::on_tells_sent() noexcept {
    if (auto* const session = attached()) session->on_tells_sent();
}

/// Without a session the segments are discarded too, and the sender begins its log anew with its next Resume.
void SessionInput::take_shapes(const wire::Shapes& part) {
    if (attached() != nullptr) session_.lock()->take_shapes(part);
}

void SessionInput::peer_stops() {
    if (attached() != nullptr) session_.lock()->on_peer_stopped();
}

void SessionInput::resume(const TellOrigin& origin, const wire::Resume& resume) {
    if (was_attached_)
        return refuse(origin,
                      {wire::GoodbyeReason::Protocol, "the peer opened a second session on one connection"});
    const InboundSessions::Found found = sessions_.find(origin, resume);
    if (found.refusal) return refuse(origin, *found.refusal);
    reply_.emplace();
    if (found.session) {
        reply_ = found.session->receiver().accept(resume, context_.options.tell_bytes_max);
        found.session->set_carrier(&carrier_);
        session_ = found.session;
        session_address_ = found.session.get();
        was_attached_ = true;
        // Early data may have waited in the socket, together with its own sample.
        if (PeerClock& clock = found.session->clock(); early_sample_ && !clock.has_sample())
            clock.add_sample(early_sample_->sent_at, early_sample_->received_at);
    }
    carrier_.write_soon();
}

void SessionInput::refuse(const TellOrigin& origin, const StreamFault& why) {
    context_.counters.sessions_refused.add();
    context_.log().warning("transport.session.refused", {origin.peer.address().to_string(), origin.remote},
                           {{"incarnation", origin.peer.to_string()},
                            {"node", origin.peer.to_string()},
                            {"detail", why.detail}});
    carrier_.close(why.reason, why.detail);
}

void SessionInput::begin(const TellOrigin& origin, const wire::Segment& segment) {
    segment_ = segment;
    expected_ = segment.bytes;
    if (!was_attached_)
        return refuse(origin,
                      {wire::GoodbyeReason::Protocol, "the peer sent a segment before opening a session"});
    auto* const session = attached();
    if (session && !session->receiver().undelivered(segment.lane).admits(segment))
        return session_.lock()->fail({wire::GoodbyeReason::Protocol, "a segment exceeds its lane's credit"});
    if (session) session->note_segment();
    if (expected_ == 0) push({});
}

void SessionInput::add_sample(const wire::ClockSample& sample) {
    const Instant sent_at = wire::instant_of(sample.nanoseconds);
    if (auto* const session = attached())
        session->clock().add_sample(sent_at, context_.now());
    else
        early_sample_ = {sent_at, context_.now()};
}

void SessionInput::push(Slice bytes) {
    expected_ -= bytes.size();
    auto* const session = attached();
    if (!session) return context_.counters.bytes_discarded.add(bytes.size());
    if (!bytes.empty()) sessions_.scheduler().add(*session, session_, segment_.lane);
    UndeliveredBytes& undelivered = session->receiver().undelivered(segment_.lane);
    undelivered.push(std::move(bytes));
    if (expected_ == 0) undelivered.complete(segment_);
    has_pushed_ = true;
}

void SessionInput::flush() {
    if (!std::exchange(has_pushed_, false)) return;
    sessions_.scheduler().run();
    if (auto* const session = attached()) session->schedule_acks();
}

void SessionInput::collect(SendBatch& batch, AckPacing pacing) {
    if (std::exchange(owes_ticket_, false)) {
        const Instant now = context_.now();
        batch.add_frame(wire::SessionTicket{sessions_.ticket(), {wire::nanoseconds_of(now)}});
        ticket_renewal_ = now + ticket_interval;
    }
    if (reply_) batch.add_frame(*std::exchange(reply_, std::nullopt));
    if (const auto session = attached()) session->collect(batch, pacing);
}

} // namespace muster::transport
