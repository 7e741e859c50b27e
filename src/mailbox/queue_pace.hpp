// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The rule that decides which asks cannot be answered in time, for handlers, sinks and entities
/// (internals/actors.md, Expiring asks).
#include <muster/time.hpp>
#include <muster/wire/tell.hpp>

namespace muster::detail::mail {

/// What is known of one queue of asks.
class QueuePace {
public:
    /// A message leaves the queue to be handled.
    void note_turn(Instant now) noexcept;
    /// For an ask that arrives behind `waiting` messages. They and the ask take at least `work`.
    bool admits(const AskTime& ask, Instant now, std::size_t waiting, Duration work) noexcept;
    /// For an ask at the front, which takes at least `work`.
    bool runs(const AskTime& ask, Instant now, Duration work) noexcept;

private:
    /// An impatient asker proves nothing for a patient one.
    bool is_overloaded_for(const AskTime& ask, Instant now) const noexcept;

    Instant last_turn_at_{};
    Duration interval_{}; ///< between turns, as a moving average
    Instant admitted_at_{};
    Instant refused_at_{};
    Duration missed_timeout_{};
};

/// The shortest recent turn of a handler. A mean would refuse asks that have time, when turns are uneven.
class ShortestTurn {
public:
    void note(Duration took) noexcept;
    /// Zero until enough turns are known.
    Duration get() const noexcept;

private:
    Duration current_ = Duration::max();
    Duration previous_ = Duration::max();
    std::uint64_t turns_ = 0;
};

} // namespace muster::detail::mail
