// SPDX-License-Identifier: Apache-2.0
#include "dialling.hpp"

#include "base/mutants.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <utility>

namespace muster::transport {

// --- the loop

bool Dialling::begin() noexcept {
    if (state_ != State::Idle) return false;
    state_ = State::Backoff;
    return true;
}

Dialling::Step Dialling::next(bool queued, Instant now, DiallingActions& out) {
    if (!queued && probes_left_ == 0) return Step::Rest;
    if (now < next_attempt_) {
        // An answer to a stranger is worth one attempt now, not one that is over before it begins.
        if (dial_once_until_ && *dial_once_until_ <= next_attempt_) {
            end_dial_once(out);
            out.emplace_back(action::DropMessages{Counted::messages_stranger});
            return Step::Again;
        }
        state_ = State::Backoff;
        return Step::Wait;
    }
    state_ = State::Connecting;
    if (!unanswered_since_) unanswered_since_ = now;
    return Step::Dial;
}

void Dialling::resolve_failed(const Error& error, Instant now, DiallingActions& out) {
    out.emplace_back(action::Count{Counted::resolves_failed});
    out.emplace_back(action::Log{is_routine() ? LogLevel::Debug : LogLevel::Warning,
                                 "transport.resolve.failed",
                                 {{"error", error.message()}}});
    failed(false, now, out);
}

/// An outage costs one warning a minute, however often the address is dialled.
LogLevel Dialling::level_of_connect_failure(Instant now) noexcept {
    constexpr std::chrono::minutes warning_interval{1};
    if (const LogLevel level = level_of_failure(); level != LogLevel::Warning) return level;
    if (now < next_warning_) return LogLevel::Debug;
    next_warning_ = now + warning_interval;
    return LogLevel::Warning;
}

void Dialling::connect_failed(const Error& error, bool refused, Instant now, DiallingActions& out) {
    out.emplace_back(action::Count{Counted::connects_failed});
    if (refused) out.emplace_back(action::Count{Counted::connects_refused});
    out.emplace_back(action::Log{level_of_connect_failure(now),
                                 "transport.connect.failed",
                                 {{"error", error.message()}, {"attempt", fmt::to_string(failures_ + 1)}}});
    if (refused) {
        if (const auto& known = resident_.known())
            out.emplace_back(action::Report{*known, LinkEvent::ReconnectRefused});
        out.emplace_back(action::ReportConnectRefused{});
        persists_ = false;
    }
    failed(false, now, out);
    if (refused) last_failure_ = Failure::Refused;
}

void Dialling::failed(bool for_good, Instant now, DiallingActions& out) {
    state_ = State::Backoff;
    last_failure_ = for_good ? Failure::ForGood : Failure::Other;
    failed_at_ = now;
    if (dial_once_until_) {
        end_dial_once(out);
        out.emplace_back(action::DropMessages{Counted::messages_stranger});
    }
    if (!failing_since_) failing_since_ = now;
    if (failures_ < 64) ++failures_;
    if (for_good) {
        out.emplace_back(action::DropTells{Counted::tells_refused_by_peer});
        out.emplace_back(action::DropMessages{Counted::messages_no_route});
        probes_left_ = 0;
        next_attempt_ = now + limits_.backoff_max / 2 + random_up_to(limits_.backoff_max / 2);
        return;
    }
    if (persists_) {
        next_attempt_ = now + limits_.backoff_min;
        return;
    }
    if (stopped_) {
        out.emplace_back(action::DropTells{Counted::tells_shutdown});
        out.emplace_back(action::DropMessages{Counted::messages_shutdown});
        return;
    }
    if (now - *failing_since_ >= limits_.unreachable_after) {
        failing_since_ = now;
        out.emplace_back(action::DropTells{Counted::tells_unreachable});
    }
    if (probes_left_ > 0 && --probes_left_ > 0) {
        next_attempt_ = now + evidence_probe_distance;
        return;
    }
    next_attempt_ = now + backoff(failures_);
}

void Dialling::try_next_address(Instant now) noexcept {
    state_ = State::Backoff;
    next_attempt_ = now;
}

void Dialling::established(const UniqueAddress& peer, Instant now, DiallingActions& out) {
    opened(peer, LinkEvent::Established, now, out);
}

/// Whoever accepted that connection has reported it; what is new is where the peer lives.
void Dialling::takes_over(const UniqueAddress& peer, Instant now, DiallingActions& out) {
    opened(peer, LinkEvent::Answered, now, out);
}

void Dialling::opened(const UniqueAddress& peer, LinkEvent as, Instant now, DiallingActions& out) {
    state_ = State::Active;
    end_dial_once(out);
    established_ = now;
    next_warning_ = now;
    forget_outage();
    failures_ = 0;
    probes_left_ = 0;
    met(peer, out);
    if (const auto replaced = resident_.answered())
        out.emplace_back(action::Report{*replaced, LinkEvent::OtherIncarnation});
    out.emplace_back(action::Report{peer, as});
}

/// `life_min`: a link that lived shorter ended young.
void Dialling::ended(Duration life_min, Instant now) noexcept {
    const bool young = now - established_ < life_min;
    young_links_ = young ? young_links_ + 1 : 0;
    next_attempt_ = now;
    if (young_links_ > young_links_tolerated) next_attempt_ += backoff(young_links_ - young_links_tolerated);
    state_ = State::Backoff;
}

void Dialling::link_unused(Instant now) noexcept { ended(unused_life_min, now); }

void Dialling::link_ended(std::optional<LinkEnd> lost, Instant now) noexcept {
    ended(limits_.backoff_max, now);
    // Another attempt is of no use as evidence after silence.
    if (lost == LinkEnd::Broken && !stopped_ && !resident_.is_blocked()) probes_left_ = evidence_probes;
}

void Dialling::rested(DiallingActions& out) {
    state_ = State::Idle;
    forget_outage();
    end_dial_once(out);
}

void Dialling::forget_outage() noexcept {
    failing_since_.reset();
    unanswered_since_.reset();
}

// --- what becomes known about the address

void Dialling::seen_alive(const UniqueAddress& peer, Instant now, DiallingActions& out) {
    met(peer, out);
    // An attempt that began during an outage may still time out, which must neither drop the tells that
    // are queued by then nor prolong the back-off.
    failing_since_.reset();
    if (state_ == State::Connecting) failures_ = 0;
    // At rest, too: what failed before it rested must not hold up the first answer to a process that has just
    // started.
    if (state_ != State::Backoff && state_ != State::Idle) return;
    next_attempt_ = now;
    failures_ = 0;
}

/// `peer` is the incarnation at the address now, whoever was there before.
void Dialling::met(const UniqueAddress& peer, DiallingActions& out) {
    if (resident_.known() == peer) return;
    forget_outage();
    // Tells accepted while the link led to the former incarnation were meant for that one.
    if (resident_.known() && !MUSTER_MUTANT(stale_tells_kept) && !MUSTER_MUTANT(uid_not_compared))
        out.emplace_back(action::DropStaleTells{});
    const bool was_blocked = resident_.is_blocked();
    resident_.moves_in(peer);
    if (was_blocked) out.emplace_back(action::SetRoute{!stopped_});
}

bool Dialling::quarantine(const UniqueAddress& node, DiallingActions& out) {
    if (!resident_.block(node)) return false;
    out.emplace_back(action::SetRoute{false});
    out.emplace_back(action::DropTells{Counted::tells_quarantined});
    out.emplace_back(action::DropMessages{Counted::messages_quarantined});
    probes_left_ = 0;
    return true;
}

void Dialling::quarantined_answered(const UniqueAddress& node, DiallingActions& out) {
    if (resident_.found(node)) quarantine(node, out);
}

void Dialling::expect(const UniqueAddress& node, DiallingActions& out) {
    if (resident_.known() == node) return;
    forget_outage();
    if (resident_.is_blocked()) met(node, out);
}

void Dialling::queued(Purpose purpose) noexcept {
    purpose_ = purpose;
    if (purpose == Purpose::Other || failures_ == 0) return;
    const bool is_contact = purpose == Purpose::SeedContact;
    if (is_contact && last_failure_ == Failure::ForGood) return;
    // A refused connection costs little, and a restarted first seed listens only briefly before it
    // bootstraps. A proposer waits only 3 s for a side report.
    const bool is_urgent = (is_contact && last_failure_ == Failure::Refused) ||
                           (purpose == Purpose::SideProbe && last_failure_ != Failure::ForGood);
    next_attempt_ = std::min(next_attempt_, failed_at_ + (is_urgent ? Duration{} : seed_backoff_max));
}

void Dialling::dial_once(Instant until, DiallingActions& out) {
    if (state_ != State::Idle || dial_once_until_) return;
    dial_once_until_ = until;
    out.emplace_back(action::StrangerDial{true});
}

void Dialling::end_dial_once(DiallingActions& out) {
    if (std::exchange(dial_once_until_, std::nullopt)) out.emplace_back(action::StrangerDial{false});
}

void Dialling::stop(DiallingActions& out, bool persists) {
    stopped_ = true;
    persists_ = persists;
    if (persists) next_attempt_ = {};
    probes_left_ = 0;
    out.emplace_back(action::SetRoute{false});
    if (persists || state_ != State::Backoff || failures_ == 0) return;
    out.emplace_back(action::DropTells{Counted::tells_shutdown});
    out.emplace_back(action::DropMessages{Counted::messages_shutdown});
}

// --- time and chance

Instant Dialling::deadline(Duration timeout, Instant now) const noexcept {
    const Instant deadline = now + timeout;
    return dial_once_until_ ? std::min(deadline, *dial_once_until_) : deadline;
}

/// Exponential with full jitter: peers that lost the same node do not come back in step.
Duration Dialling::backoff(std::uint32_t failures) {
    Duration bound = limits_.backoff_min;
    for (std::uint32_t i = 1; i < failures && bound < limits_.backoff_max; ++i) bound *= 2;
    return random_up_to(std::min(bound, limits_.backoff_max));
}

/// Uniform in [0, bound].
Duration Dialling::random_up_to(Duration bound) {
    return Duration{static_cast<std::int64_t>(random_() % (static_cast<std::uint64_t>(bound.count()) + 1))};
}

} // namespace muster::transport
