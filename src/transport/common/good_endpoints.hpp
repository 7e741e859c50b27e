// SPDX-License-Identifier: Apache-2.0
#pragma once
/// For each peer with a host name, the IP address at which it last completed a handshake (protocol.md §16).
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <muster/address.hpp>
#include <muster/net/endpoint.hpp>
#include <optional>

namespace muster::transport {

class GoodEndpoints {
public:
    /// As many names as the resolver keeps. A further peer displaces the one with the oldest handshake.
    static constexpr std::size_t peers_max = 4096;

    /// Returns whether another peer was displaced.
    bool remember(const Address& peer, const net::Endpoint& endpoint) {
        if (!peer.host || net::Endpoint::parse(*peer.host, 0)) return false;
        entries_.insert_or_assign(peer, Entry{endpoint, ++handshakes_});
        if (entries_.size() <= peers_max) return false;
        const auto handshake_of = [](const auto& entry) { return entry.second.handshake; };
        entries_.erase(std::ranges::min_element(entries_, {}, handshake_of));
        return true;
    }

    std::optional<net::Endpoint> find(const Address& peer) const {
        const auto found = entries_.find(peer);
        return found == entries_.end() ? std::nullopt : std::optional{found->second.endpoint};
    }

private:
    struct Entry {
        net::Endpoint endpoint;
        std::uint64_t handshake = 0;
    };

    std::map<Address, Entry> entries_;
    std::uint64_t handshakes_ = 0;
};

} // namespace muster::transport
