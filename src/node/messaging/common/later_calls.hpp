// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What ClusterDaemonHandle::call_after() has put off.
#include "base/sweep_threshold.hpp"
#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <muster/node/dispatcher.hpp>
#include <muster/sync_function.hpp>
#include <muster/time.hpp>
#include <optional>
#include <utility>

namespace muster {

struct LaterCall final : Registration::Entry {
    explicit LaterCall(SyncFunction<void()> c) : callback(std::move(c)) {}
    void end() noexcept override { is_over = true; }
    const SyncFunction<void()> callback;
    std::atomic<bool> is_over{false};
};

/// A value; time is passed in.
class LaterCalls {
public:
    void add(Instant when, std::shared_ptr<LaterCall> call) {
        // Ended calls would otherwise stay until they are due.
        sweep_.sweep_if_reached(calls_, [](const auto& one) { return one.second->is_over.load(); });
        calls_.emplace(when, std::move(call));
    }
    /// In the order of their times, and those of one time as they were added. Null if none is due.
    std::shared_ptr<LaterCall> take_due(Instant now) {
        if (calls_.empty() || calls_.begin()->first > now) return nullptr;
        return std::move(calls_.extract(calls_.begin()).mapped());
    }
    std::optional<Instant> next() const {
        return calls_.empty() ? std::nullopt : std::optional{calls_.begin()->first};
    }
    void clear() { calls_.clear(); }

private:
    std::multimap<Instant, std::shared_ptr<LaterCall>> calls_;
    SweepThreshold sweep_;
};

} // namespace muster
