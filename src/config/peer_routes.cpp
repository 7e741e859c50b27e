// SPDX-License-Identifier: Apache-2.0
#include "peer_routes.hpp"

#include "net/sockaddr.hpp"
#include <algorithm>
#include <arpa/inet.h>
#include <array>
#include <boost/asio/co_spawn.hpp>
#include <linux/in6.h>
#include <muster/runtime.hpp>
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
    return has_route ? std::optional{host_text(net::to_endpoint(own.get()))} : std::nullopt;
}

void add_route(PeerRoutes& routes, const net::Endpoint& peer, const net::Endpoint& listen) {
    if (peer.family != listen.family) return;
    if (auto source = source_towards(peer))
        routes.sources.push_back(std::move(*source));
    else
        routes.is_incomplete = true;
}

/// systemd resolves a machine's own name to all its addresses, which says nothing about the right one.
void add_routes_of_name(PeerRoutes& routes, std::vector<net::Endpoint> addresses,
                        const net::Endpoint& listen) {
    const auto is_own = [&](const net::Endpoint& address) {
        return address.family == listen.family && source_towards(address) == host_text(address);
    };
    if (std::ranges::count_if(addresses, is_own) > 1) std::erase_if(addresses, is_own);
    for (const net::Endpoint& address : addresses) add_route(routes, address, listen);
}

} // namespace

std::string host_text(const net::Endpoint& address) {
    std::array<char, INET6_ADDRSTRLEN> text{};
    ::inet_ntop(net::family_of(address), address.bytes.data(), text.data(), text.size());
    return text.data();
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
        Address self = Address::remote({}, {}, host_text(listen), listen.port);
        auto listed = co_await peers.discovery->lookup(runtime, std::move(self), deadline());
        if (listed) nodes = std::move(*listed);
        nodes.resize(std::min(nodes.size(), PeerRoutes::discovered_max));
        routes.is_incomplete = nodes.empty();
    }
    for (const Address& seed : peers.seeds) nodes.push_back({seed.host.value_or(""), seed.port.value_or(0)});

    for (const DiscoveredNode& node : nodes) {
        const auto addresses = co_await runtime.resolve(node.host, node.port, deadline());
        if (addresses)
            add_routes_of_name(routes, *addresses, listen);
        else
            routes.is_incomplete = true;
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
