// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What an operator reads about a node outside the upgrade window (protocol.md §5.9).
#include <muster/address.hpp>
#include <muster/version.hpp>
#include <string>

namespace muster {

inline std::string outside_window_reason(const Address& old_node) {
    return "the node " + old_node.host_port() +
           " runs muster 0.13.0 or earlier, which cannot share a cluster with " + std::string{version()} +
           "; upgrade every such node to 0.14.0 first, or restart the whole cluster";
}

} // namespace muster
