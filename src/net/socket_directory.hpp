// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A private folder for Unix sockets, in place of abstract names (security.md).
#include <array>
#include <cstddef>
#include <cstdint>
#include <muster/error.hpp>
#include <muster/net/endpoint.hpp>
#include <string>

namespace muster::net {

/// Holds the folder open, so that nobody can put another one in its place, and names sockets by way of the
/// descriptor (/proc/self/fd): a path may be longer than an address of a socket. Endpoints of it are good
/// while it lives. Not thread-safe.
class SocketDirectory {
public:
    /// A socket at which nobody listens is deleted when it is this old. A younger one may belong to a process
    /// that is about to listen.
    static constexpr std::int64_t abandoned_after_s = 60;
    /// Files that remove_abandoned() looks at.
    static constexpr std::size_t files_max = 4096;

    /// The folder has to exist, to belong to this process's user and to be closed to everybody else (0700).
    /// Errors, each with the path and the cause: not_found, permission_denied, invalid_argument.
    static result<SocketDirectory> open(const std::string& path);
    SocketDirectory(SocketDirectory&& o) noexcept;
    SocketDirectory& operator=(SocketDirectory&& o) noexcept;
    ~SocketDirectory();

    /// A socket in the folder, by its number (Endpoint::unix_socket). 0: to listen at a random one.
    Endpoint socket(const std::array<std::uint8_t, 16>& number = {}) const noexcept;
    /// Deletes the file of a socket that has been closed.
    void remove(const Endpoint& socket) const noexcept;
    /// Deletes what processes have left that were killed. How many files that were.
    std::size_t remove_abandoned() const;

private:
    explicit SocketDirectory(int descriptor) noexcept : descriptor_(descriptor) {}
    int descriptor_; ///< above 0; -1: moved from
};

} // namespace muster::net
