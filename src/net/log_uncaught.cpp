// SPDX-License-Identifier: Apache-2.0
#include <muster/net/log_uncaught.hpp>

#include "base/what_of.hpp"
#include "loop_runtime.hpp"
#include <chrono>
#include <muster/log.hpp>
#include <new>

namespace muster::detail {
namespace {

/// It is never destroyed, because a thread of the application may end a coroutine while the process exits.
Logger& log_without_runtime() {
    const auto system_time = [] {
        return WallTime{std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds{1}};
    };
    static auto* const log = new Logger{stderr_log_sink(), system_time};
    return *log;
}

} // namespace

void log_uncaught_exception(const std::exception_ptr& thrown) noexcept {
    try {
        net::Runtime* const runtime = net::running_runtime();
        Logger& log = runtime != nullptr ? runtime->log() : log_without_runtime();
        log.error("runtime.coroutine.threw", {}, {{"error", what_of(thrown)}});
    } catch (const std::bad_alloc&) { // NOLINT(bugprone-empty-catch): the record needs memory too
    }
}

} // namespace muster::detail
