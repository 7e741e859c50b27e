// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Addresses as people write them in settings, commands and URLs. Blanks around them are ignored. Errors:
/// invalid_argument, whose subject is a sentence that quotes the text.
#include <cstdint>
#include <muster/address.hpp>
#include <optional>
#include <string>
#include <string_view>

namespace muster {

struct HostAndPort {
    std::string host; ///< normalised like Address::host
    std::optional<std::uint16_t> port;

    /// Reads "host", "host:port", "[v6]" or "[v6]:port". The host is an IP address or a DNS name, in which
    /// underscores are allowed.
    static result<HostAndPort> parse(std::string_view text);
    /// The same, but the port is required.
    static result<HostAndPort> parse_with_port(std::string_view text);
    std::string to_string() const;
};

/// Names a node as "host:port", as Pekko's "system@host:port", or as "protocol://system@host:port".
struct NodeName {
    std::string protocol; ///< empty: not given
    std::string system;   ///< empty: not given
    std::string host;     ///< normalised like Address::host
    std::uint16_t port = 0;
    bool has_port = true; ///< false: the caller has to fill it in

    static result<NodeName> parse(std::string_view text);
    /// The same, but the port may be left out together with its colon.
    static result<NodeName> parse_with_optional_port(std::string_view text);
    /// Whether the protocol and system, if given, are those of `address`. Letter case does not matter.
    bool is_in_cluster_of(const Address& address) const;
    /// Whether it also has the port and host of `address`. A trailing dot does not matter, and nothing is
    /// resolved.
    bool names(const Address& address) const;
    /// The address in the cluster of `member`. Errors: it names another cluster or protocol.
    result<Address> in_cluster_of(const Address& member) const;
    std::string to_string() const;
};

} // namespace muster
