// SPDX-License-Identifier: Apache-2.0
// The end of a connection: goodbyes, time-outs, and what is reported of it.
#include "link.hpp"

#include <algorithm>
#include <utility>

namespace muster::transport {

using How = action::CloseStream::How;
using wire::GoodbyeReason;

namespace {

/// Frames that take longer would make the peer unreachable by themselves: nothing that it says passes them.
constexpr std::chrono::duration<double> frame_time_max{3.0};

} // namespace

void Link::close(GoodbyeReason reason, std::string_view detail, Instant now, LinkActions& out) {
    if (phase_ == Phase::Lingering || phase_ == Phase::Ended) return;
    if (phase_ == Phase::Parting) { // the goodbye is said
        phase_ = Phase::Lingering;
        return;
    }
    // Only these have time: after any other, nothing that the peer says may be acted on.
    const bool has_time = reason == GoodbyeReason::Stopping || reason == GoodbyeReason::Link;
    if (phase_ == Phase::Broken && !has_time) { // nothing can be said
        phase_ = Phase::Lingering;
        return;
    }
    if (is_served() && (has_time || phase_ != Phase::Open)) { // flushed() says it
        const bool yields = reason == GoodbyeReason::Stopping || reason == GoodbyeReason::Superseded;
        if (!outflow_.is_leaving() || !yields) outflow_.owe(reason);
        return;
    }
    if (!is_served() && outflow_.goodbye()) return;
    if (phase_ == Phase::Greeting) {
        phase_ = Phase::Lingering;
        deadline_.reset();
        out.emplace_back(action::CloseStream{How::Abort});
        return;
    }
    outflow_.owe(reason);
    due_detail_ = detail;
    if (phase_ == Phase::Replying) return; // replied() goes on from here
    say_goodbye(reason, detail, out);
    deadline_ = now + (silent_ ? silent_linger : Duration{linger_max});
}

bool Link::retire(Instant now, LinkActions& out) {
    if (phase_ == Phase::Silent) {
        close(GoodbyeReason::Link, {}, now, out);
        return true;
    }
    if (phase_ != Phase::Open || outflow_.is_leaving()) return false;
    close(GoodbyeReason::Link, {}, now, out);
    if (!is_served() && is_main()) phase_ = Phase::Parting;
    outflow_.hurry();
    return true;
}

void Link::say_goodbye(GoodbyeReason reason, std::string_view detail, LinkActions& out) {
    phase_ = Phase::Lingering;
    closed_ = reason;
    out.emplace_back(action::Write{goodbye_frame(reason, detail, about_.agreement)});
}

void Link::abort(LinkActions& out) {
    phase_ = Phase::Ended;
    deadline_.reset();
    out.emplace_back(action::CloseStream{How::Abort});
}

void Link::fail(Errc code, std::string_view advice, LinkActions& out) {
    if (code == Errc::no_memory) {
        count(Counted::links_no_memory, out);
        out.emplace_back(action::Log{
            LogLevel::Error, "transport.link.no_memory", {{"direction", std::string{direction()}}}});
    }
    error_ = Error{code, name(), std::string{advice}, {}};
    abort(out);
}

void Link::superseded(const UniqueAddress& by, Instant now, LinkActions& out) {
    count(Counted::links_superseded, out);
    out.emplace_back(action::Log{LogLevel::Info,
                                 "transport.link.superseded",
                                 {{"old", about_.peer.to_string()},
                                  {"new", by.to_string()},
                                  {"direction", std::string{direction()}}}});
    if (dials() && by != about_.peer)
        return fail(Errc::closed, "another incarnation now runs at this address", out);
    close(GoodbyeReason::Superseded, "a newer connection replaced this one", now, out);
}

void Link::stream_ended(const std::optional<Error>& error, LinkActions& out) {
    if (phase_ == Phase::Ended) return;
    if (phase_ == Phase::Greeting && dials())
        return handshake_failed(error.value_or(Error{Errc::closed, name(), {}, {}}), out);
    if (!error_) error_ = error;
    // The other side reads no more: a send in flight would wait for nothing.
    if (is_served() && phase_ != Phase::Lingering && phase_ != Phase::Parting) return abort(out);
    phase_ = phase_ == Phase::Lingering ? phase_ : Phase::Ended;
    deadline_.reset();
}

void Link::time(Instant now, LinkActions& out) {
    if (deadline_ && now >= *deadline_) {
        deadline_.reset();
        if (phase_ == Phase::Claiming) return verdict(Verdict::Unanswered, std::nullopt, now, out);
        timed_out_ = phase_ == Phase::Greeting || phase_ == Phase::Replying;
        if (takes_frames()) phase_ = Phase::Lingering; // nor is a frame that waits for memory waited for
        out.emplace_back(action::CloseStream{How::Abort});
        return;
    }
    if (is_served() && (phase_ == Phase::Open || phase_ == Phase::Broken || closed_) &&
        check_silence(now, out))
        return;
    if (phase_ == Phase::Open) {
        about_.acquainted = node_.acquainted(about_.peer.address());
        check_frame(now, out);
    }
}

/// For a side that sends. True when it gives the connection up.
bool Link::check_silence(Instant now, LinkActions& out) {
    if (outflow_.is_stuck(now, limits_.half_open_timeout)) {
        error_ = Error{Errc::timed_out,
                       name(),
                       "sent data was not acknowledged in time: the peer or the network path is down",
                       {}};
        outflow_.ends();
        out.emplace_back(action::CloseStream{How::Abort});
        return true;
    }
    if (dials() && phase_ == Phase::Open) check_use(now);
    return false;
}

/// The dialler ends what nobody uses.
void Link::check_use(Instant now) {
    if (!outflow_.rests() || !outflow_.use().is_over(now, limits_.idle_timeout, limits_.gossip_idle_timeout))
        return;
    // The peer gives up a link that is silent for much longer.
    const Instant last_word = std::max(about_.last_received, outflow_.last_began());
    if (now - last_word < 2 * limits_.idle_timeout && node_.keeps(about_.peer)) return;
    outflow_.owe_for_idleness();
}

/// For the receiving side: a frame that does not end, and a peer that would have closed an idle link long
/// ago.
void Link::check_frame(Instant now, LinkActions& out) {
    if (frame_began_ && now - *frame_began_ >= limits_.frame_timeout) {
        count(Counted::frames_timed_out, out);
        out.emplace_back(action::Log{LogLevel::Warning, "transport.link.frame_timed_out", {}});
        return close(GoodbyeReason::Overloaded, "a frame did not arrive completely within frame_timeout", now,
                     out);
    }
    if (dials()) return;
    const Instant last =
        served_ ? std::max(about_.last_received, outflow_.last_began()) : about_.last_received;
    if (now - last < std::max(3 * limits_.idle_timeout, limits_.half_open_timeout)) return;
    error_ = Error{Errc::timed_out, name(), "the peer stopped sending without closing the connection", {}};
    out.emplace_back(action::CloseStream{How::Abort});
}

bool Link::is_mute(Instant since, const FrameReader::Progress& frame, Instant now) const noexcept {
    if (phase_ != Phase::Open) return false;
    if (!frame_began_) return about_.last_received < since;
    // A length in which a bit has changed makes one frame of many.
    const std::chrono::duration<double> took = now - *frame_began_;
    return took * static_cast<double>(frame.of) > frame_time_max * static_cast<double>(frame.bytes);
}

void Link::give_up_mute(Instant now, LinkActions& out) {
    count(Counted::links_mute, out);
    out.emplace_back(
        action::Log{LogLevel::Warning, "transport.link.mute", {{"direction", std::string{direction()}}}});
    close(GoodbyeReason::Overloaded, "no data arrives on this connection, but a new one works", now, out);
}

std::optional<LinkEnd> Link::loss() const noexcept {
    if (!about_.was_open || said_ || closed_) return std::nullopt;
    return end_of(error_);
}

void Link::over(LinkActions& out) const {
    if (succeeded_) return;
    if (silent_) {
        // A firewall can reset a connection, but only the peer's kernel closes a direct one.
        if (!closed_ && error_ && *error_ == Errc::end_of_stream)
            out.emplace_back(action::Report{about_.peer, LinkEvent::SilentClosed});
        return;
    }
    if (!about_.was_open) {
        if (dials() || phase_ == Phase::Lingering)
            return; // a dialler's handshake has told its outcome; a refusal was said
        if (error_ && *error_ == Errc::closed && !timed_out_) return; // answered on another connection
        count(timed_out_ ? Counted::handshakes_timed_out : Counted::handshakes_failed, out);
        // Only a connection that is encrypted ends in this way.
        if (error_ && *error_ == Errc::mismatch) count(Counted::peers_unproven, out);
        // A dialler that gives up resets its connection and logs the reason itself. A node that resumes after
        // a pause finds every such attempt in its backlog. TLS adds advice if it knows of another cause.
        const bool is_abandoned = !timed_out_ && error_ && *error_ == Errc::reset && error_->advice.empty();
        out.emplace_back(
            action::Log{is_abandoned ? LogLevel::Info : LogLevel::Warning,
                        timed_out_ ? "transport.handshake.timed_out" : "transport.handshake.failed",
                        {{"error", error_ ? error_->message() : std::string{}}, {"side", "acceptor"}}});
        return;
    }
    const auto lost = loss();
    if (!lost) {
        out.emplace_back(action::Report{about_.peer, said_ ? event_of(*said_) : LinkEvent::GoodbyeLink});
        return;
    }
    count(Counted::links_broken, out);
    LogFields fields{{"error", error_ ? error_->message() : "unknown"},
                     {"direction", std::string{direction()}}};
    const bool silent = *lost == LinkEnd::Silent && is_silence(*error_);
    if (silent) count(Counted::links_half_open, out);
    out.emplace_back(action::Log{silent ? LogLevel::Warning : LogLevel::Info,
                                 silent ? "transport.link.half_open" : "transport.link.broken",
                                 std::move(fields)});
    out.emplace_back(action::Report{about_.peer, event_of(*lost)});
}

} // namespace muster::transport
