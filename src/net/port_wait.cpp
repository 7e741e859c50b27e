// SPDX-License-Identifier: Apache-2.0
#include "port_wait.hpp"

#include "sockaddr.hpp"
#include <boost/asio/detail/thread_context.hpp>
#include <cerrno>
#include <sys/socket.h>
#include <thread>
#include <unistd.h>

namespace muster::net {
namespace {

constexpr std::chrono::milliseconds pause_between_binds{2};

/// muster's loops are on Asio's call stack, as an io_context is.
struct ThreadOfAsio : boost::asio::detail::thread_context {
    static bool is_inside_a_handler() noexcept { return thread_call_stack::top() != nullptr; }
};

int bind_within(int socket, const Endpoint& at, std::chrono::milliseconds patience) {
    const SocketAddress address{at};
    const auto deadline = std::chrono::steady_clock::now() + patience;
    for (;;) {
        // Before the attempt, so that a thread that was not scheduled for a while makes one more.
        const bool is_last = std::chrono::steady_clock::now() >= deadline;
        if (::bind(socket, address.get(), address.length) == 0) return 0;
        if (const int error = errno; error != EADDRINUSE || is_last) return error;
        std::this_thread::sleep_for(pause_between_binds);
    }
}

} // namespace

int bind_when_free(int socket, const Endpoint& at) {
    return bind_within(socket, at, ThreadOfAsio::is_inside_a_handler() ? brief_port_patience : port_patience);
}

bool stays_taken(const Endpoint& at) {
    const int probe = ::socket(family_of(at), SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (probe < 0) return false;
    const int one = 1;
    ::setsockopt(probe, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one); // as a listener does
    const bool is_taken = bind_within(probe, at, brief_port_patience) == EADDRINUSE;
    ::close(probe);
    return is_taken;
}

} // namespace muster::net
