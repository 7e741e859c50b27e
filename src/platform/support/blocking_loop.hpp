// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Runs coroutines for a caller that may block: the command line, or the thread of a lease.
#include <memory>
#include <muster/net/runtime.hpp>
#include <muster/net/task_group.hpp>
#include <optional>
#include <utility>

namespace muster::platform {

/// A private epoll Runtime that runs only inside run(), on the calling thread. One run() at a time.
class BlockingLoop {
public:
    /// Errors: no_descriptors, no_memory.
    static result<std::unique_ptr<BlockingLoop>> create();
    explicit BlockingLoop(std::unique_ptr<net::Runtime> runtime);

    net::Runtime& runtime() noexcept { return *runtime_; }

    template <class T>
    result<T> run(net::Task<result<T>> task) {
        std::optional<result<T>> outcome;
        run_to_end(keep(std::move(task), outcome));
        if (!outcome) return Error{Errc::cancelled, "the request", {}, {}};
        return *std::move(outcome);
    }

    /// Blocks. False: cancelled.
    bool sleep_until(Instant when) { return run(runtime_->sleep_until(when)).has_value(); }

    /// Cancels the running task and all later ones. Any thread.
    void cancel();

private:
    template <class T>
    static net::Task<void> keep(net::Task<T> task, std::optional<T>& outcome) {
        T value = co_await std::move(task);
        outcome.emplace(std::move(value));
    }
    void run_to_end(net::Task<void> task);
    net::Task<void> stop_after(net::Task<void> task);

    std::unique_ptr<net::Runtime> runtime_;
    net::TaskGroup tasks_;
};

} // namespace muster::platform
