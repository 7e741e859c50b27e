// SPDX-License-Identifier: Apache-2.0
#pragma once
/// AskExpiry: decides which asks cannot be answered in time (internals/actors.md, Expiring asks).
#include "sharding/actors/common/records.hpp"
#include <span>

namespace muster::sharding {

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

/// One per loop and type.
class AskExpiry {
public:
    explicit AskExpiry(std::size_t handlers) : shortest_(handlers) {}

    void note_turn(std::size_t handler, Duration took) noexcept;
    /// The shortest recent turn. A mean would refuse asks that have time, when turns are uneven.
    Duration work_of(std::size_t handler) const noexcept;
    /// `counts` has the number of messages of each handler.
    Duration work_of(std::span<const std::uint32_t> counts) const noexcept;

    QueuePace loop; ///< of the asks that wait for the loop itself, or for a start

private:
    struct Shortest {
        Duration current = Duration::max();
        Duration previous = Duration::max();
        std::uint64_t turns = 0;
    };
    std::vector<Shortest> shortest_;
};

} // namespace muster::sharding
