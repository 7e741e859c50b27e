// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The thread "muster-signals", on which a Service reacts to signals and may block.
#include <array>
#include <atomic>
#include <csignal>
#include <functional>
#include <muster/error.hpp>
#include <thread>

namespace muster::config {

class SignalThread {
public:
    static constexpr std::array<int, 3> signals{SIGTERM, SIGINT, SIGHUP};

    SignalThread() = default;
    ~SignalThread() { stop(); }
    SignalThread(const SignalThread&) = delete;
    SignalThread& operator=(const SignalThread&) = delete;

    /// With `handles_signals` it installs handlers, which work whichever threads block the signals. Errors:
    /// limit_reached if another SignalThread handles them; no descriptor or thread left. A forked child
    /// reacts to the signals as the process did before this call.
    result<void> start(bool handles_signals, std::function<void(int signal)> on_signal);
    /// Calls `on_signal` on the thread, as if the signal had arrived. Any thread, after start().
    void raise(int signal) const noexcept;
    /// Restores the handlers and waits for a running call to end.
    void stop() noexcept;

private:
    void run(const std::function<void(int)>& on_signal) const;

    std::array<int, 2> pipe_{-1, -1}; ///< one byte per raise()
    std::atomic<bool> stopping_{false};
    bool handles_signals_ = false;
    std::thread thread_;
};

} // namespace muster::config
