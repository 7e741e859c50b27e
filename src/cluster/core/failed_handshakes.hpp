// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Why the latest handshakes of a node in no cluster have failed. A process of another cluster name, or with
/// TLS on one side only, never replies, but it is not off: an operator must not be told to bootstrap beside
/// it. Only reports read this. What holds back a bootstrap is SeedProcess's matter.
#include <cstddef>
#include <map>
#include <muster/address.hpp>
#include <muster/time.hpp>
#include <optional>
#include <string>
#include <string_view>

namespace muster {

class FailedHandshakes {
public:
    /// Further addresses are ignored until one of these has expired.
    static constexpr std::size_t addresses_max = 256;

    void note(const Address& peer, std::string_view cause, Instant now);
    /// A handshake has succeeded, or nothing listens there.
    void forget(const Address& peer) { failures_.erase(peer); }
    void clear() noexcept { failures_.clear(); }
    /// The reason of a BootstrapHold, if a handshake with `peer` has failed recently.
    std::optional<std::string> reason_of(const Address& peer, Instant now) const;

private:
    struct Failure {
        std::string cause;
        Instant expires;
    };
    std::map<Address, Failure> failures_;
};

} // namespace muster
