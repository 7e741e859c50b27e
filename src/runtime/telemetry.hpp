// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The metrics and log codes of this layer.
#include "base/telemetry_types.hpp"

namespace muster::telemetry {

constexpr MetricRow runtime_metrics[] = {
    // Runtime and network
    {{"runtime.backend.uring", "runtime.backend.epoll", "runtime.backend.sim"},
     Kind::Gauge,
     "1 for each back end in use"},
    {{"runtime.timer.lateness_ns"}, Kind::Histogram, "timer delay, which shows a lagging loop or machine"},
    {{"runtime.loop.threw", "runtime.worker.threw", "runtime.io_loop.threw"},
     Kind::Counter,
     "exceptions that left a completion or task on the Runtime's thread, on a worker, or on an I/O loop"},
    {{"runtime.spin.found", "runtime.spin.in_vain"},
     Kind::Counter,
     "idle spins that found new work, or none"},
    {{"runtime.uring.turns"}, Kind::Counter, "loop iterations"},
    {{"runtime.uring.enters"}, Kind::Counter, "io_uring_enter calls"},
    {{"runtime.uring.waits"}, Kind::Counter, "io_uring_enter calls that may sleep"},
    {{"runtime.uring.wakeups"}, Kind::Counter, "wake-ups by other threads"},
    {{"runtime.uring.completions"}, Kind::Counter, "completions handled"},
    {{"runtime.uring.cancels"}, Kind::Counter, "cancellations submitted"},
    {{"runtime.uring.rings"}, Kind::Counter, "rings created"},
    {{"runtime.uring.sends.at_once"}, Kind::Counter, "sends completed without the ring"},
    {{"runtime.uring.receive.enobufs"},
     Kind::Counter,
     "receives re-armed for lack of a buffer; a few are normal under load"},
    {{"runtime.uring.receive.copied_bytes"}, Kind::Counter, "bytes copied to free their buffer"},
    {{"runtime.uring.receive.paused"}, Kind::Counter, "receives paused by unconsumed data"},
};

constexpr LogRow runtime_log_codes[] = {
    // Messages
    {{"runtime.loop.threw"},
     "error",
     "a completion or task threw on the thread of `start_thread()` or `Service::run()`; the loop goes on"},
    {{"runtime.io_loop.threw"},
     "error",
     "a task, coroutine or sink on the I/O loop `loop` threw; the loop goes on"},
    {{"runtime.worker.threw"}, "error", "a task or coroutine on `worker` threw; the worker goes on"},
    {{"runtime.coroutine.threw"},
     "error",
     "the exception `error` has ended a coroutine that was started with `log_uncaught`"},

    // Management and process
    {{"runtime.uring.unavailable"}, "warning", "the node uses epoll; the record gives the cause and the fix"},
    {{"runtime.uring.loop_on_epoll"},
     "warning",
     "the I/O `loop` lacks the locked memory for a ring, and uses epoll; the record gives the fix"},
    {{"runtime.uring.distrusted"}, "warning", "an io_uring feature failed the self-test and is disabled"},
    {{"runtime.uring.reduced"}, "info", "io_uring lacks a feature of newer kernels"},
};

} // namespace muster::telemetry
