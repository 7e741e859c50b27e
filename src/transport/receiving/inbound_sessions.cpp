// SPDX-License-Identifier: Apache-2.0
#include "inbound_sessions.hpp"

namespace muster::transport {

InboundSessions::Found InboundSessions::find(const TellOrigin& origin, const wire::Resume& resume) {
    using Judged = SessionReceiver::Verdict;
    if (const auto known = by_token_.find(resume.token); known != by_token_.end()) {
        const std::shared_ptr<InboundSession> session = known->second;
        switch (session->receiver().judge(origin.peer, resume)) {
        case Judged::Foreign:
            return {nullptr,
                    StreamFault{wire::GoodbyeReason::Protocol, "the session belongs to another incarnation"}};
        case Judged::Stale:
            return {nullptr, StreamFault{wire::GoodbyeReason::Superseded,
                                         "a newer connection has resumed the session"}};
        case Judged::Unknown: return {};
        case Judged::Resume: return {session->is_closed() ? nullptr : session, std::nullopt};
        case Judged::Replace: remove(session); break;
        }
    }
    if (!SessionReceiver::opens(resume) || forgotten_.may_contain(resume)) return {};
    return open(origin, resume);
}

InboundSessions::Found InboundSessions::open(const TellOrigin& origin, const wire::Resume& resume) {
    const Address& address = origin.peer.address();
    const StreamFault full{wire::GoodbyeReason::Overloaded, "too many sessions"};
    if (const Sessions others = at(address); others.size() == per_address_max) {
        // The newest gives way, so that sessions opened in a peer's name cannot displace its own.
        const auto unused =
            std::find_if(others.rbegin(), others.rend(), [](const auto& other) { return !other->carrier(); });
        if (unused == others.rend()) return {nullptr, full};
        remove(*unused);
    }
    if (count_.total() >= context_.options.inbound_connections_max && !context_.reporter.acquainted(address))
        return {nullptr, full};
    auto session = std::make_shared<InboundSession>(context_, budget_, origin, resume);
    by_address_[address].push_back(session);
    by_token_.emplace(resume.token, session);
    count_.set(by_token_.size());
    return {std::move(session), std::nullopt};
}

InboundSessions::Sessions InboundSessions::at(const Address& address) const {
    const auto found = by_address_.find(address);
    return found == by_address_.end() ? Sessions{} : found->second;
}

void InboundSessions::remove(const std::shared_ptr<InboundSession>& session) {
    forgotten_.add(session->token(), session->receiver().id());
    session->close();
    by_token_.erase(session->token());
    count_.set(by_token_.size());
    const auto found = by_address_.find(session->receiver().peer().address());
    std::erase(found->second, session);
    if (found->second.empty()) by_address_.erase(found);
}

void InboundSessions::end(const UniqueAddress& peer) {
    for (const auto& session : at(peer.address()))
        if (session->receiver().peer() == peer) remove(session);
}

void InboundSessions::end_predecessors(const UniqueAddress& peer) {
    for (const auto& session : at(peer.address()))
        if (session->receiver().peer() != peer) remove(session);
}

void InboundSessions::end_all() {
    for (const auto& [token, session] : by_token_) session->close();
    by_token_.clear();
    count_.set(0);
    by_address_.clear();
    scheduler_.stop();
}

void InboundSessions::pause_senders(wire::PauseRules rules) {
    context_.leave_pauses = std::move(rules);
    for (const auto& [token, session] : by_token_) session->schedule_rules();
}

void InboundSessions::close_intake() {
    context_.closing_since = context_.now();
    pause_senders({});
}

std::size_t InboundSessions::count_last_senders() {
    std::size_t senders = 0;
    for (const auto& [token, session] : by_token_) senders += session->awaits_last_tells() ? 1 : 0;
    return senders;
}

void InboundSessions::stop_intake() {
    context_.is_intake_stopped = true;
    for (const auto& [token, session] : by_token_) session->schedule_acks();
}

void InboundSessions::schedule_rules(const Address& peer) const {
    for (const auto& session : at(peer)) session->schedule_rules();
}

std::optional<std::uint64_t> InboundSessions::held_position(const Address& peer) const {
    std::optional<std::uint64_t> sum;
    for (const auto& session : at(peer))
        for (const wire::Lane lane : wire::all_lanes)
            if (const auto position = session->held_position(lane)) sum = sum.value_or(0) + *position;
    return sum;
}

void InboundSessions::sweep(Instant now) {
    Sessions closed;
    for (const auto& [address, sessions] : by_address_)
        for (const auto& session : sessions) {
            session->sweep(now);
            if (session->is_closed()) closed.push_back(session);
        }
    for (const auto& session : closed) remove(session);
}

} // namespace muster::transport
