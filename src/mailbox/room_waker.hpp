// SPDX-License-Identifier: Apache-2.0
#pragma once
/// RoomWaker: wakes a worker whose tells wait for the mailboxes of its own node (flow-control.md, Tells from
/// a worker to its own node).
///
/// The worker arms it before it looks for room, and others call wake() after they have made room. Both take
/// one lock, so either the worker sees that room, or it is woken.
#include <cstddef>
#include <muster/unique_function.hpp>
#include <mutex>
#include <utility>

namespace muster::detail::mail {

/// Thread-safe.
class RoomWaker {
public:
    explicit RoomWaker(std::size_t loop) noexcept : loop_(loop) {}

    /// The next wake() calls `action`, perhaps under the lock of a mailbox. So it may only post a task.
    void arm(UniqueFunction<void()> action) noexcept { exchange(std::move(action)); }
    void disarm() noexcept { exchange({}); }
    void wake() noexcept {
        if (UniqueFunction<void()> action = exchange({})) action();
    }
    /// The index of the worker's loop in its node.
    std::size_t loop() const noexcept { return loop_; }

private:
    UniqueFunction<void()> exchange(UniqueFunction<void()> action) noexcept {
        const std::scoped_lock lock{mutex_};
        return std::exchange(action_, std::move(action));
    }

    const std::size_t loop_;
    std::mutex mutex_;
    UniqueFunction<void()> action_;
};

} // namespace muster::detail::mail
