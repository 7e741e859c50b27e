// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The addresses of a host name, as getaddrinfo(3) finds them.
#include <muster/net/endpoint.hpp>
#include <string>
#include <vector>

namespace muster::net {

/// The addresses of both families, each once and with port 0. Blocks, and cannot be cancelled.
/// Errors: not_found, with the cause resource_unavailable_try_again if the failure is known to be temporary;
/// no_memory; those of the system.
result<std::vector<Endpoint>> system_lookup(const std::string& host);

/// An IP address without a port and without brackets.
std::string host_text(const Endpoint& address);

} // namespace muster::net
