// SPDX-License-Identifier: Apache-2.0
// The beginning of a connection: Hello, HelloReply, the proof of a claimed address.
#include "link.hpp"

#include <fmt/format.h>
#include <utility>

namespace muster::transport {

using Outcome = action::Shaken::Outcome;
using wire::GoodbyeReason;
using wire::RefusalReason;

namespace {

/// The host and port of `dialled`, if that is a host name which has led to a node with another address.
std::string alias_of(const Address& advertised, const Address& dialled) {
    const std::string host = dialled.host.value_or("");
    const bool is_name =
        host.find(':') == std::string::npos && host.find_first_not_of("0123456789.") != std::string::npos;
    const bool is_alias = is_name && dialled.system == advertised.system && dialled.host != advertised.host;
    return is_alias ? dialled.host_port() : std::string{};
}

/// A texts' memory that is half in use is for those who have agreed already.
void spare(const MemoryBudget& texts, bool acquainted, wire::Offer& offer) {
    if (texts.bytes() >= texts.share(acquainted) / 2)
        offer.features &= ~std::uint64_t{wire::feature_interned_tells};
}

} // namespace

// --- the side that accepted

void Link::accepted(std::string remote, Instant now, Via via, Duration extra,
                    const wire::Endpoints& endpoints) {
    remote_ = std::move(remote);
    endpoints_ = endpoints;
    about_.via = via;
    about_.last_received = now;
    deadline_ = now + limits_.handshake_timeout + extra;
}

/// Decides what to answer to the first frame.
void Link::judge_hello(const FrameReader::Frame& frame, LinkActions& out) {
    Identity mine = node_.identity();
    const auto hello = read_hello(Slice{frame.body, frame.owner});
    if (is_proof_needed())
        if (const auto why = hello ? proof_->objection(*hello) : hello.error()) return distrust(*why, out);
    if (!hello) {
        count(Counted::frames_malformed, out);
        return reply(refuse(mine, RefusalReason::Protocol, hello.error().message()), out);
    }
    about_.peer = hello->from;
    if (about_.via == Via::SameHost && !is_proven_here(*hello, out)) {
        reply(refuse(mine, RefusalReason::Protocol,
                     "the same-host token does not belong to an open connection"),
              out);
        about_.peer = {}; // whom it names has nothing to do with it
        return;
    }
    about_.lane = hello->lane;
    peer_is_newer_ = wire::is_newer(hello->offer(), mine.offer);
    about_.acquainted = node_.acquainted(hello->from.address());
    spare(node_.text_memory(), about_.acquainted, mine.offer);
    // Also for the words of a refusal.
    agree(wire::agree(mine.offer, hello->offer()).value_or(wire::agreed_by_all));
    if (node_.stops()) return reply(refuse(mine, RefusalReason::Stopping, "this node is shutting down"), out);
    if (!about_.acquainted && !node_.has_place_for_stranger()) {
        count(Counted::accepts_strangers, out);
        return reply(refuse(mine, RefusalReason::Overloaded,
                            "the remaining inbound connections are reserved for members"),
                     out);
    }
    const bool is_quarantined = node_.quarantine_of(hello->from) != Quarantined::No;
    wire::HelloReply answer = answer_hello(mine, *hello, is_quarantined);
    const bool is_accepted = std::holds_alternative<wire::HelloAccepted>(answer.answer);
    elsewhere_ = is_accepted && is_elsewhere(*hello);
    silent_ = is_accepted && stays_silent(*hello);
    if (elsewhere_)
        answer.extensions = wire::extensions_with(wire::Elsewhere{});
    else if (silent_)
        answer.extensions = wire::extensions_with(endpoints_);
    else
        offer_same_host(answer);
    if (const auto side = node_.side_report_for(hello->from, is_quarantined))
        wire::add_extension(answer.extensions, *side);
    reply(std::move(answer), out, alias_of(mine.self.address(), hello->to));
}

/// Who does not prove itself over an encrypted connection learns nothing of this node, nor why.
void Link::distrust(const Error& why, LinkActions& out) {
    error_ = Error{Errc::mismatch, why.subject, why.advice, why.cause};
    abort(out);
}

void Link::agree(const wire::Agreement& agreement) {
    about_.agreement = agreement;
    origin_ = {about_.peer, remote_, agreement, peer_is_newer_, node_.identity().is_in_memory};
}

/// Whether the connection that this node opened to the peer stays, and not this one.
bool Link::is_elsewhere(const wire::Hello& hello) {
    if (!is_main() || about_.via != Via::Network) return false;
    const auto theirs = wire::pairing(hello.extensions);
    Pair* const pair = theirs && *theirs ? node_.pair_with(hello.from.address()) : nullptr;
    if (!pair) return false;
    about_.name = (*theirs)->name;
    if (!(*theirs)->holds) about_.lost = (*theirs)->heard;
    const bool ours_wins = node_.identity().self.address() < hello.from.address();
    return pair->judge(hello.from, **theirs, ours_wins) == Pair::Stays::Ours;
}

/// A proxy closes its connections when it ends itself, so only a direct one can show the peer's exit.
bool Link::stays_silent(const wire::Hello& hello) {
    if (about_.lane != question_lane || about_.via != Via::Network || !about_.acquainted) return false;
    const auto theirs = wire::endpoints(hello.extensions);
    return theirs && *theirs == endpoints_ && node_.has_place_for_silent();
}

/// Whether the peer has this host's proof: a token that it was told over the network.
bool Link::is_proven_here(const wire::Hello& hello, LinkActions& out) {
    const auto token = wire::same_host_token(hello.extensions);
    if (token && *token && node_.redeem(hello.from, **token)) return true;
    count(Counted::same_host_refused, out);
    return false;
}

/// Whoever only asks stays for one answer.
void Link::offer_same_host(wire::HelloReply& reply) {
    if (about_.via != Via::Network || about_.lane == question_lane ||
        !std::holds_alternative<wire::HelloAccepted>(reply.answer))
        return;
    about_.same_host = node_.same_host_offer();
    if (!about_.same_host) return;
    offered_ = about_.last_received;
    reply.extensions = wire::extensions_with(*about_.same_host);
}

bool Link::redeem(const wire::SameHostToken& token, Instant now) {
    if ((phase_ != Phase::Open && phase_ != Phase::Claiming) || !about_.same_host ||
        !wire::is_same_token(about_.same_host->token, token))
        return false;
    about_.same_host.reset();
    about_.redeemed = now - offered_ <= limits_.handshake_timeout;
    return about_.redeemed;
}

void Link::reply(wire::HelloReply reply, LinkActions& out, const std::string& alias) {
    phase_ = Phase::Replying;
    if (auto* refused = std::get_if<wire::HelloRefused>(&reply.answer)) {
        refuses_ = true;
        count(Counted::handshakes_refused, out);
        action::Log record{refused->reason == RefusalReason::Stopping ? LogLevel::Info : LogLevel::Warning,
                           "transport.handshake.refused",
                           {{"reason", wire::to_string(refused->reason)},
                            {"detail", refused->detail},
                            {"by", "this node"},
                            {"from", remote_},
                            {"side", "acceptor"}}};
        if (refused->reason == RefusalReason::WrongAddress && !alias.empty()) {
            record.fields.push_back(
                {"advice", fmt::format("if that name is this node's own, start it with --advertise {}; until "
                                       "then it does not recognise itself in the list of seeds",
                                       alias)});
            record.alias = "this node as " + alias; // it may have dialled the same name itself
        }
        out.emplace_back(std::move(record));
        refused->reason = wire::said_to_peer(refused->reason, about_.agreement);
    }
    if (proof_) proof_->sign(reply, about_.peer);
    auto encoded = wire::encode_frame(std::move(reply), wire::frame_bytes_max_default);
    // A refusal whose words have no wire form is none: then there is nothing to wait for.
    if (!encoded) return abort(out);
    out.emplace_back(action::Write{std::move(*encoded)});
}

/// The peer has its answer. What may have to wait is believing it: nothing it says is looked at before the
/// address has answered. That the bytes stay where they are bounds them, and keeps their order.
void Link::replied(Instant now, LinkActions& out) {
    if (silent_) {
        phase_ = Phase::Silent;
        deadline_.reset();
        return close_if_due(now, out);
    }
    if (refuses_ || elsewhere_ || about_.lane == question_lane) { // nothing else is said on it
        phase_ = Phase::Lingering;
        deadline_ = now + linger_max;
        if (refuses_) out.emplace_back(action::CloseStream{action::CloseStream::How::Graceful});
        return;
    }
    deadline_.reset();
    if (!node_.is_claimed(about_.peer)) return open(now, out);
    phase_ = Phase::Claiming;
    deadline_ = now + limits_.handshake_timeout;
    close_if_due(now, out);
    if (phase_ == Phase::Claiming) out.emplace_back(action::AskVerdict{});
}

void Link::verdict(Verdict verdict, const std::optional<UniqueAddress>& owner, Instant now,
                   LinkActions& out) {
    if (phase_ != Phase::Claiming) return; // it was not waited for
    deadline_.reset();
    if (verdict == Verdict::Owner) return open(now, out);
    Denial denial = denial_of(about_.peer, verdict, owner);
    count(denial.counted, out);
    denial.record.fields.push_back({"from", remote_});
    out.emplace_back(std::move(denial.record));
    close(GoodbyeReason::Overloaded, denial.detail, now, out);
}

void Link::open(Instant now, LinkActions& out) {
    phase_ = Phase::Open;
    about_.was_open = true;
    about_.last_received = now;
    outflow_.open(now);
    count(Counted::handshakes_done, out);
    out.emplace_back(action::Log{LogLevel::Debug,
                                 "transport.link.established",
                                 {{"incarnation", about_.peer.to_string()},
                                  {"node", about_.peer.to_string()},
                                  {"direction", std::string{direction()}}}});
    if (dials()) {
        out.emplace_back(action::Shaken{Outcome::Open, about_.peer});
        return; // what is due is said when it is flushed
    }
    out.emplace_back(action::Opened{});
    announce_limits(out);
    close_if_due(now, out);
}

/// Says the Goodbye that was asked for while the reply was on its way.
void Link::close_if_due(Instant now, LinkActions& out) {
    if (const auto reason = outflow_.take_goodbye()) close(*reason, std::string{due_detail_}, now, out);
}

// --- the side that dialled

void Link::dialled(const Address& to, Instant deadline, LogLevel failure_level, LinkActions& out) {
    Identity mine = node_.identity();
    about_.acquainted = node_.acquainted(to);
    spare(node_.text_memory(), about_.acquainted, mine.offer);
    dialled_ = to;
    self_ = mine.self;
    remote_ = to.to_string();
    failure_level_ = failure_level;
    deadline_ = deadline;
    wire::Hello hello = make_hello(mine, to);
    if (const auto pairing = node_.pairing_for(to)) {
        about_.name = pairing->name;
        hello.extensions = wire::extensions_with(*pairing);
    }
    if (proof_) proof_->sign(hello);
    auto encoded = wire::encode_frame(std::move(hello), wire::frame_bytes_max_default);
    if (!encoded) return handshake_failed(encoded.error(), out);
    out.emplace_back(action::Write{std::move(*encoded)});
}

void Link::judge_reply(const FrameReader::Frame& frame, Instant now, LinkActions& out) {
    const auto reply = read_reply(Slice{frame.body, frame.owner});
    if (!reply) {
        count(Counted::frames_malformed, out);
        return handshake_failed(reply.error(), out);
    }
    if (const auto why = proof_ ? proof_->objection(*reply, self_) : std::nullopt)
        return handshake_failed(*why, out);
    const Identity mine = node_.identity();
    deadline_.reset();
    // A refusal first: what differs is in it, in the peer's words.
    if (const auto* no = std::get_if<wire::HelloRefused>(&reply->answer)) return refused(*reply, *no, out);
    if (const auto wrong = check_reply(mine, dialled_, *reply)) {
        count(Counted::handshakes_refused, out);
        out.emplace_back(
            action::Log{LogLevel::Warning,
                        "transport.handshake.refused",
                        {{"reason", wrong->message()}, {"by", "this node"}, {"side", "dialler"}}});
        // An old node may be a member, so this node must not take its address for an empty one.
        return leave(Outcome::RefusedForGood, GoodbyeReason::Protocol, wrong->message(), reply->from, out,
                     check_release(*reply));
    }
    if (self_ != mine.self) // renewed meanwhile: that Hello was of another incarnation
        return leave(Outcome::Renewed, GoodbyeReason::Incarnation, {}, reply->from, out);
    if (const Quarantined here = node_.quarantine_of(reply->from); here != Quarantined::No) {
        leave(Outcome::Quarantined,
              here == Quarantined::Harmless ? GoodbyeReason::Link : GoodbyeReason::Quarantined, {},
              reply->from, out);
        return report_side(*reply, out);
    }
    about_.peer = reply->from;
    peer_is_newer_ = reply->version_max > mine.offer.version_max;
    agree(agreement_of(mine, std::get<wire::HelloAccepted>(reply->answer)));
    if (const auto elsewhere = wire::is_elsewhere(reply->extensions); elsewhere && *elsewhere)
        return leave(Outcome::Elsewhere, GoodbyeReason::Link, {}, reply->from, out);
    take_offer(*reply, out);
    open(now, out);
}

void Link::take_offer(const wire::HelloReply& reply, LinkActions& out) {
    const auto offer = wire::same_host_offer(reply.extensions);
    if (offer) {
        about_.same_host = *offer;
        return;
    }
    count(Counted::same_host_failed, out);
    out.emplace_back(
        action::Log{LogLevel::Debug, "transport.same_host.failed", {{"error", offer.error().message()}}});
}

void Link::moved(const wire::Agreement& agreement) {
    about_.via = Via::SameHost;
    agree(agreement);
}

void Link::refused(const wire::HelloReply& reply, const wire::HelloRefused& refused, LinkActions& out) {
    phase_ = Phase::Ended;
    count(Counted::handshakes_refused, out);
    const RefusalReason reason = wire::meaning_of(refused.reason);
    const bool stops_too = reason == RefusalReason::Stopping;
    // Only for itself: an acceptor at one address must not speak for the node of another.
    const bool speaks_for_itself = reply.from.address() == dialled_;
    if (stops_too && speaks_for_itself) out.emplace_back(action::PeerStops{reply.from});
    const bool is_misaddressed = reason == RefusalReason::WrongAddress;
    out.emplace_back(action::Log{stops_too ? LogLevel::Info : LogLevel::Warning,
                                 "transport.handshake.refused",
                                 {{"reason", wire::to_string(refused.reason)},
                                  {"detail", refused.detail},
                                  {"by", reply.from.to_string()},
                                  {"side", "dialler"}},
                                 reason == RefusalReason::Quarantined,
                                 is_misaddressed ? alias_of(reply.from.address(), dialled_) : std::string{}});
    action::Shaken shaken{is_for_good(refused.reason) ? Outcome::RefusedForGood : Outcome::RefusedForNow,
                          reply.from, std::nullopt};
    shaken.cause = fmt::format("{} refused it and said \"{}\"", reply.from.address().host_port(),
                               refused.detail.empty() ? wire::to_string(refused.reason) : refused.detail);
    const bool has_same_name = reply.cluster_name == node_.identity().cluster_name;
    shaken.has_other_address = has_same_name && !speaks_for_itself && can_be_dialled(reply.from.address());
    if (has_same_name && !shaken.has_other_address)
        shaken.refusal = Error{Errc::mismatch, wire::to_string(refused.reason), refused.detail, {}};
    out.emplace_back(std::move(shaken));
    if (reason != RefusalReason::Quarantined || !speaks_for_itself || !has_same_name) return;
    if (self_ != node_.identity().self) return; // the peer has quarantined a former uid of this node
    report_side(reply, out);
    out.emplace_back(action::ReportQuarantinedBy{reply.from});
}

void Link::report_side(const wire::HelloReply& reply, LinkActions& out) {
    const auto side = wire::side_report(reply.extensions);
    if (!side) return count(Counted::frames_malformed, out);
    if (*side) out.emplace_back(action::ReportSide{reply.from, std::make_shared<const SideReport>(**side)});
}

/// Nothing in an untrusted reply takes effect.
void Link::leave(Outcome outcome, GoodbyeReason reason, std::string_view detail, const UniqueAddress& peer,
                 LinkActions& out, std::optional<Error> refusal) {
    phase_ = Phase::Ended;
    out.emplace_back(action::Leave{goodbye_frame(reason, detail, wire::agreed_by_all)});
    out.emplace_back(action::Shaken{
        .outcome = outcome, .peer = peer, .refusal = std::move(refusal), .cause = std::string{detail}});
}

void Link::give_up_greeting(const Error& why, LinkActions& out) {
    if (phase_ != Phase::Greeting) return;
    out.emplace_back(action::CloseStream{action::CloseStream::How::Abort});
    handshake_failed(why, out);
}

void Link::handshake_failed(const Error& error, LinkActions& out) {
    phase_ = Phase::Ended;
    deadline_.reset();
    const Error why =
        timed_out_ ? Error{Errc::timed_out, name(), "the peer did not reply to Hello in time", {}} : error;
    count(why == Errc::timed_out ? Counted::handshakes_timed_out : Counted::handshakes_failed, out);
    if (why == Errc::mismatch) count(Counted::peers_unproven, out);
    out.emplace_back(action::Log{
        failure_level_, "transport.handshake.failed", {{"error", why.message()}, {"side", "dialler"}}});
    const bool is_refusal = is_proof_needed() ? is_refusal_over_tls(why) : why == Errc::mismatch;
    action::Shaken shaken{Outcome::Failed, {}, is_refusal ? std::optional{why} : std::nullopt};
    if (why != Errc::timed_out) shaken.cause = why.message();
    out.emplace_back(std::move(shaken));
}

} // namespace muster::transport
