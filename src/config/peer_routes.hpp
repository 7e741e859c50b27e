// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Finds which of a node's seeds, or of the nodes that its discovery lists, are on this machine, and from
/// which addresses the kernel would reach the others. No packet goes to those nodes. It needs no netlink
/// socket, which a hardened unit forbids.
#include <chrono>
#include <memory>
#include <muster/net/runtime.hpp>
#include <muster/node/discovery.hpp>
#include <optional>
#include <set>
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

    /// The only address of this machine in a list that also names another machine. Otherwise the only source
    /// of the routes to other machines.
    std::optional<std::string> host() const;

    std::set<std::string> listed{};  ///< the peers' addresses that this machine has, and could advertise
    std::set<std::string> sources{}; ///< of the routes to all peers
    std::set<std::string> outward{}; ///< the advertisable sources of the routes to other machines
    bool has_other_machine = false;
    bool is_incomplete = false;  ///< a peer has no route, or a lookup has found nothing
    bool has_own_family = false; ///< a peer has an address in the family on which the node listens
    bool has_other_family = false;
};

/// The routes to the seeds that are given as IP addresses. Only the family of `listen` counts.
PeerRoutes routes_without_lookups(const FirstPeers& peers, const net::Endpoint& listen);
/// The routes to all peers. On the thread of `runtime`.
net::Task<PeerRoutes> find_routes(net::Runtime& runtime, FirstPeers peers, net::Endpoint listen);
/// The same on a Runtime of its own. Blocks. Errors: those of make_runtime().
result<PeerRoutes> wait_for_routes(const FirstPeers& peers, const net::Endpoint& listen);

/// Whether other machines could dial it: it is not loopback, link-local or the wildcard.
bool is_advertisable(const net::Endpoint& address);
/// Whether this machine has the address, on whichever interface.
bool is_own_address(const net::Endpoint& address);

} // namespace muster::config
