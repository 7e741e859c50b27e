// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What another user's process does at a Unix socket, done by a thread of this one.
#include "net/sockaddr.hpp"

#include <sys/socket.h>
#include <sys/syscall.h>
#include <thread>
#include <unistd.h>

namespace muster::test {

/// Whether this process may act as another user: only root may, and not in every container.
inline bool may_be_another_user() {
    bool may = false;
    std::thread{[&] { may = ::geteuid() == 0 && ::syscall(SYS_setresuid, -1, 65'534, -1) == 0; }}.join();
    return may;
}

/// A socket of another user that is connected to `at`, or listens there. -1: that failed.
enum class Does { Connect, Listen };
inline int socket_of_another_user(Does what, const net::Endpoint& at) {
    int descriptor = -1;
    std::thread{[&] {
        // The bare system call changes this thread alone; the C library's function would change every thread.
        if (::syscall(SYS_setresuid, -1, 65'534, -1) != 0) return;
        descriptor = ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
        const net::SocketAddress address(at);
        const bool done = what == Does::Connect ? ::connect(descriptor, address.get(), address.length) == 0
                                                : ::bind(descriptor, address.get(), address.length) == 0 &&
                                                      ::listen(descriptor, 1) == 0;
        if (done) return;
        ::close(descriptor);
        descriptor = -1;
    }}.join();
    return descriptor;
}

} // namespace muster::test
