// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Overdraft: lifts the limits of a lane's queues for a caller that has checked a limit of its own.
#include <utility>

namespace muster::transport {

/// It holds for the tells that this thread queues while it lives. Only a full queue asks for it.
class Overdraft {
public:
    Overdraft() noexcept : was_running_(std::exchange(running_here, true)) {}
    ~Overdraft() { running_here = was_running_; }
    Overdraft(const Overdraft&) = delete;
    Overdraft& operator=(const Overdraft&) = delete;

    static bool is_running() noexcept { return running_here; }

private:
    static inline thread_local bool running_here = false;
    const bool was_running_;
};

} // namespace muster::transport
