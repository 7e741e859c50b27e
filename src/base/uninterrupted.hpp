// SPDX-License-Identifier: Apache-2.0
#pragma once
/// System calls that a signal handler may interrupt, as a profiler's does on any thread.
#include <algorithm>
#include <cerrno>
#include <chrono>
#include <poll.h>

namespace muster {

/// Repeats `call` while it fails with EINTR.
template <class Call>
auto uninterrupted(const Call& call) {
    for (;;) {
        const auto outcome = call();
        if (outcome >= 0 || errno != EINTR) return outcome;
    }
}

/// poll() for one descriptor. Signals make the wait neither shorter nor longer than `timeout`.
inline int poll_uninterrupted(pollfd& watched, std::chrono::milliseconds timeout) {
    using std::chrono::milliseconds;
    const auto deadline = std::chrono::steady_clock::now() + timeout;
    return uninterrupted([&] {
        const auto left = std::chrono::ceil<milliseconds>(deadline - std::chrono::steady_clock::now());
        return ::poll(&watched, 1, static_cast<int>(std::max(left, milliseconds{0}).count()));
    });
}

} // namespace muster
