// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The process that may run a loop. base/fork.hpp defines the terms.
///
/// A forked child *takes over* a Runtime, as after daemon(), if the fork was not busy, the parent has ended,
/// and no process has used the Runtime since the fork. At most one process owns a Runtime at any time: it
/// holds a POSIX record lock, which a child does not inherit and which ends with its holder.
#include "base/fork.hpp"
#include <atomic>
#include <chrono>
#include <cstdint>
#include <muster/error.hpp>
#include <mutex>
#include <new>
#include <optional>

namespace muster::net {

class RuntimeOwner {
public:
    /// How long a child waits for the end of its parent, which daemon() brings about right after the fork.
    static constexpr std::chrono::milliseconds parent_patience{1000};

    RuntimeOwner() = default;
    ~RuntimeOwner();
    RuntimeOwner(const RuntimeOwner&) = delete;
    RuntimeOwner& operator=(const RuntimeOwner&) = delete;

    /// Costs one descriptor. Without this call, or if the system refuses, every child is refused.
    void allow_takeover() noexcept;

    bool is_this_process() const noexcept { return !since_.load(std::memory_order_relaxed).is_inherited(); }
    /// Precedes each use that changes what the kernel holds for the loop. A child takes over if it may.
    /// Errors: not_supported, with the cause and the remedy. Any thread.
    result<void> claim();
    /// The same for a function that cannot return an error.
    void claim_or_abort();
    /// For work that is handed to the loop: says so on stderr if it can never run. Any thread.
    void report_if_orphaned() const noexcept {
        static_cast<void>(since_.load(std::memory_order_relaxed).refuses_use());
    }

    /// Bracket a run of the loop. begin_run() aborts as claim_or_abort() does.
    void begin_run();
    void end_run() noexcept { running_.reset(); }
    /// Aborts in a child that has returned to the loop from the handler that forked it.
    void check_run() {
        if (!is_this_process()) [[unlikely]]
            claim_or_abort();
    }

private:
    result<void> take_over();
    bool try_lock() const noexcept;
    void count_use() noexcept;

    std::atomic<ForkStamp> since_{ForkStamp{}};
    int lock_file_ = -1;
    std::uint32_t lock_file_identity_ = 0;
    /// Uses by all processes, in memory that they share, and those that this process knows of.
    std::atomic<std::uint64_t>* all_uses_ = nullptr;
    std::atomic<std::uint64_t> known_uses_{0};
    std::mutex takeover_mutex_;
    std::optional<ForkHazard> running_;
};

/// The body of a Runtime's destroying operator delete. A child leaves its copy whole, since the destructors
/// would join threads that it does not have, and close connections that are its parent's.
template <class Implementation>
void destroy_if_owned(Implementation* runtime, bool is_owned) noexcept {
    if (!is_owned) return keep_reachable(runtime);
    runtime->~Implementation();
    if constexpr (alignof(Implementation) > __STDCPP_DEFAULT_NEW_ALIGNMENT__)
        ::operator delete(runtime, std::align_val_t{alignof(Implementation)});
    else
        ::operator delete(runtime);
}

} // namespace muster::net
