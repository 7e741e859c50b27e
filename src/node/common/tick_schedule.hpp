// SPDX-License-Identifier: Apache-2.0
#pragma once
/// When a node's periodic tasks run. They share one timer, because a wake-up costs more than an idle task.
#include "base/ensure.hpp"
#include <algorithm>
#include <functional>
#include <muster/time.hpp>
#include <muster/unique_function.hpp>
#include <utility>
#include <vector>

namespace muster {

/// A tick runs with a fixed delay, so after a pause of the process it runs once. A tick that has the interval
/// of others runs early once, and from then on with them.
class TickSchedule {
public:
    /// Does a tick's work, and returns the interval until the next one.
    using Tick = UniqueFunction<Duration()>;

    /// A tick waits this long for others that are due after it.
    static constexpr Duration wait_max = std::chrono::milliseconds{2};

    /// `on_close` may be empty. It is called by close(), or here if that has been called.
    void add(Instant first, Tick tick, UniqueFunction<void()> on_close = {}) {
        entries_.push_back({.due = first, .tick = std::move(tick), .on_close = std::move(on_close)});
        if (is_closed_) close();
    }

    /// Removes all ticks. Not inside run_due().
    void close() {
        is_closed_ = true;
        for (Entry& entry : std::exchange(entries_, {}))
            if (entry.on_close) entry.on_close();
    }

    /// The time for the next call of run_due().
    Instant next() const {
        MUSTER_ENSURE(!entries_.empty(), "a schedule has a tick");
        const Instant first = std::ranges::min_element(entries_, {}, &Entry::due)->due;
        Instant last = first;
        for (const Entry& entry : entries_)
            if (entry.due - first <= wait_max) last = std::max(last, entry.due);
        return last;
    }

    /// Runs the ticks that are due at `now`, in the order of add(). `before` is called ahead of each, since
    /// the process may have stalled in the one before. The delays count from what `clock` returns afterwards.
    void run_due(Instant now, const std::function<void()>& before, const std::function<Instant()>& clock) {
        for (Entry& entry : entries_) {
            if (entry.due > now) continue;
            before();
            entry.interval = entry.tick();
        }
        const Instant end = std::max(now, clock());
        for (Entry& entry : entries_) {
            if (entry.due > now) continue;
            entry.due = end + entry.interval;
            for (const Entry& other : entries_)
                if (other.interval == entry.interval && other.due > end)
                    entry.due = std::min(entry.due, other.due);
        }
    }

private:
    struct Entry {
        Instant due;
        Duration interval{}; ///< zero until it has run
        Tick tick;
        UniqueFunction<void()> on_close;
    };

    std::vector<Entry> entries_;
    bool is_closed_ = false;
};

} // namespace muster
