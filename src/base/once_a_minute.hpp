// SPDX-License-Identifier: Apache-2.0
#pragma once
/// OnceAMinute: limits a warning whose cause can recur with every message.
#include <atomic>
#include <chrono>
#include <muster/time.hpp>

namespace muster {

/// Thread-safe; time is passed in.
class OnceAMinute {
public:
    /// True at the first call, and then once a minute has passed since the last true.
    bool is_due(Instant now) noexcept {
        Instant due = next_.load(std::memory_order_relaxed);
        return now >= due && next_.compare_exchange_strong(due, now + std::chrono::minutes{1});
    }

private:
    std::atomic<Instant> next_{Instant::min()};
};

} // namespace muster
