// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Starts the library's own threads.
#include "fork.hpp"
#include "thread_signals.hpp"
#include "thread_starter.hpp"
#include <muster/error.hpp>
#include <pthread.h>
#include <string>
#include <system_error>
#include <thread>
#include <utility>

namespace muster {

/// Starts a thread named `name` (its first 15 bytes, the system's limit), with the signal mask that
/// thread_signals.hpp describes. Throws std::system_error when the system has no thread for us; no_thread()
/// makes an Error of it. Only for a thread without which a forked child still works; see own_thread().
template <class Body>
std::thread expendable_thread(std::string name, Body body) {
    const AllSignalsBlocked blocked;
    return ThreadStarter::launch(
        [name = std::move(name), body = std::move(body), program_mask = blocked.program_mask()]() mutable {
            set_own_thread_mask(program_mask);
            pthread_setname_np(pthread_self(), name.substr(0, 15).c_str());
            body();
        });
}

/// As expendable_thread(), but a fork is busy (fork.hpp) for as long as the thread exists.
template <class Body>
std::thread own_thread(std::string name, Body body) {
    return expendable_thread(std::move(name), [hazard = ForkHazard{}, body = std::move(body)]() mutable {
        static_cast<void>(hazard);
        body();
    });
}

inline Error no_thread(const std::system_error& why, const std::string& name) {
    return from_errno(why.code().value(), "thread " + name, "raise the limit of threads (ulimit -u)");
}

} // namespace muster
