// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Recognises the addresses that only this machine can reach.
#include <algorithm>
#include <array>
#include <cstdint>
#include <muster/net/endpoint.hpp>
#include <string_view>

namespace muster::net {

/// 127.0.0.0/8, also mapped to IPv6, and ::1.
inline bool is_loopback_address(const Endpoint& at) noexcept {
    constexpr std::array<std::uint8_t, 16> v6{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1};
    constexpr std::array<std::uint8_t, 13> mapped{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 127};
    if (at.family == Endpoint::Family::V4) return at.bytes[0] == 127;
    return at.bytes == v6 || std::equal(mapped.begin(), mapped.end(), at.bytes.begin());
}

/// Such an address as text, or "localhost". It resolves no other name.
inline bool is_loopback_host(std::string_view host) {
    if (host == "127.0.0.1" || host == "localhost") return true;
    const auto literal = Endpoint::parse(host, 0);
    return literal && is_loopback_address(*literal);
}

} // namespace muster::net
