// SPDX-License-Identifier: Apache-2.0
#include "signal_thread.hpp"

#include "base/own_thread.hpp"
#include <atomic>
#include <cerrno>
#include <fcntl.h>
#include <poll.h>
#include <unistd.h>
#include <utility>

namespace muster::config {
namespace {

std::atomic<bool> signals_are_handled{false};
// The handlers' pipe is never closed: a handler may still be running on another thread.
std::atomic<int> signal_reader{-1};
std::atomic<int> signal_writer{-1};

/// A full pipe drops the byte, but then the same signal is already waiting.
void write_signal(int descriptor, int signal) noexcept {
    const int saved = errno;
    const auto byte = static_cast<char>(signal);
    [[maybe_unused]] const auto written = ::write(descriptor, &byte, 1);
    errno = saved;
}

void forward_signal(int signal) { write_signal(signal_writer.load(), signal); }

result<void> open_pipe(std::array<int, 2>& ends) {
    if (::pipe2(ends.data(), O_CLOEXEC | O_NONBLOCK) == 0) return {};
    return from_errno(errno, "a pipe for signals", "raise the limit of open files");
}

/// Also discards what an earlier SignalThread has left unread.
result<void> prepare_signal_pipe() {
    if (signal_reader < 0) {
        std::array<int, 2> ends{};
        if (auto ok = open_pipe(ends); !ok) return ok;
        signal_reader = ends[0];
        signal_writer = ends[1];
    }
    for (char byte = 0; ::read(signal_reader, &byte, 1) == 1;) {
    }
    return {};
}

} // namespace

result<void> SignalThread::start(bool handles_signals, std::function<void(int)> on_signal) {
    if (auto ok = open_pipe(pipe_); !ok) return ok;
    if (handles_signals) {
        if (signals_are_handled.exchange(true))
            return Error{Errc::limit_reached, "signal handling",
                         "another Service handles signals; set ServiceOptions::handles_signals to false"};
        if (auto ok = prepare_signal_pipe(); !ok) {
            signals_are_handled = false;
            return ok;
        }
        handles_signals_ = true;
        struct sigaction action {};
        action.sa_handler = forward_signal;
        action.sa_flags = SA_RESTART;
        for (std::size_t i = 0; i < signals.size(); ++i) ::sigaction(signals[i], &action, &previous_[i]);
    }
    try {
        thread_ = own_thread("muster-signals", [this, on_signal = std::move(on_signal)] { run(on_signal); });
    } catch (const std::system_error& why) {
        return no_thread(why, "muster-signals");
    }
    return {};
}

void SignalThread::raise(int signal) const noexcept { write_signal(pipe_[1], signal); }

void SignalThread::stop() noexcept {
    if (thread_.joinable()) {
        stopping_ = true;
        raise(0);
        thread_.join();
    }
    for (int& end : pipe_)
        if (end >= 0) ::close(std::exchange(end, -1));
    if (!std::exchange(handles_signals_, false)) return;
    for (std::size_t i = 0; i < signals.size(); ++i) ::sigaction(signals[i], &previous_[i], nullptr);
    signals_are_handled = false;
}

void SignalThread::run(const std::function<void(int)>& on_signal) const {
    if (handles_signals_) {
        sigset_t handled;
        sigemptyset(&handled);
        for (const int signal : signals) sigaddset(&handled, signal);
        pthread_sigmask(SIG_UNBLOCK, &handled, nullptr);
    }
    std::array<pollfd, 2> ends{
        {{pipe_[0], POLLIN, 0}, {handles_signals_ ? signal_reader.load() : -1, POLLIN, 0}}};
    while (!stopping_) {
        if (::poll(ends.data(), ends.size(), -1) < 0) continue;
        for (const pollfd& end : ends)
            if (char byte = 0; end.revents != 0 && ::read(end.fd, &byte, 1) == 1 && !stopping_)
                on_signal(byte);
    }
}

} // namespace muster::config
