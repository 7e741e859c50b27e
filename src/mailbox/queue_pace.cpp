// SPDX-License-Identifier: Apache-2.0
#include "queue_pace.hpp"

#include <algorithm>
#include <utility>

namespace muster::detail::mail {
namespace {

constexpr std::uint64_t known_from_turns = 16;
constexpr std::uint64_t turns_per_period = 256;

/// A twentieth of the timeout is for the way there and back.
Duration usable_part(Duration timeout) noexcept { return timeout - timeout / 20; }

Duration time_waited(const AskTime& ask, Instant now) noexcept { return ask.timeout - (ask.deadline - now); }

} // namespace

void QueuePace::note_turn(Instant now, std::size_t waiting) noexcept {
    advance_period(now);
    ++turns_;
    // The turns of a queue that runs empty show its load, not its capacity.
    if (waiting == 0) *this = {};
}

bool QueuePace::admits(const AskTime& ask, Instant now, std::size_t waiting, Duration work) noexcept {
    if (waiting == 0) return true;
    advance_period(now);
    const bool has_time = time_waited(ask, now) + work <= usable_part(ask.timeout);
    if (capacity_ == 0 || !applies_to(ask)) return has_time;

    // The count says too little about a shorter time, in which uneven turns do not average out.
    const double periods = std::max(1.0, std::chrono::duration<double>{ask.timeout} / timeout_);
    const double fill = static_cast<double>(waiting) / (periods * static_cast<double>(capacity_));
    if (fill >= 1 || (!has_time && !is_impatient(ask))) is_catching_up_ = true;
    return has_time && (!is_catching_up_ || fill <= 0.5);
}

bool QueuePace::runs(const AskTime& ask, Instant now, Duration work) noexcept {
    const Duration waited = time_waited(ask, now);
    if (waited < ask.timeout / 20) [[likely]]
        return true;
    advance_period(now);
    if (waited + work >= usable_part(ask.timeout)) {
        note_miss(ask, now);
        return false;
    }
    const bool catches_up_here = is_catching_up_ && capacity_ == 0 && applies_to(ask);
    return !catches_up_here || waited <= ask.timeout / 2;
}

void QueuePace::advance_period(Instant now) noexcept {
    if (timeout_ == Duration{} || now < period_end_) return;
    is_catching_up_ = false;
    capacity_ = std::exchange(turns_, 0);
    period_end_ += usable_part(timeout_);
    if (now >= period_end_) *this = {};
}

void QueuePace::note_miss(const AskTime& ask, Instant now) noexcept {
    if (is_catching_up_ && applies_to(ask)) return;
    if (!applies_to(ask) || is_impatient(ask)) capacity_ = 0;
    timeout_ = ask.timeout;
    period_end_ = now + usable_part(timeout_);
    turns_ = 0;
    is_catching_up_ = true;
}

void ShortestTurn::note(Duration took) noexcept {
    current_ = std::min(current_, took);
    if (++turns_ % turns_per_period == 0) previous_ = std::exchange(current_, Duration::max());
}

Duration ShortestTurn::get() const noexcept {
    return turns_ < known_from_turns ? Duration{} : std::min(current_, previous_);
}

} // namespace muster::detail::mail
