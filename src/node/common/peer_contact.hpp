// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Lets whoever has chosen a node's advertised address learn that the address works.
#include <muster/node/daemon.hpp>

namespace muster::detail {

/// Whether the node has been a member, or another node has reached it at its advertised address.
/// On the Runtime's thread only.
bool has_met_peers(const ClusterDaemonHandle& node);

} // namespace muster::detail
