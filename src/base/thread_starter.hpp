// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Keeps the threads of a rejoin from inheriting the CPUs, policy and priority that an application has chosen
/// for its own thread.
///
/// An unprivileged thread cannot undo a higher nice value or SCHED_IDLE, neither for a moment nor in a thread
/// that it starts. So a spare thread, which is older than the change, starts the new threads.
#include "fork.hpp"
#include <array>
#include <condition_variable>
#include <future>
#include <muster/unique_function.hpp>
#include <mutex>
#include <sched.h>
#include <thread>

namespace muster {

/// Serves one thread at a time.
class ThreadStarter {
public:
    /// Errors: a lack of threads.
    static result<std::unique_ptr<ThreadStarter>> create();
    ~ThreadStarter();
    ThreadStarter(const ThreadStarter&) = delete;
    ThreadStarter& operator=(const ThreadStarter&) = delete;

    /// While it lives, the threads that muster starts from this thread get the scheduling that the creator of
    /// `starter` had at that time.
    class Scope {
    public:
        explicit Scope(ThreadStarter& starter) noexcept;
        ~Scope();
        Scope(const Scope&) = delete;
        Scope& operator=(const Scope&) = delete;

    private:
        ThreadStarter* const outer_;
    };

    /// As the constructor of std::thread, but through the ThreadStarter of the caller's Scope. The caller
    /// has blocked all signals. Any thread.
    static std::thread launch(UniqueFunction<void()> body);

private:
    struct Scheduling {
        static Scheduling current() noexcept;
        bool operator==(const Scheduling& other) const noexcept;

        std::array<cpu_set_t, 8> cpus{}; ///< Linux has at most 8192
        int policy = 0;
        sched_param parameters{};
        int nice = 0;
    };

    ThreadStarter() = default;
    void serve();

    const ForkStamp made_{};
    const Scheduling original_ = Scheduling::current();

    std::mutex mutex_;
    std::condition_variable changed_;
    std::packaged_task<std::thread()> request_; ///< at most one, because the caller waits for it
    bool is_stopped_ = false;
    std::thread spare_;
};

} // namespace muster
