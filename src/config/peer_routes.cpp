// SPDX-License-Identifier: Apache-2.0
#include "peer_routes.hpp"

#include "net/loopback_address.hpp"
#include "net/sockaddr.hpp"
#include "net/system_lookup.hpp"
#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <linux/in6.h>
#include <muster/runtime.hpp>
#include <netinet/in.h>
#include <optional>
#include <unistd.h>

namespace muster::config {
namespace {

/// Nothing without a route. Connecting a datagram socket chooses the route, and sends nothing.
std::optional<std::string> source_towards(const net::Endpoint& peer) {
    const int probe = ::socket(net::family_of(peer), SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (probe < 0) return std::nullopt;
    // A temporary address expires while the node runs.
    const int stable = IPV6_PREFER_SRC_PUBLIC;
    if (peer.family == net::Endpoint::Family::V6)
        ::setsockopt(probe, IPPROTO_IPV6, IPV6_ADDR_PREFERENCES, &stable, sizeof stable);

    const net::SocketAddress to{peer};
    net::SocketAddress own;
    const bool has_route =
        ::connect(probe, to.get(), to.length) == 0 && ::getsockname(probe, own.fill(), &own.length) == 0;
    ::close(probe);
    return has_route ? std::optional{net::host_text(net::to_endpoint(own.get()))} : std::nullopt;
}

/// With ip_nonlocal_bind, as beside keepalived, a socket binds to any address, but finds no route from it.
bool can_send_from(net::Endpoint address) {
    const int probe = ::socket(net::family_of(address), SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (probe < 0) return false;
    const net::SocketAddress to{address};
    address.port = 0;
    const net::SocketAddress from{address};
    const bool has_route =
        ::bind(probe, from.get(), from.length) == 0 && ::connect(probe, to.get(), to.length) == 0;
    ::close(probe);
    return has_route;
}

void add_route(PeerRoutes& routes, const net::Endpoint& peer, const net::Endpoint& listen) {
    if (peer.family != listen.family) {
        routes.has_other_family = true;
        return;
    }
    routes.has_own_family = true;
    const bool is_own = is_own_address(peer);
    if (is_own && is_advertisable(peer)) routes.listed.insert(net::host_text(peer));
    if (!is_own) routes.has_other_machine = true;

    const std::optional<std::string> source = source_towards(peer);
    if (!source) {
        routes.is_incomplete = true;
        return;
    }
    routes.sources.insert(*source);
    if (!is_own && is_advertisable(net::Endpoint::parse(*source, 0).value())) routes.outward.insert(*source);
}

/// Debian resolves a machine's own name to 127.0.1.1, and systemd to all its addresses. Neither says anything
/// about the right one.
void add_routes_of_name(PeerRoutes& routes, std::vector<net::Endpoint> addresses,
                        const net::Endpoint& listen) {
    std::erase_if(addresses, net::is_loopback_address);
    const auto is_own = [&](const net::Endpoint& address) {
        return address.family == listen.family && is_own_address(address);
    };
    if (std::ranges::count_if(addresses, is_own) > 1) {
        std::erase_if(addresses, is_own);
        routes.has_own_family = true;
    }
    for (const net::Endpoint& address : addresses) add_route(routes, address, listen);
}

} // namespace

bool is_advertisable(const net::Endpoint& address) {
    const auto& bytes = address.bytes;
    const bool is_link_local = address.family == net::Endpoint::Family::V6
                                   ? bytes[0] == 0xfe && (bytes[1] & 0xc0U) == 0x80
                                   : bytes[0] == 169 && bytes[1] == 254;
    return !is_link_local && !net::is_loopback_address(address) && bytes != net::Endpoint{}.bytes;
}

/// The route to a secondary IPv4 address has the primary one as its source.
bool is_own_address(const net::Endpoint& address) {
    return address.family == net::Endpoint::Family::V4 ? can_send_from(address)
                                                       : source_towards(address) == net::host_text(address);
}

std::optional<std::string> PeerRoutes::host() const {
    // A single seed may be a virtual address, which moves between the machines or is on all of them.
    if (listed.size() == 1 && has_other_machine) return *listed.begin();
    return outward.size() == 1 ? std::optional{*outward.begin()} : std::nullopt;
}

PeerRoutes routes_without_lookups(const FirstPeers& peers, const net::Endpoint& listen) {
    PeerRoutes routes;
    for (const Address& seed : peers.seeds)
        if (const auto literal = net::Endpoint::parse(seed.host.value_or(""), seed.port.value_or(0)))
            add_route(routes, *literal, listen);
    return routes;
}

net::Task<PeerRoutes> find_routes(net::Runtime& runtime, FirstPeers peers, net::Endpoint listen) {
    const Instant end = runtime.monotonic_now() + PeerRoutes::total_time_max;
    const auto deadline = [&runtime, end] {
        return std::min<Instant>(end, runtime.monotonic_now() + PeerRoutes::lookup_time_max);
    };
    PeerRoutes routes;
    std::vector<DiscoveredNode> nodes;
    if (peers.discovery) {
        // This address tells the source which family to look up.
        Address self = Address::remote({}, {}, net::host_text(listen), listen.port);
        auto listed = co_await peers.discovery->lookup(runtime, std::move(self), deadline());
        if (listed) nodes = std::move(*listed);
        nodes.resize(std::min(nodes.size(), PeerRoutes::discovered_max));
        routes.is_incomplete = nodes.empty();
    }
    for (const Address& seed : peers.seeds) nodes.push_back({seed.host.value_or(""), seed.port.value_or(0)});

    for (const DiscoveredNode& node : nodes) {
        if (const auto literal = net::Endpoint::parse(node.host, node.port)) {
            add_route(routes, *literal, listen);
            continue;
        }
        const auto addresses = co_await runtime.resolve(node.host, node.port, deadline());
        if (addresses) {
            add_routes_of_name(routes, *addresses, listen);
        } else {
            routes.is_incomplete = true;
            routes.has_other_machine = true; // such as a container that has not started yet
        }
    }
    co_return routes;
}

result<PeerRoutes> wait_for_routes(const FirstPeers& peers, const net::Endpoint& listen) {
    if (peers.seeds.empty() && !peers.discovery) return PeerRoutes{};
    net::RuntimeOptions options;
    options.log.level = LogLevel::Off;
    const auto made = make_runtime(Backend::Epoll, std::move(options));
    if (!made) return made.error();

    net::Runtime& runtime = **made;
    PeerRoutes routes;
    boost::asio::co_spawn(runtime.executor(), find_routes(runtime, peers, listen),
                          [&](const std::exception_ptr& thrown, PeerRoutes found) {
                              if (thrown) std::rethrow_exception(thrown);
                              routes = std::move(found);
                              runtime.stop();
                          });
    runtime.run();
    return routes;
}

} // namespace muster::config
