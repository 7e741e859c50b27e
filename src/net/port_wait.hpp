// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Binds a listening socket whose address the previous process may still hold.
///
/// A request of io_uring keeps its socket open, and the kernel cancels the requests of a killed process in
/// the background. So its port is still taken for some milliseconds after waitpid() has reported its end. The
/// successor has to wait for that on either back end.
#include <chrono>
#include <muster/net/endpoint.hpp>

namespace muster::net {

/// How long a start waits for a taken port, and so how late it fails if the port stays taken.
inline constexpr std::chrono::milliseconds port_patience{800};
/// The same where a delay is expensive: on an event loop, or if another port will do.
inline constexpr std::chrono::milliseconds brief_port_patience{100};

/// bind(), repeated while the address is in use: for `port_patience`, or for `brief_port_patience` inside a
/// handler of any event loop or io_context. Returns 0 or an errno value.
int bind_when_free(int socket, const Endpoint& at);

/// Whether another socket holds `at` throughout `brief_port_patience`.
bool stays_taken(const Endpoint& at);

} // namespace muster::net
