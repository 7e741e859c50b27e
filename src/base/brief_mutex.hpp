// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A mutex for sections of some nanoseconds.
#include <atomic>
#include <cstdint>
#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

namespace muster {

/// Without contention, lock() and unlock() are one inlined instruction each. With it, lock() spins briefly
/// before it sleeps, because the holder is usually about to leave. Not fair, not recursive.
class BriefMutex {
public:
    void lock() noexcept {
        if (!try_lock()) [[unlikely]]
            wait();
    }
    bool try_lock() noexcept {
        std::uint32_t expected = unlocked;
        return state_.compare_exchange_strong(expected, locked, std::memory_order_acquire,
                                              std::memory_order_relaxed);
    }
    void unlock() noexcept {
        if (state_.exchange(unlocked, std::memory_order_release) == awaited) [[unlikely]]
            futex(FUTEX_WAKE_PRIVATE, 1);
    }

private:
    static constexpr std::uint32_t unlocked = 0;
    static constexpr std::uint32_t locked = 1;
    static constexpr std::uint32_t awaited = 2; ///< locked, and a thread may sleep
    static constexpr unsigned pauses_max = 64;

    static void pause() noexcept {
#if defined(__x86_64__) || defined(__i386__)
        __builtin_ia32_pause();
#elif defined(__aarch64__)
        asm volatile("yield");
#endif
    }
    /// The pauses double, so that a busy holder keeps its cache lines for several sections.
    [[gnu::noinline]] void wait() noexcept {
        for (unsigned pauses = 1; pauses <= pauses_max; pauses *= 2) {
            for (unsigned i = 0; i < pauses; ++i) pause();
            if (state_.load(std::memory_order_relaxed) == unlocked && try_lock()) return;
        }
        while (state_.exchange(awaited, std::memory_order_acquire) != unlocked)
            futex(FUTEX_WAIT_PRIVATE, awaited);
    }
    [[gnu::noinline]] void futex(int operation, std::uint32_t value) noexcept {
        ::syscall(SYS_futex, &state_, operation, value, nullptr, nullptr, 0);
    }

    std::atomic<std::uint32_t> state_{unlocked};
};

} // namespace muster
