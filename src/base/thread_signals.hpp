// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The signal mask of muster's own threads (see net::Runtime).
///
/// Most of them run application code, so they accept the signals of faults and of profilers, which are about
/// the thread that gets them. They block all others, which belong to the program's threads and its sigwait().
/// The *program's mask* of such a thread is the mask of the program's thread that started it, directly or
/// through other threads of muster.
#include <csignal>

namespace muster {

/// While it lives, the calling thread blocks every signal. A thread that it starts inherits that mask, and
/// so gets no signal before it has called set_own_thread_mask().
class AllSignalsBlocked {
public:
    AllSignalsBlocked() noexcept;
    ~AllSignalsBlocked();
    AllSignalsBlocked(const AllSignalsBlocked&) = delete;
    AllSignalsBlocked& operator=(const AllSignalsBlocked&) = delete;

    /// For a thread that the calling thread starts.
    sigset_t program_mask() const noexcept;

private:
    sigset_t before_{};
};

/// The first call on a new thread of muster.
void set_own_thread_mask(const sigset_t& program_mask) noexcept;

} // namespace muster
