// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The rule that decides which asks cannot be answered in time, for handlers, sinks and entities
/// (internals/actors.md, Expiring asks).
///
/// A queue that refused only those asks would stay full, start every turn at the last moment, and end many
/// too late. So such an ask makes the queue *catch up* for a period of just under one timeout, in which it
/// halves the wait. It does that on arrival if it has counted the turns of the previous period, else at its
/// front.
///
/// Invariant: a refusal for catching up never prolongs it. Callers that ask again when refused look like an
/// overload, and only a queue that may fill again can tell the two apart. A count is used for one period
/// only, so a disturbance is forgotten within two timeouts.
#include <muster/time.hpp>
#include <muster/wire/tell.hpp>

namespace muster::detail::mail {

/// What is known of one queue of asks.
class QueuePace {
public:
    /// A message leaves the queue to be handled, and `waiting` remain. Only for a queue that calls admits().
    void note_turn(Instant now, std::size_t waiting) noexcept;
    /// For an ask that arrives behind `waiting` messages. They and the ask take at least `work`.
    bool admits(const AskTime& ask, Instant now, std::size_t waiting, Duration work) noexcept;
    /// For an ask at the front, which takes at least `work`.
    bool runs(const AskTime& ask, Instant now, Duration work) noexcept;

private:
    /// An impatient asker proves nothing for a patient one.
    bool applies_to(const AskTime& ask) const noexcept { return ask.timeout < 2 * timeout_; }
    bool is_impatient(const AskTime& ask) const noexcept { return 2 * ask.timeout <= timeout_; }
    void advance_period(Instant now) noexcept;
    void note_miss(const AskTime& ask, Instant now) noexcept;

    Duration timeout_{}; ///< of the ask that had no time left at the front; zero: there are no periods
    Instant period_end_{};
    std::size_t turns_ = 0;       ///< in this period
    std::size_t capacity_ = 0;    ///< the turns of the previous period; zero: unknown
    bool is_catching_up_ = false; ///< until period_end_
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
