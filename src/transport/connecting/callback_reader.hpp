// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Reads a connection by callback while its coroutine stays suspended (transport.md, The lean path).
///
/// The coroutine *parks* in wait(). From then on each arrival runs the callback as a task of the loop, until
/// the callback meets something that only the coroutine can do. The parked coroutine keeps the link and its
/// transport alive, and never resumes inside the callback, so a handler may close or destroy either.
#include "net/readable_signal.hpp"
#include <exception>
#include <muster/net/task_group.hpp>

namespace muster::transport {

/// A local of the coroutine. Runtime's thread.
class CallbackReader {
public:
    /// `on_readable` returns true if it has called arm() with success, and false to resume the coroutine.
    CallbackReader(net::Runtime& runtime, net::Connection& connection, UniqueFunction<bool()> on_readable);
    ~CallbackReader() { disarm(); }
    CallbackReader(const CallbackReader&) = delete;
    CallbackReader& operator=(const CallbackReader&) = delete;

    /// As net::ReadableSignal::post_when_readable. Always false behind an application's decorator.
    bool arm() noexcept { return signal_ != nullptr && signal_->post_when_readable(task_); }
    /// After arm(). Ends when the callback asks for that, or on cancellation. Throws what the callback threw.
    net::Task<void> wait();

private:
    void run_callback() noexcept;
    void disarm() noexcept;

    net::Runtime& runtime_;
    net::ReadableSignal* const signal_;
    UniqueFunction<bool()> on_readable_;
    net::ReusableTask task_;
    net::Notifier resume_;
    std::exception_ptr thrown_;
};

} // namespace muster::transport
