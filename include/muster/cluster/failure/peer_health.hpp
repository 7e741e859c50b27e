// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a node knows of one that it monitors, for status and metrics.
#include <cstddef>
#include <cstdint>
#include <muster/address.hpp>
#include <muster/time.hpp>
#include <optional>

namespace muster {

/// What the links with one node have carried since this node first met its address, and what waits for them.
struct PeerTraffic {
    std::uint64_t sent_bytes = 0;
    std::uint64_t received_bytes = 0;
    std::size_t waiting_messages = 0; ///< of the membership
    std::size_t waiting_bytes = 0;    ///< of tells that were accepted
};

struct PeerHealth {
    UniqueAddress node;
    bool cross_dc = false;
    bool available = true;
    double phi = 0.0;                   ///< own data center only, like the next one
    double threshold = 0.0;             ///< of phi
    std::optional<Duration> since_last; ///< sign of life
    std::optional<Duration> round_trip; ///< of the last answer
    PeerTraffic traffic;                ///< zeros over a transport that does not know it
};

} // namespace muster
