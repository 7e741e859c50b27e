// SPDX-License-Identifier: Apache-2.0
#include "sources.hpp"

#include "base/address_text.hpp"
#include <utility>

namespace muster::platform {

std::optional<DiscoveredNode> parse_discovered_node(std::string_view text) {
    const auto address = HostAndPort::parse_with_port(text);
    if (!address || address->port == 0) return std::nullopt;
    return DiscoveredNode{address->host, *address->port};
}

std::optional<net::Endpoint::Family> family_of(std::string_view host) {
    const auto endpoint = net::Endpoint::parse(host, 0);
    return endpoint ? std::optional{endpoint->family} : std::nullopt;
}

Error bad_discovery_setting(std::string advice) {
    return {Errc::invalid_argument, "setting discovery", std::move(advice), {}};
}

} // namespace muster::platform
