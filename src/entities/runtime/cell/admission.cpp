// SPDX-License-Identifier: Apache-2.0
#include "admission.hpp"

#include "entities/runtime/turns/call_chain.hpp"

namespace muster::sharding {

bool Admission::refuse(const Incoming& ask, const char* why) const {
    host_.context().refuse(Call{host_.context(), key_, ask}.defer(), why);
    return true;
}

bool Admission::unpack(Incoming& ask) const {
    const auto parts = split_chain(ask.payload);
    if (!parts) [[unlikely]] {
        Call{host_.context(), key_, ask}.reject({Errc::malformed, {}, "it was not sent by Actors"});
        return false;
    }
    ask.payload = parts->payload;
    ask.chain = parts->chain;
    if (const auto timeout = take_timeout(ask.chain)) {
        const Instant arrived_at = host_.queue().arrived_at();
        ask.time = {(arrived_at == Instant{} ? host_.loop().now() : arrived_at) + *timeout, *timeout};
    }
    return true;
}

bool Admission::refuses(const Incoming& ask, const detail::ActorHandler& handler, bool waits) const {
    if (waits ? host_.memory().is_full() : host_.memory().is_exhausted())
        return refuse(ask, "too many messages wait on its host");
    if (!waits) return has_expired(ask, handler, false);
    const ActorContext& context = host_.context();
    if (!context.options.asks_expire || !ask.time || !measured_ || handler.interleaves) return false;
    const AskExpiry& expiry = host_.expiry();
    const Duration work =
        expiry.work_of(measured_->backlog.counts()) + expiry.work_of(context.index_of(handler));
    return !measured_->pace.admits(ask.time, host_.loop().now(), measured_->backlog.size(), work) &&
           refuse(ask, "the messages ahead of it would outlast its timeout");
}

bool Admission::has_expired(const Incoming& ask, const detail::ActorHandler& handler, bool was_queued) const {
    if (!ask.time) return false;
    const ActorContext& context = host_.context();
    const Instant now = host_.loop().now();
    if (!context.options.asks_expire) {
        if (now > ask.time.deadline) [[unlikely]]
            context.report(
                Trouble::AskExpired, key_, ask.manifest,
                {Errc::timed_out, {}, "its asker has given up, and ActorOptions::asks_expire is off"});
        return false;
    }
    AskExpiry& expiry = host_.expiry();
    QueuePace& pace = was_queued && measured_ ? measured_->pace : expiry.loop;
    const Duration work = has_handled_ ? expiry.work_of(context.index_of(handler)) : Duration{};
    return !pace.runs(ask.time, now, work) && refuse(ask, "it has waited too long to be answered in time");
}

bool Admission::closes_cycle(const Incoming& message, std::uint64_t turn) const {
    const auto cycle = cycle_in(message.chain, turn);
    if (!cycle) return false;
    host_.context().node.count("sharding.asks.refused.cycle");
    Call{host_.context(), key_, message}.fail({Errc::invalid_argument,
                                               {},
                                               "the ask would wait for its own call chain, " + *cycle +
                                                   "; send a tell, or let the message interleave"});
    return true;
}

} // namespace muster::sharding
