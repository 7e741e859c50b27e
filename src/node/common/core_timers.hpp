// SPDX-License-Identifier: Apache-2.0
#pragma once
/// CoreTimers: the timers that the core and the resolver have set.
///
/// A timer that has fired is *due* until the node takes it, which it does not while an I/O loop is stalled. A
/// due timer can still be moved or cancelled, so the core never gets a timer that it has replaced.
#include <algorithm>
#include <map>
#include <muster/cluster/protocol/effects.hpp>
#include <muster/net/runtime.hpp>
#include <optional>
#include <utility>
#include <vector>

namespace muster {

/// For the Runtime's thread. As with a TimerSlot, the destructor cancels nothing.
class CoreTimers {
public:
    explicit CoreTimers(net::Runtime& runtime) noexcept : runtime_(runtime) {}

    /// Replaces the timer of `key`. After `delay`, `fired` runs, and has to call mark_due() if this object
    /// lives.
    void set(TimerKey key, Duration delay, UniqueFunction<void()> fired) {
        cancel(key);
        running_[key] = runtime_.schedule(runtime_.monotonic_now() + delay, std::move(fired));
    }
    void cancel(TimerKey key) {
        std::erase(due_, key);
        if (const auto timer = running_.extract(key)) runtime_.cancel(timer.mapped());
    }
    void cancel_all() {
        due_.clear();
        for (const auto& [key, timer] : std::exchange(running_, {})) runtime_.cancel(timer);
    }

    void mark_due(TimerKey key) {
        running_.erase(key);
        due_.push_back(key);
    }
    /// The first due timer of that kind, if any.
    std::optional<TimerKey> take_due(CoreTimer kind) {
        const auto found = std::ranges::find(due_, kind, &TimerKey::timer);
        if (found == due_.end()) return std::nullopt;
        const TimerKey key = *found;
        due_.erase(found);
        return key;
    }
    std::vector<TimerKey> take_all_due() noexcept { return std::exchange(due_, {}); }

private:
    net::Runtime& runtime_;
    // A key is in at most one of these.
    std::map<TimerKey, net::TimerId> running_;
    std::vector<TimerKey> due_; ///< in the order in which they fired
};

} // namespace muster
