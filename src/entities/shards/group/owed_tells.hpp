// SPDX-License-Identifier: Apache-2.0
#pragma once
/// OwedTells counts the tells that durable turns have been told are accepted, until the Router has them. Such
/// a tell waits for its commit, and then for room. Nobody can repeat it, so a leave waits for it.
#include <atomic>
#include <cstdint>

namespace muster::sharding {

/// Thread-safe. Once close() has returned, count() includes every tell for which add() answers true.
class OwedTells {
public:
    /// False after close(). Otherwise call remove() later.
    bool add() noexcept {
        ++count_;
        if (!is_closed_) return true;
        --count_;
        return false;
    }
    void remove() noexcept { --count_; }
    void close() noexcept { is_closed_ = true; }
    std::uint64_t count() const noexcept { return count_; }

private:
    std::atomic<std::uint64_t> count_{0};
    std::atomic<bool> is_closed_{false};
};

} // namespace muster::sharding
