// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a Listener of either back end does after accept(2) has failed.
#include <cerrno>
#include <muster/error.hpp>
#include <muster/net/endpoint.hpp>

namespace muster::net {

/// accept(2) may report the error of one connection, which then leaves the backlog. A seccomp filter or a
/// security module reports the same errors for every call, and the backlog stays as it is. So a Listener
/// reports an error after this many failures in a row, and its caller waits before the next attempt.
inline constexpr unsigned failed_accepts_in_a_row_max = 64;

/// Whether the next call is going to fail in the same way.
inline bool is_error_of_listener(int error) noexcept {
    switch (error) {
    case EMFILE:
    case ENFILE:
    case ENOBUFS:
    case ENOMEM:
    case EBADF:
    case EINVAL:
    case ENOTSOCK: return true;
    default: return false;
    }
}

inline Error accept_error(int error, const Endpoint& at) {
    const bool is_shortage = error == EMFILE || error == ENFILE || error == ENOBUFS || error == ENOMEM;
    if (is_shortage)
        return from_errno(error, at.to_string(), "raise RLIMIT_NOFILE or accept fewer connections");
    if (error == EPERM || error == EACCES)
        return from_errno(error, at.to_string(),
                          "allow accept4 in the seccomp filter or the security policy");
    return from_errno(error, at.to_string());
}

} // namespace muster::net
