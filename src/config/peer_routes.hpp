// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Finds the addresses from which the kernel would reach a node's seeds, or the nodes that its discovery
/// lists. No packet goes to those nodes.
#include <algorithm>
#include <chrono>
#include <memory>
#include <muster/net/runtime.hpp>
#include <muster/node/discovery.hpp>
#include <string>
#include <vector>

namespace muster::config {

/// The nodes that a node will dial first.
struct FirstPeers {
    std::vector<Address> seeds{};
    std::shared_ptr<Discovery> discovery{}; ///< may be null
};

struct PeerRoutes {
    /// A lookup of a name, or of the discovery, gets this long.
    static constexpr std::chrono::seconds lookup_time_max{2};
    /// All lookups together get this long. Later names count as unknown.
    static constexpr std::chrono::seconds total_time_max{5};
    /// Further nodes of a discovery are ignored.
    static constexpr std::size_t discovered_max = 32;

    bool is_source(const std::string& host) const { return std::ranges::count(sources, host) != 0; }

    std::vector<std::string> sources{}; ///< one for each address of a peer that has a route
    bool is_incomplete = false;         ///< a peer has no route, or a lookup has found nothing
};

/// The routes to the seeds that are given as IP addresses. Only the family of `listen` counts.
PeerRoutes routes_without_lookups(const FirstPeers& peers, const net::Endpoint& listen);
/// The routes to all peers. On the thread of `runtime`.
net::Task<PeerRoutes> find_routes(net::Runtime& runtime, FirstPeers peers, net::Endpoint listen);
/// The same on a Runtime of its own. Blocks. Errors: those of make_runtime().
result<PeerRoutes> wait_for_routes(const FirstPeers& peers, const net::Endpoint& listen);

/// Without a port and without brackets.
std::string host_text(const net::Endpoint& address);

} // namespace muster::config
