// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a transport reports of asks that it has accepted and then dropped. Unless their session has timed
/// out, it has sent none of their bytes.
#include <cstdint>
#include <muster/address.hpp>
#include <vector>

namespace muster::detail {

struct DroppedAsks {
    enum class Reason : std::uint8_t {
        NoConnection,    ///< within association_idle_timeout
        Refused,         ///< in the handshake
        TooLarge,        ///< for the limit that the peer has announced since
        SessionTimedOut, ///< before the peer confirmed them
    };
    Address peer;
    Reason reason{};
    std::vector<std::uint64_t> numbers;
};

} // namespace muster::detail
