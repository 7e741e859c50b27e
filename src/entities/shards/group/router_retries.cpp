// SPDX-License-Identifier: Apache-2.0
#include "router_retries.hpp"

#include "base/ask_verdict.hpp"
#include "base/back_off.hpp"
#include "base/ensure.hpp"
#include "interruption.hpp"
#include <algorithm>
#include <muster/net/runtime.hpp>
#include <typeinfo>

namespace muster::sharding {
namespace {

/// Of all waiting asks of a type. Beyond it an ask fails in place of waiting.
constexpr std::size_t retry_bytes_max = std::size_t{64} << 20;
/// From the second retry on. A new route ends the pause.
constexpr BackOff retry_back_off{std::chrono::milliseconds{100}, std::chrono::seconds{1}};
/// Each poll visits all lines.
constexpr std::chrono::milliseconds retry_poll_interval{20};

/// Such as a Wake. They have no order with the messages of the application.
bool is_of_library(const Tell& message) noexcept { return message.manifest.starts_with("muster."); }

/// For an error that this node has found. No turn has caused it.
bool says_host_is_gone(const Error& why) noexcept {
    return why == Errc::reset || why == Errc::unreachable || why == Errc::not_found;
}

/// For a reply. A node without the type refuses the ask, and no error of a turn says that it has not run.
bool is_failover_reply(const Error& why) {
    return is_interrupted(why) || (why == Errc::not_found && says_not_run(why.advice));
}

} // namespace

/// The asker of one attempt. It passes the outcome on to the caller, unless a retry takes its place.
class Router::Retries::Attempt final : public detail::Completable<result<Answer>>,
                                       public std::enable_shared_from_this<Attempt> {
public:
    struct Place {
        Lines::iterator line;
        Attempts::iterator position;
    };

    Attempt(Retries& retries, Asker asker, Rewrite rewriter, unsigned earlier_attempts)
        : caller(std::move(asker)), rewrite(rewriter), failures(earlier_attempts), retries_(retries),
          owner_(retries.router_.owner_) {}

    static Attempt* of(const Asker& asker) noexcept {
        auto* const any = asker.get();
        return any && typeid(*any) == typeid(Attempt) ? static_cast<Attempt*>(any) : nullptr;
    }

    /// A failure on this node, possibly under the shard's mutex.
    void complete(result<Answer> outcome) override {
        if (is_replaced) return;
        const auto group = owner_.lock();
        if (!group || outcome || !says_host_is_gone(outcome.error())) return finish(std::move(outcome));
        retries_.router_.node_.post([self = shared_from_this(), outcome = std::move(outcome),
                                     unless_run = detail::Completer<result<Answer>>{caller}]() mutable {
            unless_run.pending.reset();
            if (!self->is_kept(outcome, true)) self->finish(std::move(outcome));
        });
    }
    void complete_at_once(result<Answer> outcome) override {
        if (!is_kept(outcome, !outcome && is_failover_reply(outcome.error())))
            caller->complete_at_once(for_caller(std::move(outcome)));
    }
    bool is_over() const noexcept override { return is_replaced || caller->is_over(); }
    const void* context() const noexcept override { return caller->context(); }

    void finish(result<Answer> outcome) const { caller->complete(for_caller(std::move(outcome))); }
    bool is_too_late(Instant now) const noexcept { return now - first_sent_at >= replies_kept_for / 2; }

    const Asker caller;
    const Rewrite rewrite;
    const unsigned failures;
    std::atomic<bool> is_replaced{false};

    // Under the shard's mutex.
    std::optional<Place> place;
    bool is_waiting = false;
    bool may_have_run = false; ///< an earlier attempt may have committed, and no lookup has denied it
    bool is_lookup = false;
    std::optional<Waiting> message; ///< of one that may be retried, once it has been in a line
    Error failure;                  ///< of the previous attempt
    Instant first_sent_at{};
    Duration replies_kept_for = Duration::max(); ///< the least among the hosts since then

private:
    bool is_kept(const result<Answer>& outcome, bool is_failover) {
        const auto group = owner_.lock();
        return group ? retries_.keeps(*this, outcome, is_failover) : is_replaced.load();
    }
    /// An earlier attempt may have run, whatever this one's error says.
    result<Answer> for_caller(result<Answer> outcome) const {
        if (outcome || failures == 0 || outcome.error() == Errc::application) [[likely]]
            return outcome;
        return with_verdict(weaken_verdict(std::move(outcome).error()));
    }

    Retries& retries_;
    const std::weak_ptr<void> owner_; ///< of `retries_`
};

Router::Asker Router::Retries::follow(const Asker& caller, Rewrite rewrite) {
    return std::make_shared<Attempt>(*this, caller, rewrite, 0);
}

Instant Router::Retries::now() const {
    Instant time = Instant::max();
    router_.node_.with_runtime([&time](net::Runtime& runtime) { time = runtime.monotonic_now(); });
    return time;
}

// --- sending

TellResult Router::Retries::send(Path& path, const Outgoing& out) {
    Attempt* const ask = Attempt::of(out.asker);
    const bool may_wait = ask && ask->rewrite;
    if (ask && ask->failures > 0 && ask->is_too_late(out.now)) { // it was taken back
        ask->finish(ask->failure);
        return TellResult::Queued;
    }
    if ((!may_wait && !lines_.contains(out.key)) || is_of_library(out.tell) || router_.is_closed_)
        return router_.send_now(shard_, path, out);
    if (out.asker && !ask)
        return send(path, {out.key, out.tell, follow(out.asker, nullptr), out.now, out.deadline, out.margins,
                           out.is_urgent, out.wants_receipt});
    if (!send_ahead_of(path, out) && !may_wait) return TellResult::Full;

    const auto line = lines_.find(out.key);
    const bool waits =
        may_wait && line != lines_.end() && (line->second.waiting > 0 || line->second.is_looking_up);
    const TellResult told = waits ? TellResult::Queued : router_.send_now(shard_, path, out);
    if (told != TellResult::Queued) return told;
    if (ask) {
        append(*ask, out);
        router_.note_busy(shard_, *path.traffic);
        if (waits && !start_waiting(*ask))
            ask->finish(router_.error_of(shard_, Errc::limit_reached,
                                         "too many asks wait for a retry, so the ask was not sent"));
    } else if (line != lines_.end()) {
        give_up_before(line->second, line->second.asks.end());
        tidy(line);
    }
    return told;
}

void Router::Retries::append(Attempt& ask, const Outgoing& out) {
    const auto line = lines_.try_emplace(std::string{out.key}).first;
    Attempts& asks = line->second.asks;
    ask.place = {line, asks.insert(asks.end(), ask.shared_from_this())};
    if (!ask.rewrite) return;
    if (!ask.message) ask.message.emplace(Outgoing{{}, out.tell, nullptr, {}, out.deadline, out.margins});
    if (ask.failures == 0) ask.first_sent_at = out.now;
    ask.replies_kept_for = std::min(ask.replies_kept_for, router_.replies_kept_for_.load());
}

bool Router::Retries::send_ahead_of(Path& path, const Outgoing& out) {
    const auto line = lines_.find(out.key);
    if (line == lines_.end() || line->second.waiting == 0 || is_of_library(out.tell)) return true;
    const Attempt* const ask = Attempt::of(out.asker);
    return send_waiting(path, line->second, out.asker ? out.now : now(), !ask || !ask->rewrite);
}

bool Router::Retries::send_waiting(Path& path, Line& line, Instant now, bool is_followed) {
    if (line.waiting == line.asks.size() && now >= line.not_before) {
        line.is_released = true;
        line.is_looking_up = std::any_of(std::next(line.asks.begin()), line.asks.end(),
                                         [](const auto& later) { return later->may_have_run; });
    }
    if (!line.is_released && !is_followed) return true;
    for (auto next = line.asks.begin(); next != line.asks.end();) {
        const std::shared_ptr<Attempt> ask = *next++;
        if (!ask->is_waiting || expire(*ask, now)) continue;
        const bool is_due = line.is_released && (!line.is_looking_up || ask->may_have_run);
        if (!is_due && (!is_followed || ask->failures > 0)) continue;
        ask->is_lookup = is_due && line.is_looking_up;
        const TellResult told = router_.has_room(path) ? send_again(path, ask, now) : TellResult::Full;
        if (told == TellResult::Full) return false;
        stop_waiting(*ask);
        if (ask->failures > 0) router_.node_.count("sharding.asks.retried");
    }
    return true;
}

TellResult Router::Retries::send_again(Path& path, const std::shared_ptr<Attempt>& ask, Instant now) {
    const Waiting& kept = *ask->message;
    Duration timeout = kept.deadline - now;
    if (ask->failures > 0)
        timeout = std::min(timeout, ask->replies_kept_for / 2);
    else
        ask->first_sent_at = now;

    Tell tell = kept.tell.view();
    std::vector<std::byte> payload(tell.payload.begin(), tell.payload.end());
    ask->rewrite(payload, std::chrono::floor<std::chrono::milliseconds>(timeout), ask->is_lookup);
    tell.payload = payload;
    tell.payload_owner = nullptr;
    return router_.send_now(shard_, path, {ask->place->line->first, tell, ask, now, kept.deadline});
}

// --- outcomes

bool Router::Retries::keeps(Attempt& ask, const result<Answer>& outcome, bool is_failover) {
    const std::scoped_lock lock{router_.mutex_of(shard_)};
    if (!ask.place) return ask.is_replaced;
    if (is_failover && retry_later(ask, outcome.error())) return true;
    const auto [line, position] = *ask.place;
    // The entity's refusal may be due to the absence of an earlier ask, so it counts as an answer.
    if (outcome || outcome.error() == Errc::application) give_up_before(line->second, position);
    remove(ask);
    tidy(line);
    return false;
}

bool Router::Retries::retry_later(Attempt& failed, Error why) {
    const Instant time = now();
    if (!failed.rewrite || failed.is_over() || failed.is_too_late(time)) return false;
    const auto retry = std::make_shared<Attempt>(*this, failed.caller, failed.rewrite, failed.failures + 1);
    retry->place = failed.place;
    retry->message.emplace(*failed.message);
    if (!start_waiting(*retry)) return false;
    remove_interruption_mark(why);
    retry->may_have_run = !failed.is_lookup || !why.advice.starts_with(no_kept_reply);
    retry->failure = std::move(why);
    retry->first_sent_at = failed.first_sent_at;
    retry->replies_kept_for = failed.replies_kept_for;

    Line& line = retry->place->line->second;
    line.is_released = false;
    if (failed.failures > 0 && retry->may_have_run)
        line.not_before = std::max(line.not_before, time + retry_back_off.after(failed.failures - 1));
    failed.is_replaced = true;
    failed.place.reset();
    *retry->place->position = retry;
    return true;
}

bool Router::Retries::start_waiting(Attempt& ask) {
    const std::size_t bytes = ask.message->bytes();
    const std::size_t others = router_.retry_bytes_;
    if (others != 0 && others + bytes > retry_bytes_max) return false; // one ask may have any size
    ask.is_waiting = true;
    ++ask.place->line->second.waiting;
    if (router_.retry_bytes_.fetch_add(bytes) == 0) router_.wake_();
    return true;
}

void Router::Retries::stop_waiting(Attempt& ask) noexcept {
    if (!std::exchange(ask.is_waiting, false)) return;
    MUSTER_ENSURE(ask.place->line->second.waiting > 0, "each waiting ask counts in its line");
    --ask.place->line->second.waiting;
    router_.retry_bytes_ -= ask.message->bytes();
}

// --- leaving a line

bool Router::Retries::expire(Attempt& ask, Instant now) {
    if (now >= ask.message->deadline) {
        Error why = router_.error_of(shard_, Errc::timed_out,
                                     "an earlier ask waited for its retry, so the ask was not sent");
        if (ask.failures > 0)
            why.advice = "no retry succeeded before the timeout; the last attempt: " + ask.failure.advice;
        ask.finish(std::move(why));
    } else if (!ask.is_over() && (ask.failures == 0 || !ask.is_too_late(now))) {
        return false;
    }
    give_up(ask);
    return true;
}

void Router::Retries::give_up(Attempt& ask) {
    if (ask.is_waiting && ask.failures > 0)
        ask.finish(ask.failure);
    else if (ask.is_waiting)
        ask.finish(router_.error_of(shard_, Errc::reset,
                                    "the retry of an earlier ask was given up, so the ask was not sent"));
    remove(ask);
}

void Router::Retries::give_up_before(Line& line, Attempts::iterator end) {
    while (line.asks.begin() != end) give_up(*std::shared_ptr{line.asks.front()});
}

void Router::Retries::remove(Attempt& ask) {
    stop_waiting(ask);
    const Attempt::Place place = *std::exchange(ask.place, std::nullopt);
    place.line->second.asks.erase(place.position);
}

Router::Retries::Lines::iterator Router::Retries::tidy(Lines::iterator line) {
    Attempts& asks = line->second.asks;
    while (!asks.empty() && !asks.front()->rewrite) remove(*std::shared_ptr{asks.front()});
    return asks.empty() ? lines_.erase(line) : std::next(line);
}

void Router::Retries::tend(Path& path, Instant now) {
    const bool is_routed = path.owner && !path.owner->is_held && !path.owner->is_congested;
    for (auto at = lines_.begin(); at != lines_.end(); at = tidy(at)) {
        Line& line = at->second;
        for (auto next = line.asks.begin(); next != line.asks.end();) {
            const std::shared_ptr<Attempt> ask = *next++;
            if (ask->is_waiting)
                expire(*ask, now);
            else if (ask->is_over())
                remove(*ask);
        }
        if (is_routed && line.waiting > 0) send_waiting(path, line, now, false);
    }
}

/// Nobody knows whether `out` is older than the asks that wait for its key, so they fail.
void Router::Retries::on_taken_back(const Outgoing& out) {
    const auto line = lines_.find(out.key);
    if (line == lines_.end() || is_of_library(out.tell)) return;
    if (Attempt* const ask = Attempt::of(out.asker); ask && ask->place) {
        // A lookup keeps its place in the line. The buffer skips the attempt that was replaced.
        if (ask->is_lookup && retry_later(*ask, ask->failure)) return;
        remove(*ask);
    }
    if (line->second.waiting > 0 && !(out.asker && out.asker->is_over()))
        for (const auto& ask : Attempts{line->second.asks})
            if (ask->is_waiting) give_up(*ask);
    tidy(line);
}

/// An ask that has moved with its entity is lost with the shard, although the node that it was sent to lives.
void Router::Retries::on_route(const Redirection& to) {
    const Error why = router_.error_of(shard_, Errc::reset,
                                       "the key's host has stopped or was removed; the ask may have run");
    for (auto at = lines_.begin(); at != lines_.end(); at = tidy(at)) {
        for (const auto& ask : to.is_recreated ? at->second.asks : Attempts{}) {
            if (ask->is_waiting || retry_later(*ask, why)) continue;
            ask->finish(why);
            remove(*ask);
        }
        at->second.not_before = {};
    }
}

void Router::Retries::limit_to(Duration replies_kept_for) {
    for (const auto& [key, line] : lines_)
        for (const auto& ask : line.asks)
            ask->replies_kept_for = std::min(ask->replies_kept_for, replies_kept_for);
}

void Router::Retries::close(const Error& why) {
    for (auto at = lines_.begin(); at != lines_.end(); at = tidy(at))
        for (const auto& ask : Attempts{at->second.asks}) {
            if (ask->is_waiting) ask->finish(why);
            remove(*ask);
        }
}

// --- the Router's part

Router::Asker Router::with_retries(std::size_t shard, const Asker& caller, Rewrite rewrite) {
    if (!validate(shard, {})) return caller;
    const std::scoped_lock lock{mutex_of(shard)};
    std::shared_ptr<Retries>& retries = used_path(static_cast<Shard>(shard)).traffic->retries;
    if (!retries) retries = std::make_shared<Retries>(*this, static_cast<Shard>(shard));
    return retries->follow(caller, rewrite);
}

void Router::set_replies_kept_for(Duration time) {
    if (replies_kept_for_.exchange(time) <= time) return;
    for (Shard shard = 0; shard < paths_.size(); ++shard) {
        const std::scoped_lock lock{mutex_of(shard)};
        if (const auto& traffic = paths_[shard].traffic; traffic && traffic->retries)
            traffic->retries->limit_to(time);
    }
}

/// Each scan is also preceded by a poll, which forgets the asks that were cancelled or have timed out.
Instant Router::tend_retries(Instant now) {
    if (now >= scan_at_ || (retry_bytes_ != 0 && now >= retry_not_before_)) {
        for (const Shard shard : busy_shards()) {
            const Sending sending{*this, shard};
            if (Path& path = paths_[shard]; path.traffic->retries) path.traffic->retries->tend(path, now);
        }
        retry_not_before_ = now + retry_poll_interval;
    }
    return retry_bytes_ != 0 ? retry_not_before_ : Instant::max();
}

void Router::close_retries() {
    for (const Shard shard : busy_shards()) {
        const std::scoped_lock lock{mutex_of(shard)};
        if (const auto& retries = paths_[shard].traffic->retries)
            retries->close(refusal_of(shard, TellResult::NoRoute));
    }
}

} // namespace muster::sharding
