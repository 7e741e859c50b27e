// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A port is open if other machines can reach it, and it admits peers without credentials. Whoever reaches it
/// owns the cluster, so a node needs `insecure` for one. Callers exempt the simulator.
#include <muster/error.hpp>
#include <muster/transport/atomr.hpp>
#include <muster/transport/tcp.hpp>

namespace muster::transport {

bool has_open_port(const TcpTransportOptions& options);

// Errors: invalid_argument, with "setting <name>" as subject.
result<void> refuse_open_port(const TcpTransportOptions& options);
result<void> refuse_open_port(const AtomrOptions& options);

} // namespace muster::transport
