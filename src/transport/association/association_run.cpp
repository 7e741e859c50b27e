// SPDX-License-Identifier: Apache-2.0
// The loop of an association: dials, shakes hands, serves the link, and begins again.
#include "association.hpp"
#include "transport/hub.hpp"
#include "transport/link/handshake.hpp"
#include <muster/hash.hpp>
#include <new>
#include <utility>

namespace muster::transport {
namespace {

/// For a connection that the peer is opening at the same time to be open, and to be proven.
constexpr std::chrono::milliseconds proof_timeout{1000};

/// A dial that has waited so long for its turn is counted.
constexpr std::chrono::milliseconds delay_counted{100};

/// By which a knock names the connection that the other side may be opening at the same time.
wire::Token name_of_dial(const Address& from, const Address& to) {
    const Hash128 digest = Hasher{"muster dial"}.add(from.to_string()).add(to.to_string()).finish();
    wire::Token name{};
    for (std::size_t i = 0; i < name.size(); ++i)
        name[i] = static_cast<std::byte>((i < 8 ? digest.high : digest.low) >> (8 * (i % 8)));
    return name;
}

} // namespace

net::Task<void> Association::run(std::shared_ptr<Association> /*keep*/, std::shared_ptr<Hub> hub) {
    net::Notifier wake{hub->runtime};
    wake_ = &wake;
    tells_wake();
    if (address_ == hub->identity.address()) {
        co_await deliver_to_self();
    } else {
        co_await run_until_idle();
    }
    wake_ = nullptr;
    DiallingActions actions;
    dialling_.rested(actions);
    carry_out(std::move(actions));
    hub->table().rests(*this);
    // A tell may have come between the last look and here, on another thread: its wake-up is on its way.
}

/// Nothing to do: true when it stays so until the next kick().
bool Association::rest() {
    finish_granted();
    if (!tells_sleep()) return false;
    outbox_.trim();
    messages_.trim();
    return true;
}

net::Task<void> Association::run_until_idle() {
    net::TurnQueue::Dialler turn{hub_->handshake_turns};
    std::optional<Instant> waits_since; // for its turn
    while (!hub_->cancelled()) {
        const Instant now = hub_->now();
        expire_messages(now);
        finish_granted();
        std::shared_ptr<LiveLink> link = take_theirs();
        if (!link) {
            DiallingActions actions;
            const Dialling::Step step = dialling_.next(!messages_.empty() || has_tells(), now, actions);
            carry_out(std::move(actions));
            if (step == Dialling::Step::Rest && rest()) co_return;
            if (step == Dialling::Step::Wait) co_await wake_->wait_until(dialling_.next_attempt());
            if (step != Dialling::Step::Dial) continue;
            if (!may_dial(turn)) {
                if (!waits_since) waits_since = now;
                co_await wake_->wait();
                continue;
            }
            if (waits_since && now - *waits_since >= delay_counted) hub_->counters.dials_delayed.add();
            waits_since.reset();
            bool out_of_memory = false;
            try {
                link = co_await open_link();
            } catch (const std::bad_alloc&) {
                out_of_memory = true;
            }
            if (out_of_memory) no_memory();
            if (!link) continue;
        }
        turn.leave();
        asked_on_ = {};
        co_await serve(link);
        link_ended(*link);
    }
}

/// Handshakes have their turns. One that only asks for a proof ends before it costs anything.
bool Association::may_dial(net::TurnQueue::Dialler& turn) {
    const auto held = hub_->acceptor().held_from(address_);
    if (held && *held != asked_on_) return true;
    return turn.take_turn(purpose_of_dial(), *wake_);
}

net::DialFor Association::purpose_of_dial() {
    const std::size_t beats =
        messages_.size(MessageLane::Heartbeat) + messages_.size(MessageLane::HeartbeatReply);
    if (messages_.empty() || has_tells()) return net::DialFor::Anything;
    if (beats == messages_.size()) return net::DialFor::Heartbeats;
    return beats + messages_.size(MessageLane::Gossip) == messages_.size() ? net::DialFor::Gossip
                                                                           : net::DialFor::Anything;
}

/// A lack of memory for one peer's queue or words ends the attempt, not the process.
void Association::no_memory() {
    hub_->counters.links_no_memory.add();
    hub_->log().error("transport.link.no_memory", peer_text(), {{"direction", "outbound"}});
    DiallingActions actions;
    dialling_.failed(false, hub_->now(), actions);
    carry_out(std::move(actions));
}

net::Task<std::shared_ptr<LiveLink>> Association::open_link() {
    std::shared_ptr<net::Connection> connection = co_await connect();
    if (!connection) co_return nullptr;
    dialling_.connected();
    const Instant deadline = dialling_.deadline(hub_->options.handshake_timeout, hub_->now());
    elsewhere_ = false;
    if (hub_->guard) {
        const bool is_secured = co_await secure(connection, deadline);
        if (!is_secured && !elsewhere_) co_return nullptr;
    }
    std::shared_ptr<LiveLink> link;
    if (!elsewhere_) {
        link = std::make_shared<LiveLink>(*hub_, std::move(connection), Link::Role::Dialler);
        co_await link->greet(address_, deadline, dialling_.resident().level_of_failure(), *this);
    }
    if (elsewhere_) link = co_await wait_for_theirs();
    if (!link || !link->link().about().was_open) co_return nullptr;
    if (link->dials()) co_await leave_the_network(link);
    co_return link;
}

/// A peer that has a connection to this node, or is opening one, need not shake hands for a second one. It is
/// asked in that way once for each: if it ends the connection for another reason, the next attempt finds out.
bool Association::knock(net::Connection& connection) {
    const Identity mine = hub_->identity.get();
    if ((mine.offer.features & wire::feature_both_ways) == 0) return false;
    const auto held = hub_->acceptor().held_from(address_);
    const wire::Token name = held.value_or(name_of_dial(mine.self.address(), address_));
    their_dial_ = name_of_dial(address_, mine.self.address());
    if (name == asked_on_) return false;
    wire::Token challenge{};
    hub_->runtime.fill_entropy(challenge);
    if (!Guard::knock(connection, name, challenge)) return false;
    asked_on_ = name;
    pair_.asks(challenge);
    return true;
}

/// False when it is elsewhere_, or when the peer and this node do not accept each other, which the Dialling
/// then knows.
net::Task<bool> Association::secure(std::shared_ptr<net::Connection> connection, Instant deadline) {
    const AbortAt enough{hub_->runtime, deadline, connection};
    const bool knocked = knock(*connection);
    auto secured = co_await Guard::secure(connection, address_, *hub_->guard, hub_->reporter);
    if (secured) co_return true;
    elsewhere_ = knocked && (secured.error() == Errc::end_of_stream || secured.error() == Errc::reset);
    if (elsewhere_) co_return false;
    Error why = secured.error();
    if (enough.expired()) why = Error{Errc::timed_out, "TLS", "the handshake was not done in time", {}};
    pair_.is_over();
    hub_->refused_by_tls(why, peer_text(), dialling_.resident().level_of_failure());
    DiallingActions actions;
    dialling_.failed(false, hub_->now(), actions);
    carry_out(std::move(actions));
    if (is_refusal_over_tls(why)) hub_->reporter.handshake_refused(address_, why);
    co_return false;
}

/// What the peer opened and has proven, if it is open still.
std::shared_ptr<LiveLink> Association::take_theirs() {
    std::shared_ptr<LiveLink> theirs = std::exchange(theirs_, {}).lock();
    if (!theirs || !theirs->is_open()) return nullptr;
    DiallingActions actions;
    dialling_.takes_over(theirs->peer(), hub_->now(), actions);
    carry_out(std::move(actions));
    return theirs;
}

/// The peer has answered at its address, and its own connection is to stay. It proves itself as soon as its
/// side is open.
net::Task<std::shared_ptr<LiveLink>> Association::wait_for_theirs() {
    const Instant deadline = dialling_.deadline(proof_timeout, hub_->now());
    bool hears = false;
    while (theirs_.expired() && !hub_->cancelled() && hub_->now() < deadline) {
        const bool heard = std::exchange(hears, hub_->acceptor().held_from(address_).has_value());
        if (heard && !hears) break; // it has ended meanwhile
        co_await wake_->wait_until(deadline);
    }
    if (auto theirs = take_theirs()) co_return theirs;
    DiallingActions actions;
    dialling_.failed(false, hub_->now(), actions);
    carry_out(std::move(actions));
    co_return nullptr;
}

/// A peer on this host is reached without TCP. The link waits for that: nothing was sent on its connection,
/// so nothing can be lost, overtaken or come twice, and where it comes to nothing the connection is as it
/// was.
net::Task<void> Association::leave_the_network(std::shared_ptr<LiveLink> link) {
    const Link::About& about = link->link().about();
    if (!about.same_host) co_return;
    link_ = link; // for whoever ends it meanwhile
    std::optional<SameHostSocket::Reached> reached;
    try {
        auto attempt = hub_->same_host().reach(about.peer, *about.same_host);
        reached = co_await std::move(attempt);
    } catch (const std::bad_alloc&) { // then it stays where it is
    }
    if (!reached || hub_->cancelled() || !link->is_open()) co_return;
    link->move_to(std::move(*reached));
    hub_->counters.same_host.add(1);
}

/// Null when it failed, which the Dialling then knows.
net::Task<std::unique_ptr<net::Connection>> Association::connect() {
    DiallingActions actions;
    const Instant deadline = dialling_.deadline(hub_->options.connect_timeout, hub_->now());
    const auto by = dialling_.dials_once() ? net::NamedBy::Stranger : net::NamedBy::Member;
    auto resolved = co_await hub_->runtime.resolve(*address_.host, *address_.port, deadline, by);
    if (!resolved) {
        if (resolved.error() != Errc::cancelled)
            dialling_.resolve_failed(resolved.error(), hub_->now(), actions);
        carry_out(std::move(actions));
        co_return nullptr;
    }
    const std::vector<net::Endpoint> endpoints = std::move(*resolved);
    Error last{Errc::not_found, peer_text(), "the name has no address", {}};
    bool all_refused = !endpoints.empty();
    for (std::size_t i = 0; i < endpoints.size(); ++i) {
        // An address that does not answer leaves its share of the time to the others.
        const Instant now = hub_->now();
        const Duration share = (deadline - now) / static_cast<std::int64_t>(endpoints.size() - i);
        const net::ConnectOptions options{.deadline = now + share,
                                          .notsent_lowat = notsent_lowat,
                                          .silence_max = hub_->options.half_open_timeout,
                                          .congestion_control = hub_->options.congestion_control};
        auto connection = co_await hub_->runtime.connect(endpoints[i], options);
        if (connection) {
            auto inside = hub_->decorated(std::move(*connection), net::ConnectionRole::Dialled);
            if (!inside) {
                dialling_.failed(false, hub_->now(), actions);
                carry_out(std::move(actions));
            }
            co_return std::move(inside);
        }
        if (connection.error() == Errc::cancelled) co_return nullptr;
        if (connection.error() != Errc::refused) all_refused = false;
        last = connection.error();
    }
    dialling_.connect_failed(last, all_refused, hub_->now(), actions);
    carry_out(std::move(actions));
    co_return nullptr;
}

/// How a handshake ended, for when the address is dialled next.
void Association::shaken(const action::Shaken& shaken) {
    const Instant now = hub_->now();
    DiallingActions actions;
    if (shaken.outcome != action::Shaken::Outcome::Open) pair_.is_over();
    switch (shaken.outcome) {
    case action::Shaken::Outcome::Open:
        hub_->counters.outbound.add(1);
        dialling_.established(shaken.peer, now, actions);
        break;
    case action::Shaken::Outcome::Failed:
    case action::Shaken::Outcome::RefusedForNow: dialling_.failed(false, now, actions); break;
    case action::Shaken::Outcome::RefusedForGood: dialling_.failed(true, now, actions); break;
    case action::Shaken::Outcome::Renewed: break;
    case action::Shaken::Outcome::Elsewhere: elsewhere_ = true; break;
    case action::Shaken::Outcome::Quarantined:
        dialling_.quarantined_answered(shaken.peer, actions);
        dialling_.failed(true, now, actions);
        break;
    }
    carry_out(std::move(actions));
    if (shaken.refusal) hub_->reporter.handshake_refused(address_, *shaken.refusal);
}

void Association::link_ended(LiveLink& link) {
    mark_tells();
    if (link.link().was_unused())
        dialling_.link_unused(hub_->now());
    else
        dialling_.link_ended(link.link().loss(), hub_->now());
    if (!link.dials()) return;
    pair_.is_over();
    hub_->counters.outbound.add(-1);
    if (link.link().about().via == Link::Via::SameHost) hub_->counters.same_host.add(-1);
    if (!link.link().goes_both_ways()) link.report_end(); // else when nothing comes any more
}

// --- what the values want done

void Association::carry_out(DiallingActions&& actions) {
    const auto text = [this] { return peer_text(); };
    struct Carrier : NodeCarrier<decltype(text)> {
        Association& self;
        using NodeCarrier<decltype(text)>::operator();
        void operator()(action::ReportConnectRefused&) const {
            context.reporter.connect_refused(self.address_);
        }
        void operator()(action::DropTells& a) const { self.drop_tells(context.counters.of(a.as)); }
        void operator()(action::DropMessages& a) const { self.drop_messages(context.counters.of(a.as)); }
        void operator()(action::DropStaleTells&) const {
            const Outbox::Batch dropped = self.outbox_.drop_before(self.stale_mark_);
            context.counters.tells_other_incarnation.add(dropped.frames + self.large_.drop_marked());
            self.finish_granted();
        }
        void operator()(action::SetRoute& a) const { self.outbox_.set_closed(!a.open); }
        void operator()(action::StrangerDial& a) const {
            if (a.begins)
                context.stranger_dials.begin();
            else
                self.hub_->routes().stranger_dial_ended();
        }
    };
    const Carrier carrier{{*hub_, text}, *this};
    for (DiallingAction& action : actions) std::visit(carrier, action);
}

} // namespace muster::transport
