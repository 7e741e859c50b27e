// SPDX-License-Identifier: Apache-2.0
#include "queue_pace.hpp"

#include <algorithm>
#include <utility>

namespace muster::detail::mail {
namespace {

constexpr std::uint64_t known_from_turns = 16;
constexpr std::uint64_t turns_per_period = 256;

/// A twentieth of the timeout is for the way there and back.
Duration usable_time(const AskTime& ask, Instant now) noexcept {
    return ask.deadline - now - ask.timeout / 20;
}

} // namespace

void QueuePace::note_turn(Instant now) noexcept {
    const Instant before = std::exchange(last_turn_at_, now);
    if (before != Instant{}) interval_ += (now - before - interval_) / 16;
}

bool QueuePace::is_overloaded_for(const AskTime& ask, Instant now) const noexcept {
    return now < refused_at_ + missed_timeout_ && ask.timeout < 2 * missed_timeout_;
}

bool QueuePace::admits(const AskTime& ask, Instant now, std::size_t waiting, Duration work) noexcept {
    if (waiting == 0) return true;
    // Those that wait may all expire, so some are admitted however long the queue is.
    if (is_overloaded_for(ask, now) && now - admitted_at_ < 2 * interval_ &&
        interval_ * static_cast<std::int64_t>(waiting) > ask.timeout / 4) {
        refused_at_ = now;
        return false;
    }
    admitted_at_ = now;
    return work <= usable_time(ask, now);
}

/// A queue that dropped only expired asks would start every turn at the last moment, and end many too late.
bool QueuePace::runs(const AskTime& ask, Instant now, Duration work) noexcept {
    const Duration waited = ask.timeout - (ask.deadline - now);
    if (waited < ask.timeout / 20) [[likely]]
        return true;
    const bool is_overloaded = is_overloaded_for(ask, now);
    if (work < usable_time(ask, now) && !(is_overloaded && waited > ask.timeout / 2)) return true;
    if (!is_overloaded) missed_timeout_ = ask.timeout;
    if (2 * ask.timeout > missed_timeout_) refused_at_ = now;
    return false;
}

void ShortestTurn::note(Duration took) noexcept {
    current_ = std::min(current_, took);
    if (++turns_ % turns_per_period == 0) previous_ = std::exchange(current_, Duration::max());
}

Duration ShortestTurn::get() const noexcept {
    return turns_ < known_from_turns ? Duration{} : std::min(current_, previous_);
}

} // namespace muster::detail::mail
