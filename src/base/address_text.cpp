// SPDX-License-Identifier: Apache-2.0
#include "address_text.hpp"

#include "ascii.hpp"
#include "utf8.hpp"
#include <arpa/inet.h>
#include <charconv>
#include <fmt/format.h>

namespace muster {
namespace {

Error unreadable_address(std::string_view text, std::string_view problem, std::string advice) {
    constexpr std::size_t quoted_bytes_max = 300;
    return {Errc::invalid_argument,
            fmt::format("'{}' {}", to_utf8(utf8_front(text, quoted_bytes_max)), problem), std::move(advice)};
}

std::string_view without_root_dot(std::string_view host) noexcept {
    return host.ends_with('.') ? host.substr(0, host.size() - 1) : host;
}

/// An unset variable leaves an empty label or a leading hyphen, and a numeric last label is a mistyped IPv4
/// address (RFC 1123 §2.1).
bool is_dns_name(std::string_view host) noexcept {
    constexpr std::size_t dns_name_bytes_max = 255;
    const auto is_allowed = [](char c) {
        return ascii::is_letter(c) || ascii::is_digit(c) || c == '-' || c == '_';
    };
    if (host.size() > dns_name_bytes_max) return false;
    for (std::string_view rest = without_root_dot(host);;) {
        const auto dot = rest.find('.');
        const auto label = rest.substr(0, dot);
        if (label.empty() || label.starts_with('-') || !std::ranges::all_of(label, is_allowed)) return false;
        if (dot == std::string_view::npos) return !ascii::is_digits(label);
        rest.remove_prefix(dot + 1);
    }
}

bool is_ipv4_address(const std::string& host) noexcept {
    in_addr address{};
    return host.find('\0') == std::string::npos && ::inet_pton(AF_INET, host.c_str(), &address) == 1;
}

/// `host` is the part of `text` before the port, with its brackets.
result<std::string> normalised_host(std::string_view text, std::string_view host) {
    if (host.empty()) return unreadable_address(text, "has no host", "write host:port");
    if (host.starts_with('[') && host.find(':') != std::string_view::npos) {
        const auto parsed = Address::parse(fmt::format("p://s@{}:1", host));
        if (parsed && parsed->host) return *parsed->host;
        return unreadable_address(text, "has no IPv6 address in brackets", "write [address]:port");
    }
    if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
    if (host.find(':') != std::string_view::npos)
        return unreadable_address(
            text, "has several colons",
            "write host:port, put an IPv6 address in brackets, and separate addresses with commas");
    std::string name = ascii::lower(host);
    if (is_ipv4_address(name) || is_dns_name(name)) return name;
    const bool has_variable = host.find_first_of("${") != std::string_view::npos;
    return unreadable_address(text, "has neither a host name nor an IP address",
                              has_variable ? "a variable in it was not expanded"
                                           : "a name has up to 255 letters, digits, hyphens and dots");
}

} // namespace

result<HostAndPort> HostAndPort::parse(std::string_view text) {
    text = ascii::trimmed(text);
    auto colon = text.rfind(':');
    if (text.starts_with('[') && text.find(']', colon) != std::string_view::npos)
        colon = std::string_view::npos;
    auto host = normalised_host(text, text.substr(0, colon));
    if (!host) return host.error();
    HostAndPort parsed{std::move(*host), std::nullopt};
    if (colon == std::string_view::npos || colon + 1 == text.size()) return parsed;
    std::uint16_t number = 0;
    const char* const end = text.data() + text.size();
    const auto [rest, code] = std::from_chars(text.data() + colon + 1, end, number);
    if (code != std::errc{} || rest != end)
        return unreadable_address(text, "has an invalid port", "use 0 to 65535");
    parsed.port = number;
    return parsed;
}

result<HostAndPort> HostAndPort::parse_with_port(std::string_view text) {
    auto parsed = parse(text);
    if (parsed && !parsed->port) return unreadable_address(text, "has no port", "write host:port");
    return parsed;
}

std::string HostAndPort::to_string() const { return Address{{}, {}, host, port}.host_port(); }

result<NodeName> NodeName::parse(std::string_view text) {
    auto name = parse_with_optional_port(text);
    if (name && !name->has_port)
        return unreadable_address(ascii::trimmed(text), "has no port", "write host:port");
    return name;
}

result<NodeName> NodeName::parse_with_optional_port(std::string_view text) {
    text = ascii::trimmed(text);
    NodeName name;
    const auto at_sign = text.find('@');
    const bool is_whole = text.substr(0, at_sign).find("://") != std::string_view::npos;
    if (at_sign != std::string_view::npos || is_whole) {
        const auto cluster =
            Address::parse(fmt::format("{}{}", is_whole ? "" : "p://", text.substr(0, at_sign)));
        if (!cluster || at_sign == std::string_view::npos)
            return unreadable_address(text, "is not a node's address",
                                      "write host:port or protocol://cluster@host:port");
        if (is_whole) name.protocol = cluster->protocol;
        name.system = cluster->system;
        text.remove_prefix(at_sign + 1);
    }
    // An unset variable leaves "host:".
    auto place = text.ends_with(':') ? HostAndPort::parse_with_port(text) : HostAndPort::parse(text);
    if (!place) return place.error();
    name.host = std::move(place->host);
    name.port = place->port.value_or(0);
    name.has_port = place->port.has_value();
    return name;
}

bool NodeName::is_in_cluster_of(const Address& address) const {
    return (protocol.empty() || ascii::lower(protocol) == ascii::lower(address.protocol)) &&
           (system.empty() || ascii::lower(system) == ascii::lower(address.system));
}

bool NodeName::names(const Address& address) const {
    return address.port == port && address.host &&
           without_root_dot(*address.host) == without_root_dot(host) && is_in_cluster_of(address);
}

result<Address> NodeName::in_cluster_of(const Address& member) const {
    if (is_in_cluster_of(member)) return Address::remote(member.protocol, member.system, host, port);
    return unreadable_address(to_string(), "is in another cluster",
                              fmt::format("this node's cluster is {}://{}", member.protocol, member.system));
}

std::string NodeName::to_string() const {
    return (protocol.empty() ? "" : protocol + "://") + (system.empty() ? "" : system + '@') +
           HostAndPort{host, has_port ? std::optional{port} : std::nullopt}.to_string();
}

} // namespace muster
