// SPDX-License-Identifier: Apache-2.0
#include "thread_signals.hpp"

#include <array>
#include <optional>
#include <pthread.h>

namespace muster {
namespace {

/// A fault whose signal is blocked kills the process without calling its handler. A blocked profiling signal
/// goes to another thread, which then gets the sample.
constexpr std::array signals_of_faults_and_profilers{SIGSEGV, SIGBUS,  SIGFPE,  SIGILL,   SIGTRAP,
                                                     SIGSYS,  SIGABRT, SIGPROF, SIGVTALRM};

/// Empty on the program's own threads.
thread_local std::optional<sigset_t> program_mask_of_thread;

/// The mask survives exec(), so without this a helper process would ignore SIGTERM.
void restore_program_mask_in_child() {
    if (!program_mask_of_thread) return;
    pthread_sigmask(SIG_SETMASK, &*program_mask_of_thread, nullptr);
    program_mask_of_thread.reset();
}

/// glibc removes the handler when the library is unloaded.
[[maybe_unused]] const int mask_handler_error =
    pthread_atfork(nullptr, nullptr, restore_program_mask_in_child);

} // namespace

AllSignalsBlocked::AllSignalsBlocked() noexcept {
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before_);
}

AllSignalsBlocked::~AllSignalsBlocked() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }

sigset_t AllSignalsBlocked::program_mask() const noexcept { return program_mask_of_thread.value_or(before_); }

void set_own_thread_mask(const sigset_t& program_mask) noexcept {
    // First, because the first access may allocate, and a profiler's handler must not interrupt that.
    program_mask_of_thread = program_mask;
    sigset_t blocked;
    sigfillset(&blocked);
    for (const int signal : signals_of_faults_and_profilers) sigdelset(&blocked, signal);
    pthread_sigmask(SIG_SETMASK, &blocked, nullptr);
}

} // namespace muster
