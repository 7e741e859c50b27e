// SPDX-License-Identifier: Apache-2.0
#include "acceptor.hpp"

#include "live_link.hpp"
#include "net/descriptor_reserve.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <new>
#include <utility>

namespace muster::transport {
namespace {

/// Pause after the system had no descriptor or memory for a connection. The peer waits in the backlog.
constexpr std::chrono::milliseconds accept_retry{100};

Link::Phase phase_of(const std::shared_ptr<LiveLink>& link) { return link->link().phase(); }

/// Whether `successor`, a link of the same peer, was opened with the token of `former`. Then the peer ends
/// `former` itself, and the two are one link.
bool goes_on_as(LiveLink& former, LiveLink& successor) {
    if (!former.link().about().redeemed || successor.link().about().via != Link::Via::SameHost) return false;
    former.link().succeeded(successor.link());
    return true;
}

} // namespace

Acceptor::Acceptor(const LinkServices& services, SameHostSocket& same_host,
                   std::unique_ptr<net::Listener> listener)
    : services_(services), context_(services.context), same_host_(same_host), listener_(std::move(listener)),
      places_(context_.options.inbound_connections_max),
      link_count_(context_.budgets, &NodeBudgets::inbound_links),
      stranger_count_(context_.budgets, &NodeBudgets::stranger_links) {}

Acceptor::~Acceptor() = default;

void Acceptor::start() {
    if (listener_) context_.tasks.spawn(accept_loop(context_.shared_from_this(), *listener_));
    if (net::Listener* const here = same_host_.listener())
        context_.tasks.spawn(accept_loop(context_.shared_from_this(), *here));
}

void Acceptor::close_listener() {
    if (listener_) listener_->close();
    same_host_.close();
}

std::optional<Errc> Acceptor::shortage() {
    auto* const probe = dynamic_cast<net::ShortageProbe*>(listener_.get());
    const std::optional<Errc> found = probe != nullptr ? probe->shortage() : std::nullopt;
    return found ? found : accept_error_;
}

net::Task<void> Acceptor::accept_loop(std::shared_ptr<Context> /*keep*/, net::Listener& listener) {
    bool exhausted = false;
    while (!context_.cancelled() && !context_.stopping) {
        auto connection = co_await listener.accept();
        if (connection) {
            if (std::exchange(exhausted, false))
                context_.log().warning("transport.accept.recovered", listener.local().to_string());
            try {
                accepted(std::move(*connection));
                continue;
            } catch (const std::bad_alloc&) {
                connection = Error{Errc::no_memory, {}, {}, {}}; // and that connection is closed
            }
        }
        const Error& error = connection.error();
        if (error == Errc::cancelled || error == Errc::closed) break;
        context_.counters.accepts_failed.add();
        // One line per shortage, not one per attempt.
        if (!std::exchange(exhausted, true))
            context_.log().error(
                "transport.accept.failed", listener.local().to_string(),
                {{"error", error.message()}, {"retry_ms", fmt::to_string(accept_retry.count())}});
        const bool is_tcp = &listener == listener_.get();
        if (is_tcp) accept_error_ = error.code;
        co_await context_.runtime.sleep_for(accept_retry);
        if (is_tcp) accept_error_.reset();
    }
}

void Acceptor::accepted(std::unique_ptr<net::Connection> connection) {
    if (connection->local().family == net::Endpoint::Family::Unix && !same_host_.admits(*connection)) return;
    if (takes_too_many(connection->remote())) {
        context_.counters.accepts_per_ip.add();
        context_.log().warning(
            "transport.accept.per_ip", connection->remote().to_string(),
            {{"handshakes_per_ip_max", fmt::to_string(context_.options.handshakes_per_ip_max)}});
        connection->close(net::Close::Abort);
        return;
    }
    if (!make_place()) {
        context_.counters.accepts_over_limit.add();
        context_.log().warning(
            "transport.accept.over_limit", connection->remote().to_string(),
            {{"inbound_connections_max", fmt::to_string(context_.options.inbound_connections_max)}});
        connection->close(net::Close::Abort);
        return;
    }
    connection = context_.decorated(std::move(connection), net::ConnectionRole::Accepted);
    if (connection) serve(std::move(connection));
}

void Acceptor::serve(std::unique_ptr<net::Connection> connection, Slice received) {
    auto link = std::make_shared<LiveLink>(services_, std::move(connection), Link::Role::Acceptor);
    if (!received.empty()) link->begin_with(std::move(received));
    links_.add(link);
    link_count_.set(size());
    context_.arm_sweep();
    context_.tasks.spawn(link->run(context_.shared_from_this(), link));
}

/// Whether as many connections from there as may are about to shake hands.
bool Acceptor::takes_too_many(const net::Endpoint& from) const {
    const std::size_t limit = context_.options.handshakes_per_ip_max;
    if (limit == 0 || from.family == net::Endpoint::Family::Unix) return false;
    const auto is_from_there = [&from](const auto& link) {
        return link->connection().remote().family == from.family &&
               link->connection().remote().bytes == from.bytes;
    };
    return static_cast<std::size_t>(std::ranges::count_if(links_.greeting(), is_from_there)) >= limit;
}

/// Whether a new connection may stay until its Hello.
bool Acceptor::make_place() {
    if (link_count_.total() < context_.options.inbound_connections_max) return true;
    switch (places_.newcomer(link_count_.total(), links_.greeting().size())) {
    case InboundPlaces::Newcomer::Enter: return true;
    case InboundPlaces::Newcomer::Refuse: return false;
    case InboundPlaces::Newcomer::Replace: break;
    }
    context_.counters.accepts_displaced.add();
    const std::shared_ptr<LiveLink> oldest = links_.greeting().front();
    oldest->close(wire::GoodbyeReason::Overloaded, {});
    return true;
}

std::size_t Acceptor::strangers() const {
    const auto is_stranger = [](const auto& link) {
        return link->is_open() && !link->link().about().acquainted;
    };
    return static_cast<std::size_t>(std::ranges::count_if(links(), is_stranger));
}

bool Acceptor::has_place_for_stranger() const {
    const std::size_t elsewhere = stranger_count_.of_others();
    return places_.stranger(size() + elsewhere) || places_.stranger(strangers() + elsewhere);
}

bool Acceptor::has_place_for_silent() {
    return link_count_.total() <= context_.options.inbound_connections_max / 2 && !shortage();
}

void Acceptor::silent(const LiveLink& link) {
    for (const auto& other : links_.from(link.peer().address()))
        if (other.get() != &link && phase_of(other) == Link::Phase::Silent)
            other->close(wire::GoodbyeReason::Superseded, {});
}

void Acceptor::publish_counts() {
    link_count_.set(size());
    if (context_.options.io_loops != 0) stranger_count_.set(strangers());
}

bool Acceptor::established(LiveLink& link) {
    bool is_new = true;
    const UniqueAddress peer = link.peer();
    // A peer has one connection that it opened, and an address one incarnation. So older links have been
    // replaced, even if this node has not noticed their end.
    for (const auto& other : links_.from(peer.address())) {
        if (other.get() == &link || !other->is_open()) continue;
        const bool is_same = other->peer() == peer;
        if (is_same && other->link().about().lane != link.link().about().lane) continue;
        // The peer may already have moved on from `link` while this node asked at its address.
        if (is_same && (goes_on_as(*other, link) || goes_on_as(link, *other)))
            is_new = false;
        else if (!is_same || !other->link().about().proven)
            other->superseded(peer);
    }
    publish_counts();
    return is_new;
}

void Acceptor::hand_back(LiveLink& link) const {
    const Link::About& about = link.link().about();
    if (about.via != Link::Via::SameHost || !about.was_open) return;
    const auto links = links_.from(about.peer.address());
    const auto former = std::ranges::find_if(links, [&](const auto& other) {
        const Link::About& it = other->link().about();
        return other->is_open() && other->link().is_succeeded() && it.peer == about.peer &&
               it.lane == about.lane;
    });
    if (former != links.end()) (*former)->link().goes_on(link.link());
}

void Acceptor::proven(LiveLink& link) {
    const Link::About& about = link.link().about();
    for (const auto& other : links_.from(about.peer.address())) {
        // One with the same name is left by the peer itself.
        const Link::About& it = other->link().about();
        if (other->is_open() && it.peer == about.peer && it.lane == about.lane && it.name != about.name)
            other->superseded(about.peer);
    }
}

void Acceptor::ended(LiveLink& link) {
    links_.remove(link);
    publish_counts();
}

void Acceptor::close_all(wire::GoodbyeReason reason, std::string_view detail) {
    const auto links = links_.all(); // closing may end some
    for (const auto& link : links) link->close(reason, detail);
}

std::vector<std::shared_ptr<LiveLink>> Acceptor::links_of(const UniqueAddress& peer) const {
    std::vector<std::shared_ptr<LiveLink>> links = links_.from(peer.address());
    std::erase_if(links, [&peer](const auto& link) { return link->peer() != peer; });
    return links;
}

bool Acceptor::redeem(const UniqueAddress& peer, const wire::SameHostToken& token) const {
    return std::ranges::any_of(links_of(peer),
                               [&](const auto& link) { return link->link().redeem(token, context_.now()); });
}

bool Acceptor::hears_from(const Address& address) const {
    return std::ranges::any_of(links_.from(address), [](const auto& link) { return link->is_open(); });
}

bool Acceptor::hears_from_another(const UniqueAddress& peer) const {
    return std::ranges::any_of(links_.from(peer.address()), [&](const auto& link) {
        return link->is_open() && is_claim(peer, link->peer());
    });
}

std::optional<wire::Token> Acceptor::held_from(const Address& address) const {
    for (const auto& link : links_.from(address)) {
        const Link::Phase phase = phase_of(link);
        const bool is_held =
            phase == Link::Phase::Replying || phase == Link::Phase::Claiming || link->is_open();
        if (is_held && link->link().about().name) return link->link().about().name;
    }
    return std::nullopt;
}

void Acceptor::sweep(Instant now) {
    for (const auto& link : links()) link->sweep(now);
    publish_counts();
}

} // namespace muster::transport
