// SPDX-License-Identifier: Apache-2.0
#include "dialler.hpp"

#include <boost/endian/conversion.hpp>
#include <muster/hash.hpp>

namespace muster::transport {
namespace {

/// For a connection that the peer is opening at the same time to be open, and to be proven.
constexpr std::chrono::milliseconds proof_timeout{1000};

/// By which a knock names the connection that the other side may be opening at the same time.
wire::Token name_of_dial(const Address& from, const Address& to) {
    const Hash128 digest = Hasher{"muster dial"}.add(from.to_string()).add(to.to_string()).finish();
    wire::Token name{};
    auto* const bytes = reinterpret_cast<unsigned char*>(name.data());
    boost::endian::store_little_u64(bytes, digest.high);
    boost::endian::store_little_u64(bytes + sizeof digest.high, digest.low);
    return name;
}

DiallingLimits dialling_limits_of(const TcpTransportOptions& options) {
    return {options.backoff_min, options.backoff_max, options.association_idle_timeout,
            options.connect_timeout};
}

/// The first dials report a crash quickly. Every fourth can reach a peer at a slow address of its name.
FallbackWait fallback_wait_after(unsigned failed_connects) noexcept {
    return failed_connects % 4 == 3 ? FallbackWait::UntilDeadline : FallbackWait::Brief;
}

Error dead_connection() {
    return Error{Errc::timed_out,
                 "handshake",
                 "no reply came on this connection, but the peer answers on another",
                 {}};
}

void report_lack_of_resources(Context& context, const Address& peer, const Error& error) {
    for (const Errc lack : {Errc::no_descriptors, Errc::no_memory})
        if (error == lack) context.reporter.report(event::DialLackedResources{peer, lack});
}

} // namespace

Dialler::Dialler(const DialServices& services, const Address& address, DiallingObserver& observer)
    : services_(services), context_(services.links.context), address_(address), observer_(observer),
      dialling_(dialling_limits_of(context_.options), context_.random),
      patience_(context_.guard ? HandshakeWatch::first_tls_patience : HandshakeWatch::patience_min) {}

/// Whether the last knock named a connection that the peer had opened.
bool Dialler::named_theirs() const {
    return asked_on_ != wire::Token{} && asked_on_ != name_of_dial(context_.identity.address(), address_);
}

bool Dialler::only_asks() const {
    const auto held = services_.acceptor.held_from(address_);
    return held && *held != asked_on_;
}

net::Task<std::shared_ptr<LiveLink>> Dialler::dial(net::Notifier& wake) {
    std::shared_ptr<LiveLink> link;
    try {
        link = co_await open_link(wake);
    } catch (const std::bad_alloc&) { // ends the attempt, not the process
        context_.counters.links_no_memory.add();
        context_.log().error("transport.link.no_memory", address_.to_string(), {{"direction", "outbound"}});
        failed();
    }
    co_return link;
}

void Dialler::failed() {
    drive([this](Dialling& dialling, DiallingActions& out) { dialling.failed(false, context_.now(), out); });
}

void Dialler::handshake_failed(bool for_good, DiallingActions& out) {
    for_good_ = for_good;
    if (tried_.empty() || dialling_.dials_once() || context_.stopping)
        dialling_.failed(for_good, context_.now(), out);
    else
        dialling_.try_next_address(context_.now());
}

/// The Dialling learns of a failure.
net::Task<ConnectOutcome> Dialler::connect() {
    const net::ConnectOptions options{
        .deadline = dialling_.deadline(context_.options.connect_timeout, context_.now()),
        .notsent_lowat = notsent_lowat_min,
        .silence_max = context_.options.half_open_timeout,
        .congestion_control = context_.options.congestion_control};
    auto attempt = connect_to(context_, address_, options,
                              dialling_.dials_once() ? net::NamedBy::Stranger : net::NamedBy::Member,
                              std::exchange(tried_, {}), fallback_wait_after(failed_connects_));
    ConnectOutcome outcome = co_await std::move(attempt);
    const bool was_for_good = std::exchange(for_good_, false);
    tried_ = outcome.tried;
    round_trip_ = outcome.round_trip;
    if (outcome.connection || (outcome.error && *outcome.error == Errc::cancelled)) co_return outcome;
    ++failed_connects_;
    drive([&](Dialling& dialling, DiallingActions& out) {
        if (!outcome.error)
            dialling.failed(false, context_.now(), out);
        else if (outcome.had_only_fallbacks)
            dialling.failed(was_for_good, context_.now(), out);
        else if (!outcome.is_resolved)
            dialling.resolve_failed(*outcome.error, context_.now(), out);
        else
            dialling.connect_failed(*outcome.error, outcome.is_refused, context_.now(), out);
    });
    if (outcome.error) report_lack_of_resources(context_, address_, *outcome.error);
    co_return outcome;
}

void Dialler::use(const std::shared_ptr<LiveLink>& link) {
    link_ = link;
    asked_on_ = {};
    tried_.clear();
    failed_connects_ = 0;
    patience_ = HandshakeWatch::patience_min;
    if (!link->dials()) return;
    pair_.leads_to(link->peer());
    link->follow(former_of(*link));
    opened_ = link;
    context_.tasks.spawn(link->run(context_.shared_from_this(), link));
}

net::Task<std::shared_ptr<LiveLink>> Dialler::open_link(net::Notifier& wake) {
    ConnectOutcome outcome = co_await connect();
    if (!outcome.connection) co_return nullptr;
    dialling_.connected();
    std::shared_ptr<LiveLink> link = co_await shake_hands(std::move(outcome.connection));
    const bool has_reply = link != nullptr;
    if (elsewhere_) link = co_await wait_for_theirs(wake, has_reply);
    if (!link || !link->link().about().was_open) co_return nullptr;
    remember_endpoint(context_, address_, outcome.endpoint);
    if (link->dials()) co_await leave_the_network(link);
    co_return link;
}

/// Null when TLS came to nothing. The Dialling knows of a failure, unless it is elsewhere_.
net::Task<std::shared_ptr<LiveLink>> Dialler::shake_hands(std::shared_ptr<net::Connection> connection) {
    const Duration timeout = context_.extended(context_.options.handshake_timeout);
    const Instant deadline = dialling_.deadline(timeout, context_.now());
    elsewhere_ = false;
    std::shared_ptr<LiveLink> link;
    auto give_up = [&link, &connection] {
        if (link)
            link->drive([](Link& it, LinkActions& out) { it.give_up_greeting(dead_connection(), out); });
        else
            connection->close(net::Close::Abort);
    };
    // An answer to a stranger is worth one connection.
    Duration patience_with_stranger = timeout;
    const auto watch = std::make_shared<HandshakeWatch>(
        context_, services_.claims, address_, dialling_.dials_once() ? patience_with_stranger : patience_,
        round_trip_, std::move(give_up));
    watch_ = watch;
    if (context_.guard) {
        const bool is_secured = co_await secure(connection, deadline, *watch);
        if (!is_secured) co_return nullptr;
    }
    link = std::make_shared<LiveLink>(services_.links, connection, Link::Role::Dialler);
    co_await link->greet(address_, deadline, dialling_.level_of_failure(), *this);
    co_return link;
}

void Dialler::peer_answers() {
    if (const auto watch = watch_.lock()) watch->peer_answers();
}

/// A peer that has a connection to this node, or is opening one, need not shake hands for a second one. It is
/// asked in that way once for each: if it ends the connection for another reason, the next attempt finds out.
bool Dialler::knock(net::Connection& connection) {
    const Identity mine = context_.identity.get();
    const auto held = services_.acceptor.held_from(address_);
    const wire::Token name = held.value_or(name_of_dial(mine.self.address(), address_));
    their_dial_ = name_of_dial(address_, mine.self.address());
    if (name == asked_on_) return false;
    wire::Token challenge{};
    context_.runtime.fill_entropy(challenge);
    if (!Guard::knock(connection, name, challenge)) return false;
    asked_on_ = name;
    pair_.asks(challenge);
    return true;
}

/// False when it is elsewhere_, or when the peer and this node do not accept each other, which the Dialling
/// then knows.
net::Task<bool> Dialler::secure(std::shared_ptr<net::Connection> connection, Instant deadline,
                                const HandshakeWatch& watch) {
    const AbortAt enough{context_.runtime, deadline, connection};
    // Of two nodes that dial at once only the lower address answers a knock. Any other reset is a failure.
    const bool knocked = knock(*connection) && (named_theirs() || address_ < context_.identity.address());
    auto secured = co_await Guard::secure(connection, address_, *context_.guard, context_.reporter);
    if (secured) co_return true;
    elsewhere_ = knocked && !watch.has_given_up() &&
                 (secured.error() == Errc::end_of_stream || secured.error() == Errc::reset);
    if (elsewhere_) co_return false;
    Error why = secured.error();
    if (enough.expired()) why = Error{Errc::timed_out, "TLS", "the handshake timed out", {}};
    if (watch.has_given_up()) why = dead_connection();
    pair_.has_failed();
    context_.refused_by_tls(why, address_.to_string(), dialling_.level_of_failure());
    if (why != Errc::timed_out) {
        std::string cause = (why.subject == "TLS" ? "" : "TLS: ") + why.message();
        context_.reporter.report(event::HandshakeFailed{address_, std::move(cause)});
    }
    drive([this](Dialling&, DiallingActions& out) { handshake_failed(false, out); });
    if (is_refusal_over_tls(why)) context_.reporter.report(event::HandshakeRefused{address_, why});
    co_return false;
}

/// What the peer opened and has proven, if it is open still.
std::shared_ptr<LiveLink> Dialler::take_theirs() {
    std::shared_ptr<LiveLink> theirs = std::exchange(theirs_, {}).lock();
    if (!theirs || !theirs->is_open()) return nullptr;
    DiallingActions actions;
    dialling_.takes_over(theirs->peer(), context_.now(), actions);
    observer_.carry_out(std::move(actions));
    return theirs;
}

/// The peer has answered at its address, and its own connection is to stay. It proves itself as soon as its
/// side is open. Not `is_certain`: the answer was the reset after a knock, which the network may have caused.
net::Task<std::shared_ptr<LiveLink>> Dialler::wait_for_theirs(net::Notifier& wake, bool is_certain) {
    const Instant deadline = dialling_.deadline(context_.extended(proof_timeout), context_.now());
    Instant due =
        is_certain ? deadline
                   : context_.now() + context_.stretched(patience_ + HandshakeWatch::grace) + 3 * round_trip_;
    bool hears = named_theirs();
    while (theirs_.expired() && !context_.cancelled() && context_.now() < deadline) {
        const bool heard = std::exchange(hears, services_.acceptor.held_from(address_).has_value());
        if (heard && !hears) break; // it has ended meanwhile
        if (context_.now() >= due) {
            if (!context_.has_waiting_handshakes()) break; // else its handshake may be among these
            due = deadline;
        }
        const Instant until = std::min(due, deadline);
        co_await wake.wait_until(until);
    }
    if (auto theirs = take_theirs()) co_return theirs;
    failed();
    co_return nullptr;
}

/// A peer on this host is reached without TCP. The link waits for that: nothing was sent on its connection,
/// so nothing can be lost, overtaken or come twice, and where it comes to nothing the connection is as it
/// was.
net::Task<void> Dialler::leave_the_network(std::shared_ptr<LiveLink> link) {
    const Link::About& about = link->link().about();
    if (!about.same_host) co_return;
    link_ = link; // for whoever ends it meanwhile
    std::optional<SameHostSocket::Reached> reached;
    try {
        auto attempt = services_.same_host.reach(about.peer, *about.same_host);
        reached = co_await std::move(attempt);
    } catch (const std::bad_alloc&) { // NOLINT(bugprone-empty-catch): then it stays where it is
    }
    if (!reached || context_.cancelled() || !link->is_open()) co_return;
    link->move_to(std::move(*reached));
    context_.counters.same_host.add(1);
}

/// How a handshake ended, for when the address is dialled next.
void Dialler::shaken(const action::Shaken& shaken) {
    if (!shaken.cause.empty()) context_.reporter.report(event::HandshakeFailed{address_, shaken.cause});
    const Instant now = context_.now();
    DiallingActions actions;
    if (shaken.outcome == action::Shaken::Outcome::Failed)
        pair_.has_failed();
    else if (shaken.outcome != action::Shaken::Outcome::Open)
        pair_.is_over();
    switch (shaken.outcome) {
    case action::Shaken::Outcome::Open:
        context_.counters.outbound.add(1);
        dialling_.established(shaken.peer, now, actions);
        break;
    case action::Shaken::Outcome::Failed:
    case action::Shaken::Outcome::RefusedForNow: handshake_failed(false, actions); break;
    case action::Shaken::Outcome::RefusedForGood: handshake_failed(true, actions); break;
    case action::Shaken::Outcome::Renewed: break;
    case action::Shaken::Outcome::Elsewhere: elsewhere_ = true; break;
    case action::Shaken::Outcome::Quarantined:
        dialling_.quarantined_answered(shaken.peer, actions);
        dialling_.failed(true, now, actions);
        break;
    }
    observer_.carry_out(std::move(actions));
    if (shaken.refusal) context_.reporter.report(event::HandshakeRefused{address_, *shaken.refusal});
    if (!shaken.has_other_address) return;
    // Only the uid tells this node from a clone or a predecessor, which may be a member.
    const UniqueAddress self = context_.identity.get().self;
    if (shaken.peer.address() != self.address() || shaken.peer == self)
        return context_.reporter.report(event::OtherAddress{address_, shaken.peer.address()});
    Error why{Errc::mismatch, shaken.peer.to_string(), "another process advertises this node's address", {}};
    context_.reporter.report(event::HandshakeRefused{address_, std::move(why)});
}

void Dialler::link_ended(LiveLink& link) {
    if (link.link().was_unused())
        dialling_.link_unused(context_.now());
    else
        dialling_.link_ended(link.link().loss(), context_.now());
    if (!link.dials()) return;
    pair_.is_over();
    context_.counters.outbound.add(-1);
    if (link.link().about().via == Link::Via::SameHost) context_.counters.same_host.add(-1);
}

std::shared_ptr<LiveLink> Dialler::left_link() const {
    std::shared_ptr<LiveLink> opened = opened_.lock();
    return opened && opened != link_ && opened->link().takes_frames() ? opened : nullptr;
}

std::shared_ptr<LiveLink> Dialler::former_of(LiveLink& next) const {
    const std::shared_ptr<LiveLink> former = opened_.lock();
    if (!former || former.get() == &next || former->peer() != next.peer()) return nullptr;
    Link& link = former->link();
    if (!link.takes_frames()) return nullptr;
    const auto& name = link.about().name;
    const auto& lost = next.link().about().lost;
    // Its name is known to the peer alone.
    const bool is_left = next.dials() || (name && lost && wire::is_same_token(*name, *lost));
    return is_left ? former : nullptr;
}

Pair& Dialler::pair() {
    const bool is_ours = link_ && link_->dials();
    if (is_ours && (!link_->is_open() || link_->link().outflow().is_leaving())) pair_.is_over();
    return pair_;
}

bool Dialler::is_asked(const wire::Token& name, const wire::Token& challenge) {
    if (pair_.is_named(name)) return pair().is_asked(name, challenge);
    return dialling_.state() == Dialling::State::Handshaking && !elsewhere_ &&
           context_.identity.address() < address_ && wire::is_same_token(name, their_dial_) &&
           pair_.is_asked_at_once(challenge);
}

} // namespace muster::transport
