// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ReaderPace estimates whether the reader of a subscription will read again. No I/O and no clock.
///
/// A reader is *away* from the end of one read to the start of the next. Nothing shows whether it works
/// meanwhile or has ended, so a leave gives it a fixed time, and twice as long as it has recently been away.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <muster/time.hpp>

namespace muster::topics {

class ReaderPace {
public:
    /// For a reader that has got a message, and has more to read.
    static constexpr std::chrono::seconds backlog_patience{5};
    /// For one that may well have ended: it has read everything, or has given up its last read.
    static constexpr std::chrono::milliseconds brief_patience{500};
    static constexpr std::chrono::seconds counted_absence_max{10};

    void on_read(Instant now) noexcept {
        if (is_away()) {
            const Duration last = std::min<Duration>(now - away_since_, counted_absence_max);
            absence_ = std::max(last, absence_ - absence_ / 8);
        }
        state_ = State::Waiting;
    }
    /// A message has arrived for the last read. That may have timed out or been cancelled before.
    void on_message(Instant now, bool is_read_over) noexcept {
        state_ = is_read_over ? State::GaveUp : State::Working;
        away_since_ = now;
    }
    /// The reader takes a message, and `has_more` others wait behind it.
    void on_take(bool has_more) noexcept { has_backlog_ = has_more; }

    bool has_read() const noexcept { return state_ != State::Unread; }
    /// Whether it was working off a backlog at `since` or later. A reader that had read everything may
    /// simply have ended.
    bool has_left_backlog(Instant since) const noexcept {
        return is_working() && has_backlog_ && expected_until(true) > since;
    }
    /// Instant::min() unless the reader is away.
    Instant expected_until(bool has_unread) const noexcept {
        if (!is_away()) return Instant::min();
        const Duration patience = has_unread && is_working() ? Duration{backlog_patience} : brief_patience;
        return away_since_ + patience + 2 * absence_;
    }

private:
    enum class State : std::uint8_t { Unread, Waiting, Working, GaveUp };

    bool is_working() const noexcept { return state_ == State::Working; }
    bool is_away() const noexcept { return state_ == State::Working || state_ == State::GaveUp; }

    State state_ = State::Unread;
    Instant away_since_{};
    bool has_backlog_ = false;
    Duration absence_{}; ///< the longest recent one
};

} // namespace muster::topics
