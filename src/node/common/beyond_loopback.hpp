// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a node needs once other machines can reach it: no open port, and a rule for the bootstrap. These are
/// no part of validate(), which does not know whether the node will run in the simulator.
#include <muster/node/remote_adapter.hpp>

namespace muster {

// Errors: invalid_argument, with "setting <name>" as subject.

/// A node that is its own only seed forms a cluster at every start, also beside members that still run.
result<void> require_bootstrap_rule(const ClusterSettings& cluster, const Address& self);
/// All of these checks. `joins_itself`: the node has no seeds, and will be told to form a cluster.
result<void> check_beyond_loopback(const RemoteAdapterConfig& config, bool joins_itself = false);

/// With the port 0 if the system will choose it.
Address advertised_address_of(const TcpTransportOptions& transport);

} // namespace muster
