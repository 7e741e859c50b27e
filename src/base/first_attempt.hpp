// SPDX-License-Identifier: Apache-2.0
#pragma once
/// FirstAttempt: marks a tell whose caller is going to wait for room, so that Full is not counted as a
/// refusal.
#include <utility>

namespace muster {

/// It holds for the tells of this thread while it lives.
class FirstAttempt {
public:
    FirstAttempt() noexcept : was_running_(std::exchange(running_here, true)) {}
    ~FirstAttempt() { running_here = was_running_; }
    FirstAttempt(const FirstAttempt&) = delete;
    FirstAttempt& operator=(const FirstAttempt&) = delete;

    static bool is_running() noexcept { return running_here; }

private:
    static inline thread_local bool running_here = false;
    const bool was_running_;
};

} // namespace muster
