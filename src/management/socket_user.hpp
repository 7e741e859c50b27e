// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Which user owns a TCP socket of this network namespace, as Linux reports it (sock_diag(7)).
#include <muster/net/endpoint.hpp>
#include <optional>
#include <sys/types.h>

namespace muster::management {

/// The owner of the socket at `local` that is connected to `remote`, or that listens if `remote` has port 0.
/// Absent if no process has such a socket open, or if the system does not tell, as where netlink is
/// forbidden. It is one lookup in a hash table, but the machine's first call may load a kernel module.
std::optional<uid_t> user_of_socket(const net::Endpoint& local, const net::Endpoint& remote) noexcept;

/// Whether that socket belongs to this process's user or to root, who can read its files and memory anyway.
bool is_socket_of_own_user(const net::Endpoint& local, const net::Endpoint& remote);

} // namespace muster::management
