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

/// The process in which a SignalThread handles the signals, or 0. A forked child inherits number and
/// handlers.
std::atomic<pid_t> handling_process{0};
std::array<struct sigaction, SignalThread::signals.size()> previous_actions{};
// The handlers' pipe is never closed: a handler may still be running on another thread.
std::atomic<int> signal_reader{-1};
std::atomic<int> signal_writer{-1};
std::atomic<pid_t> signal_pipe_process{0}; ///< the one that opened it

/// A full pipe drops the byte, but then the same signal is already waiting.
void write_signal(int descriptor, int signal) noexcept {
    const int saved = errno;
    const auto byte = static_cast<char>(signal);
    [[maybe_unused]] const auto written = ::write(descriptor, &byte, 1);
    errno = saved;
}

void forward_signal(int signal);

bool is_forwarded(int signal) noexcept {
    struct sigaction current {};
    ::sigaction(signal, nullptr, &current);
    return current.sa_handler == forward_signal;
}

/// In a forked child. It leaves alone what the child has installed itself.
void remove_inherited_handlers() noexcept {
    for (std::size_t i = 0; i < previous_actions.size(); ++i)
        if (const int signal = SignalThread::signals[i]; is_forwarded(signal))
            ::sigaction(signal, &previous_actions[i], nullptr);
}

/// In a forked child the pipe leads to the parent, which would leave the cluster on the child's SIGTERM.
void forward_signal(int signal) {
    if (signal_pipe_process.load() == ::getpid()) return write_signal(signal_writer.load(), signal);
    const int saved = errno;
    // Not if a handler of the child has called this one: that would get the signal again and again.
    const bool is_ours = is_forwarded(signal);
    remove_inherited_handlers();
    if (is_ours) static_cast<void>(::raise(signal)); // delivered when this handler returns
    errno = saved;
}

result<void> open_pipe(std::array<int, 2>& ends) {
    if (::pipe2(ends.data(), O_CLOEXEC | O_NONBLOCK) == 0) return {};
    return from_errno(errno, "a pipe for signals", "raise the limit of open files");
}

/// Also discards what an earlier SignalThread has left unread.
result<void> prepare_signal_pipe() {
    if (signal_pipe_process != ::getpid()) {
        std::array<int, 2> ends{};
        if (auto ok = open_pipe(ends); !ok) return ok;
        signal_reader = ends[0];
        signal_writer = ends[1];
        signal_pipe_process = ::getpid();
    }
    for (char byte = 0; ::read(signal_reader, &byte, 1) == 1;) {
    }
    return {};
}

} // namespace

result<void> SignalThread::start(bool handles_signals, std::function<void(int)> on_signal) {
    if (auto ok = open_pipe(pipe_); !ok) return ok;
    if (handles_signals) {
        const pid_t earlier = handling_process.exchange(::getpid());
        if (earlier == ::getpid())
            return Error{Errc::limit_reached, "signal handling",
                         "another Service handles signals; set ServiceOptions::handles_signals to false"};
        if (earlier != 0) remove_inherited_handlers();
        if (auto ok = prepare_signal_pipe(); !ok) {
            handling_process = 0;
            return ok;
        }
        handles_signals_ = true;
        struct sigaction action {};
        action.sa_handler = forward_signal;
        action.sa_flags = SA_RESTART;
        for (std::size_t i = 0; i < signals.size(); ++i)
            ::sigaction(signals[i], &action, &previous_actions[i]);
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
    for (std::size_t i = 0; i < signals.size(); ++i) ::sigaction(signals[i], &previous_actions[i], nullptr);
    handling_process = 0;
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
