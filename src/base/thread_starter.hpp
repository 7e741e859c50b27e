// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Keeps muster's threads from inheriting the CPUs, policy and priority that an application has chosen for
/// its own thread.
///
/// An unprivileged thread cannot undo a higher nice value or SCHED_IDLE, neither for a moment nor in a thread
/// that it starts. So a spare thread, which is older than the change, starts the new threads.
#include "fork.hpp"
#include <array>
#include <condition_variable>
#include <future>
#include <muster/unique_function.hpp>
#include <mutex>
#include <optional>
#include <sched.h>
#include <thread>

namespace muster {

/// Serves the thread that creates it, which also destroys it.
class ThreadStarter {
public:
    /// Errors: a lack of threads.
    static result<std::unique_ptr<ThreadStarter>> create();
    ~ThreadStarter();
    ThreadStarter(const ThreadStarter&) = delete;
    ThreadStarter& operator=(const ThreadStarter&) = delete;

    /// New threads do not inherit the caller's present scheduling. They do inherit a later change, which the
    /// application may have made for them. On any other thread than the served one it does nothing.
    void withhold_current_scheduling() noexcept;

    /// As the constructor of std::thread, but through the caller's ThreadStarter if that applies. The caller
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
    std::optional<Scheduling> withheld_; ///< never equal to original_

    std::mutex mutex_;
    std::condition_variable changed_;
    std::packaged_task<std::thread()> request_; ///< at most one, because the caller waits for it
    bool is_stopped_ = false;
    std::thread spare_;
};

} // namespace muster
