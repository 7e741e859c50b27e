// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The last published membership state, for the threads that send and handle tells.
#include <atomic>
#include <cstdint>
#include <memory>
#include <muster/cluster/state/membership.hpp>
#include <mutex>

namespace muster {

/// Thread-safe.
class PublishedState {
public:
    void set(std::shared_ptr<const MembershipState> state) {
        const std::scoped_lock lock{mutex_};
        state_.swap(state);
        ++version_;
    }
    std::shared_ptr<const MembershipState> state() const {
        const std::scoped_lock lock{mutex_};
        return state_;
    }
    /// Rises with each set(), from 1. A reader that keeps a state checks it without a lock.
    std::uint64_t version() const noexcept { return version_.load(std::memory_order_acquire); }

private:
    std::atomic<std::uint64_t> version_{0};
    alignas(64) mutable std::mutex mutex_;
    std::shared_ptr<const MembershipState> state_;
};

} // namespace muster
