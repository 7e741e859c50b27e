// SPDX-License-Identifier: Apache-2.0
#include "chosen_host.hpp"

#include "net/sockaddr.hpp"
#include "net/system_lookup.hpp"
#include "value_parts.hpp"
#include <algorithm>
#include <cerrno>
#include <fmt/format.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <set>

namespace muster::config {
namespace {

/// IFF_LOWER_UP, which <net/if.h> lacks. The kernel sets it with the carrier, and IFF_RUNNING up to 1 s
/// later.
constexpr unsigned interface_lower_up = 1U << 16U;

struct Candidates {
    bool contains(const std::string& host) const { return std::ranges::binary_search(hosts, host); }
    /// Then no lookup can change the choice.
    bool has_no_alternative() const { return hosts.size() == 1 && all.size() == 1; }
    /// The only candidate that leads to a peer, if there is exactly one. The peer may be on this machine.
    std::optional<std::string> routed_host(const PeerRoutes& routes) const {
        const auto is_routed = [&](const std::string& host) { return routes.sources.contains(host); };
        if (std::ranges::count_if(hosts, is_routed) != 1) return std::nullopt;
        return *std::ranges::find_if(hosts, is_routed);
    }

    net::Endpoint listen;
    /// Sorted. An interface without a carrier counts too: the right one may still be waiting for it.
    Items hosts{};
    std::string with_carrier{};  ///< the first of them that has one; may be empty
    std::set<std::string> all{}; ///< with those of the other family, and those on the loopback interface
};

result<Candidates> candidate_hosts(const net::Endpoint& listen) {
    ifaddrs* first = nullptr;
    if (::getifaddrs(&first) != 0)
        return from_errno(errno, "the list of network interfaces", "give the address with --advertise");
    const std::unique_ptr<ifaddrs, void (*)(ifaddrs*)> list{first, ::freeifaddrs};

    Candidates found{.listen = listen};
    for (const ifaddrs* entry = list.get(); entry != nullptr; entry = entry->ifa_next) {
        if (entry->ifa_addr == nullptr || (entry->ifa_flags & IFF_UP) == 0) continue;
        if (entry->ifa_addr->sa_family != AF_INET && entry->ifa_addr->sa_family != AF_INET6) continue;
        const net::Endpoint address = net::to_endpoint(entry->ifa_addr);
        if (!is_advertisable(address)) continue;
        found.all.insert(net::host_text(address));
        if (address.family != listen.family || (entry->ifa_flags & IFF_LOOPBACK) != 0) continue;
        found.hosts.push_back(net::host_text(address));
        if ((entry->ifa_flags & (IFF_RUNNING | interface_lower_up)) != 0 && found.with_carrier.empty())
            found.with_carrier = found.hosts.back();
    }
    std::ranges::sort(found.hosts);
    found.hosts.erase(std::unique(found.hosts.begin(), found.hosts.end()), found.hosts.end());
    return found;
}

bool keeps(const HostChoice& previous, const result<Candidates>& found) {
    if (!previous.is_proven) return false;
    return found ? found->all.contains(previous.host)
                 : is_own_address(net::Endpoint::parse(previous.host, 0).value());
}

/// A listener accepts connections of one family only. The other family's name completes `fact`.
std::string advice_on_family(const net::Endpoint& listen, std::string_view fact) {
    const bool is_v6 = listen.family == net::Endpoint::Family::V6;
    return fmt::format("{} {}, but {} listens only on {}; listen on {}", fact, is_v6 ? "IPv4" : "IPv6",
                       is_v6 ? "[::]" : "0.0.0.0", is_v6 ? "IPv6" : "IPv4", is_v6 ? "0.0.0.0" : "[::]");
}

bool is_literal_list(const FirstPeers& peers) {
    return !peers.discovery && std::ranges::all_of(peers.seeds, [](const Address& seed) {
        return net::Endpoint::parse(seed.host.value_or(""), 0).has_value();
    });
}

Error peers_have_other_family(const net::Endpoint& listen, const FirstPeers& peers) {
    // A later lookup may find further addresses.
    return {is_literal_list(peers) ? Errc::invalid_argument : Errc::address_not_available, "--advertise",
            advice_on_family(listen, "the seeds or discovered nodes use") +
                ", or set an address that they can connect to"};
}

/// Without the list of interfaces, only the peers can decide.
result<HostChoice> choose_without_interfaces(const Error& why, const PeerRoutes& routes,
                                             const HostChoice& previous) {
    if (!previous.host.empty() && is_own_address(net::Endpoint::parse(previous.host, 0).value()))
        return previous;
    if (!routes.is_incomplete) return why;
    return Error{Errc::address_not_available, "--advertise",
                 "this machine has no route to another node, and the process may not list its interfaces; "
                 "wait for the network, or set an address that peers can connect to"};
}

Error why_no_choice(Candidates found) {
    const bool is_v6 = found.listen.family == net::Endpoint::Family::V6;
    const std::string_view version = is_v6 ? "IPv6" : "IPv4";
    if (is_v6)
        for (std::string& host : found.hosts) host = fmt::format("[{}]", host); // as --advertise takes them
    if (!found.with_carrier.empty())
        return {
            Errc::invalid_argument, "--advertise",
            fmt::format("this machine has several {} addresses: {}; set the one that peers can connect to",
                        version, joined(found.hosts))};

    // They may be those of idle bridges, such as docker0, while the right interface still waits for DHCP.
    std::string lack =
        fmt::format("this machine has no {} address apart from loopback and link-local ones", version);
    if (found.hosts.size() == 1)
        lack = fmt::format("this machine's only address, {}, is on an interface without a carrier",
                           found.hosts.front());
    else if (!found.hosts.empty())
        lack = fmt::format("this machine's addresses, {}, are on interfaces without a carrier",
                           joined(found.hosts));
    return {Errc::address_not_available, "--advertise",
            lack + "; wait for the network, or set an address that peers can connect to"};
}

} // namespace

bool listens_on_all_addresses(const TcpTransportOptions& transport) {
    const auto at = net::Endpoint::parse(transport.listen_host, 0);
    return at && at->bytes == net::Endpoint{}.bytes;
}

result<void> check_advertised_family(const TcpTransportOptions& transport) {
    const auto listen = net::Endpoint::parse(transport.listen_host, 0);
    const auto advertised = net::Endpoint::parse(transport.advertised_host, 0);
    // At another port or on another machine, a proxy may translate between the families.
    const bool has_same_port =
        transport.advertised_port == 0 || transport.advertised_port == transport.listen_port;
    if (!listens_on_all_addresses(transport) || !advertised || advertised->family == listen->family ||
        !has_same_port || !is_own_address(*advertised))
        return {};
    return Error{Errc::invalid_argument, "--advertise", advice_on_family(*listen, "this address is")};
}

result<HostChoice> choose_host(const std::string& listen_host, const FirstPeers& peers,
                               const HostChoice& previous) {
    const net::Endpoint listen = net::Endpoint::parse(listen_host, 0).value();
    const auto found = candidate_hosts(listen);
    if (keeps(previous, found)) return previous;

    // A machine with one address, or with none, does not wait for DNS.
    const bool needs_lookups = !found || !(found->has_no_alternative() || found->all.empty());
    const result<PeerRoutes> routes =
        needs_lookups ? wait_for_routes(peers, listen) : routes_without_lookups(peers, listen);
    if (!routes) return routes.error();
    if (auto host = routes->host()) return HostChoice{.host = std::move(*host)};
    const bool knows_all_families = needs_lookups || is_literal_list(peers);
    if (previous.host.empty() && knows_all_families && routes->has_other_family && !routes->has_own_family)
        return peers_have_other_family(listen, peers);
    if (!found) return choose_without_interfaces(found.error(), *routes, previous);

    const bool has_several = found->hosts.size() > 1;
    if (const auto routed = found->routed_host(*routes); routed && has_several)
        return HostChoice{.host = *routed};
    if (found->contains(previous.host)) return previous;

    // The route may come later, as when a VPN or a bridge is up before DHCP has replied.
    const bool lacks_route =
        routes->is_incomplete && std::ranges::none_of(found->hosts, [&](const std::string& host) {
            return routes->sources.contains(host);
        });
    if (found->with_carrier.empty() || (has_several && !lacks_route)) return why_no_choice(*found);
    return HostChoice{.host = found->with_carrier, .lacks_route = lacks_route, .is_guess = has_several};
}

net::Task<std::optional<std::string>> find_better_host(net::Runtime& runtime, std::string listen_host,
                                                       ChosenHost present) {
    const net::Endpoint listen = net::Endpoint::parse(listen_host, 0).value();
    const auto found = candidate_hosts(listen);
    if (keeps(present, found) || (found && found->all.empty())) co_return std::nullopt;
    if (found && found->has_no_alternative() && found->contains(present.host)) co_return std::nullopt;
    const PeerRoutes routes = co_await find_routes(runtime, present.peers, listen);
    std::optional<std::string> routed = routes.host();
    if (!routed && found) routed = found->routed_host(routes);
    if (routed == present.host) routed.reset();
    co_return routed;
}

result<void> choose_host_again(ChosenHost& chosen, RemoteAdapterConfig& node) {
    auto choice = choose_host(node.transport.listen_host, chosen.peers, chosen);
    // The addresses are changing, so a later attempt may find the routes in agreement.
    if (!choice && choice.error() == Errc::invalid_argument)
        return Error{Errc::address_not_available, choice.error().subject, choice.error().advice};
    if (!choice) return choice.error();
    return adopt_host(chosen, std::move(*choice), node);
}

result<void> adopt_host(ChosenHost& chosen, HostChoice choice, RemoteAdapterConfig& node) {
    if (choice.host == chosen.host) return {};

    // Another node may get the old address. Under one owner's name, both would hold the lease.
    if (node.daemon.lease) {
        if (node.daemon.lease != chosen.lease.lock())
            return Error{Errc::invalid_argument, "the program's lease",
                         fmt::format("this machine's address has changed from {} to {}; start the process "
                                     "again, so that the lease gets its new owner",
                                     chosen.host, choice.host)};
        auto lease = chosen.make_lease(choice.host);
        if (!lease) return lease.error();
        node.daemon.lease = std::move(*lease);
        chosen.lease = node.daemon.lease;
    }
    static_cast<HostChoice&>(chosen) = std::move(choice);
    node.transport.advertised_host = chosen.host;
    return {};
}

} // namespace muster::config
