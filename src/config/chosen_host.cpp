// SPDX-License-Identifier: Apache-2.0
#include "chosen_host.hpp"

#include "net/sockaddr.hpp"
#include "value_parts.hpp"
#include <algorithm>
#include <cerrno>
#include <fmt/format.h>
#include <ifaddrs.h>
#include <net/if.h>

namespace muster::config {
namespace {

/// 169.254.0.0/16 and fe80::/10, and 127.0.0.0/8 on whatever interface.
bool is_link_local_or_loopback(const net::Endpoint& address) {
    const auto& bytes = address.bytes;
    if (address.family == net::Endpoint::Family::V6) return bytes[0] == 0xfe && (bytes[1] & 0xc0U) == 0x80;
    return bytes[0] == 127 || (bytes[0] == 169 && bytes[1] == 254);
}

/// IFF_LOWER_UP, which <net/if.h> lacks. The kernel sets it with the carrier, and IFF_RUNNING up to 1 s
/// later.
constexpr unsigned interface_lower_up = 1U << 16U;

struct Candidates {
    bool contains(const std::string& host) const { return std::ranges::binary_search(hosts, host); }
    bool keeps(const HostChoice& previous) const { return previous.is_proven && contains(previous.host); }
    /// The only candidate that leads to a peer, if there is exactly one.
    std::optional<std::string> routed_host(const PeerRoutes& routes) const {
        const auto is_routed = [&](const std::string& host) { return routes.is_source(host); };
        if (std::ranges::count_if(hosts, is_routed) != 1) return std::nullopt;
        return *std::ranges::find_if(hosts, is_routed);
    }

    net::Endpoint listen;
    /// Sorted. An interface without a carrier counts too: the right one may still be waiting for it.
    Items hosts{};
    std::string with_carrier{}; ///< the first of them that has one; may be empty
};

result<Candidates> candidate_hosts(const std::string& listen_host) {
    ifaddrs* first = nullptr;
    if (::getifaddrs(&first) != 0)
        return from_errno(errno, "the list of network interfaces", "give the address with --advertise");
    const std::unique_ptr<ifaddrs, void (*)(ifaddrs*)> list{first, ::freeifaddrs};

    Candidates found{.listen = net::Endpoint::parse(listen_host, 0).value()};
    for (const ifaddrs* entry = list.get(); entry != nullptr; entry = entry->ifa_next) {
        if (entry->ifa_addr == nullptr || entry->ifa_addr->sa_family != net::family_of(found.listen))
            continue;
        if ((entry->ifa_flags & (IFF_UP | IFF_LOOPBACK)) != IFF_UP) continue;
        const net::Endpoint address = net::to_endpoint(entry->ifa_addr);
        if (is_link_local_or_loopback(address)) continue;
        found.hosts.push_back(host_text(address));
        if ((entry->ifa_flags & (IFF_RUNNING | interface_lower_up)) != 0 && found.with_carrier.empty())
            found.with_carrier = found.hosts.back();
    }
    std::ranges::sort(found.hosts);
    found.hosts.erase(std::unique(found.hosts.begin(), found.hosts.end()), found.hosts.end());
    return found;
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

result<HostChoice> choose_host(const std::string& listen_host, const FirstPeers& peers,
                               const HostChoice& previous) {
    const auto found = candidate_hosts(listen_host);
    if (!found) return found.error();
    if (found->keeps(previous)) return previous;

    // A machine with one candidate starts without waiting for DNS.
    const bool has_several = found->hosts.size() > 1;
    const result<PeerRoutes> routes =
        has_several ? wait_for_routes(peers, found->listen) : routes_without_lookups(peers, found->listen);
    if (!routes) return routes.error();
    if (const auto routed = found->routed_host(*routes); routed && has_several)
        return HostChoice{.host = *routed};
    if (found->contains(previous.host)) return previous;

    // The route may come later, as when a VPN or a bridge is up before DHCP has replied.
    const bool lacks_route =
        routes->is_incomplete &&
        std::ranges::none_of(found->hosts, [&](const std::string& host) { return routes->is_source(host); });
    if (found->with_carrier.empty() || (has_several && !lacks_route)) return why_no_choice(*found);
    return HostChoice{.host = found->with_carrier, .lacks_route = lacks_route, .is_guess = has_several};
}

net::Task<std::optional<std::string>> find_better_host(net::Runtime& runtime, std::string listen_host,
                                                       ChosenHost present) {
    const auto found = candidate_hosts(listen_host);
    if (!found || found->keeps(present) || found->hosts.empty()) co_return std::nullopt;
    if (found->hosts.size() == 1 && found->contains(present.host)) co_return std::nullopt;
    const PeerRoutes routes = co_await find_routes(runtime, present.peers, found->listen);
    std::optional<std::string> routed = found->routed_host(routes);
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
