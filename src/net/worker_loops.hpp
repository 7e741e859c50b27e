// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The workers of a Runtime (Runtime::worker), and which of them the calling thread runs.
#include <cstddef>
#include <cstdint>
#include <memory>
#include <muster/net/runtime.hpp>
#include <mutex>
#include <vector>

namespace muster::net {

struct CurrentWorker {
    std::size_t index = SIZE_MAX;
    const Runtime* runtime = nullptr;
};

/// The worker that runs on this thread, of whichever Runtime; else the default value.
CurrentWorker current_worker() noexcept;

/// Sets current_worker() for its lifetime.
class OnWorker {
public:
    explicit OnWorker(CurrentWorker worker) noexcept;
    ~OnWorker();
    OnWorker(const OnWorker&) = delete;
    OnWorker& operator=(const OnWorker&) = delete;

private:
    CurrentWorker before_;
};

/// The errors of Runtime::worker that do not depend on the back end.
result<void> check_worker(std::size_t index, bool is_ending);

/// Workers use epoll with either back end, since the node's sockets stay on its own loop. The owner calls
/// stop() before it closes its loop, and terminate() afterwards.
class WorkerLoops {
public:
    WorkerLoops(Runtime& parent, const IdlePolicy& idle);
    ~WorkerLoops();
    WorkerLoops(const WorkerLoops&) = delete;
    WorkerLoops& operator=(const WorkerLoops&) = delete;

    /// Any thread.
    result<Runtime*> get(std::size_t index);
    /// Joins the threads, each after its running handler.
    void stop() noexcept;
    /// Destroys their coroutines and queued work.
    void terminate() noexcept;

private:
    class Worker;

    Runtime& parent_;
    const IdlePolicy idle_;
    std::mutex mutex_;
    std::vector<std::unique_ptr<Worker>> workers_; ///< null where none was started; constant once stopped
    bool is_stopped_ = false;
};

} // namespace muster::net
