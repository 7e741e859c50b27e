// SPDX-License-Identifier: Apache-2.0
#include "sessions.hpp"

#include "sim/firewall.hpp"
#include "state.hpp"
#include <algorithm>
#include <fmt/format.h>

namespace muster::sim {

using namespace std::chrono_literals;

namespace {

/// The time that a transport may need to use a route again: backoff, connect and handshake, 5 s each.
constexpr Duration reconnect_max = 15s;

/// Whether handshakes or acknowledgements may fail for as long as a link is in this condition.
bool may_block_sessions(const LinkFaults& link) {
    const bool is_choked = link.bytes_per_second != 0 && link.bytes_per_second < 10'000;
    return link.cut || link.rejected || link.loss >= 0.2 || link.delay.min >= 1s || is_choked;
}

/// Whether `text` is this address, with or without a uid.
bool names_address(std::string_view text, const Address& address) {
    return text.substr(0, text.find('#')) == address.to_string();
}

} // namespace

std::uint64_t tells_dropped_by_sender(const Metrics& metrics) {
    std::int64_t dropped = 0;
    for (const std::string_view reason : {"unconfirmed", "link_ended", "unreachable", "refused",
                                          "other_incarnation", "quarantined", "shutdown", "too_large"})
        dropped += metrics.value(fmt::format("transport.tells.dropped.{}", reason));
    return static_cast<std::uint64_t>(dropped);
}

void SessionChecker::started(std::size_t node) { accounts_.erase(node); }

void SessionChecker::accepted(std::size_t from, std::size_t to, std::uint64_t number) {
    ++accounts_[from].accepted;
    outages_.try_emplace({from, to});
    if (Session* session = session_of({from, to})) {
        session->first = std::min(session->first, number);
        ++session->outstanding;
    }
}

void SessionChecker::delivered(const UniqueAddress& sender, std::size_t to, std::uint64_t number,
                               std::uint64_t skipped) {
    const Incarnation* origin = state_.incarnation(sender);
    if (origin == nullptr) return;
    const std::size_t from = origin->node;
    if (origin->ended || origin->started < state_.viewer(from).started || !state_.viewer(from).running)
        return;
    const Route route{from, to};
    Account& account = accounts_[from];
    ++account.delivered;
    account.skipped += skipped;

    Session* session = session_of(route);
    if (session == nullptr) {
        const Session proven{.sender = sender, .receiver = state_.viewer(to).self};
        if (must_last(route, proven)) sessions_.insert_or_assign(route, proven);
    } else if (session->sender == sender && number >= session->first) {
        --session->outstanding;
    }
    if (skipped == 0) return;

    // Only a new session can skip tells, so the sender has already reported the end of the previous one.
    const std::uint64_t missing = number - recipients;
    const auto gap = fmt::format("tell {} from node {} to node {} was skipped", missing, from, to);
    const Instant now = state_.world.now();
    if (account.skipped > tells_dropped_by_sender(state_.world[from].runtime->metrics()))
        suspicions_.push_back({now, "tell-lost", gap + " and not reported as dropped", route, {}});
    else if (session != nullptr && missing >= session->first)
        suspicions_.push_back({now, "session-ended", gap, route, *session});
}

void SessionChecker::logged(std::size_t node, const LogRecord& record) {
    if (record.code != "transport.session.ended") return;
    const auto peer = std::ranges::find(record.fields, "peer", &LogField::name);
    if (peer == record.fields.end()) return;
    for (std::size_t to = 0; to < state_.world.size(); ++to) {
        const Session* session = session_of({node, to});
        if (session == nullptr || !names_address(peer->value, session->receiver.address())) continue;
        auto detail = fmt::format("node {} logged \"{}\"", node, record.to_line());
        suspicions_.push_back({state_.world.now(), "session-ended", std::move(detail), {node, to}, *session});
    }
}

void SessionChecker::second() {
    for (auto& [route, outage] : outages_) track_outage(route, outage);
    judge(state_.world.now() - 1s);
}

bool SessionChecker::is_accounted(std::size_t node, const Metrics& metrics) {
    const Account& account = accounts_[node];
    return state_.is_corrupted || account.delivered + tells_dropped_by_sender(metrics) >= account.accepted;
}

void SessionChecker::check_accounted(std::size_t node, const Metrics& metrics) {
    if (is_accounted(node, metrics)) return;
    const Account& account = accounts_[node];
    const std::uint64_t dropped = tells_dropped_by_sender(metrics);
    state_.note("tell-lost",
                fmt::format("node {} accepted {} tells; {} arrived and {} were reported as dropped", node,
                            account.accepted, account.delivered, dropped));
}

void SessionChecker::at_rest() {
    World& world = state_.world;
    const Instant began = world.now();
    judge(began);
    for (const std::size_t node : world.running()) {
        const Instant deadline = began + state_.settings[node].transport.session_timeout + reconnect_max;
        const auto& runtime = world[node].runtime;
        while (runtime && !is_accounted(node, runtime->metrics()) && world.now() < deadline)
            world.run_for(1s);
        if (runtime) check_accounted(node, runtime->metrics());
    }
    for (const auto& [route, session] : sessions_)
        if (session.outstanding != 0 && must_last(route, session))
            state_.note(
                "session-ended",
                fmt::format("{} tells from node {} to node {} never arrived, although both stayed members",
                            session.outstanding, route.first, route.second));
}

/// The session between the latest incarnations on both machines; null if none is proven.
SessionChecker::Session* SessionChecker::session_of(const Route& route) {
    const auto found = sessions_.find(route);
    if (found == sessions_.end()) return nullptr;
    Session& session = found->second;
    const bool is_current = session.sender == state_.viewer(route.first).self &&
                            session.receiver == state_.viewer(route.second).self;
    return is_current ? &session : nullptr;
}

/// A removal is final, so two incarnations that are members now have been members since the session began.
bool SessionChecker::must_last(const Route& route, const Session& session) {
    return !state_.is_corrupted && counts_as_member(route.first, session.sender, session.receiver) &&
           counts_as_member(route.second, session.receiver, session.sender);
}

/// Whether `self` still runs on `node`, is not stopping, and has `peer` as a member that is not Down.
bool SessionChecker::counts_as_member(std::size_t node, const UniqueAddress& self,
                                      const UniqueAddress& peer) {
    const Viewer& viewer = state_.viewer(node);
    if (!viewer.running || viewer.self != self || !viewer.last) return false;
    const Member* member = viewer.last->find(peer);
    return member != nullptr && member->status() != MemberStatus::Down &&
           !state_.world[node].snapshot().shutdown_reason;
}

/// Outages that leave no time to reconnect between them count as one. A long one may end the session.
void SessionChecker::track_outage(const Route& route, Outage& outage) {
    World& world = state_.world;
    const Instant now = world.now();
    const auto extend = [&outage](Instant from, Instant until) {
        if (until < outage.until) return;
        outage.from = from > outage.until + reconnect_max ? from : std::min(outage.from, from);
        outage.until = until;
    };
    for (const auto& [near, far] : {route, Route{route.second, route.first}}) {
        const World::Node& node = world[near];
        if (node.paused_until > node.paused_since + 1s)
            extend(node.paused_since, std::min(node.paused_until, now));
        if (world.network().proxy(node.host) != Proxy::Transparent ||
            may_block_sessions(world.links().get(node.host, world.host(far))))
            extend(now, now);
        // An idle connection is closed, and cannot be opened again.
        if (node.runtime && !is_dialable(*node.runtime, node.address.host.value_or(""))) extend(now, now);
    }
    const Duration timeout = state_.settings[route.first].transport.session_timeout;
    if (now > outage.until + reconnect_max || outage.until - outage.from + reconnect_max < timeout) return;
    sessions_.erase(route);
    std::erase_if(suspicions_, [&route](const Suspicion& s) { return s.session && s.route == route; });
}

void SessionChecker::judge(Instant until) {
    for (; !suspicions_.empty() && suspicions_.front().when <= until; suspicions_.pop_front()) {
        const Suspicion& suspicion = suspicions_.front();
        if (!suspicion.session)
            state_.note(suspicion.invariant, suspicion.detail);
        else if (must_last(suspicion.route, *suspicion.session))
            state_.note(suspicion.invariant, suspicion.detail + ", although both nodes stayed members");
    }
}

} // namespace muster::sim
