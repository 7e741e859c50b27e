// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The sources behind make_discovery(). Each function takes the text after "kind:".
#include <muster/platform/discovery.hpp>
#include <optional>

namespace muster::platform {

using MadeDiscovery = result<std::shared_ptr<Discovery>>;

MadeDiscovery make_dns_discovery(std::string_view name_and_port, const DiscoveryOptions& options);
MadeDiscovery make_srv_discovery(std::string_view name, const DiscoveryOptions& options);
MadeDiscovery make_file_discovery(std::string_view path);
MadeDiscovery make_kubernetes_discovery(std::string_view selector, const DiscoveryOptions& options);

/// Reads "HOST:PORT", with an IPv6 host in brackets and a port above 0.
std::optional<DiscoveredNode> parse_discovered_node(std::string_view text);
/// Absent if `host` is a name.
std::optional<net::Endpoint::Family> family_of(std::string_view host);
Error bad_discovery_setting(std::string advice);

} // namespace muster::platform
