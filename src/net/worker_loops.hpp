// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Which worker of a Runtime (Runtime::worker) the calling thread runs. owned_loops.hpp starts them.
#include <cstddef>
#include <cstdint>
#include <muster/net/runtime.hpp>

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

} // namespace muster::net
