// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Which I/O loop serves an address.
#include <compare>
#include <cstddef>
#include <muster/address.hpp>
#include <mutex>
#include <optional>
#include <unordered_map>
#include <vector>

namespace muster::transport {

/// An address keeps its loop for ever, because that loop has its session, its quarantines and the routes to
/// it. A new address gets the loop with the fewest *active* addresses: those that the node has not declared
/// inactive. Of several such loops it gets the one with the fewest addresses. Once the table is full it stays
/// as it is, and a hash places every further address. Thread-safe.
class PeerPlacement {
public:
    static constexpr std::size_t addresses_max_default = 16'384;

    explicit PeerPlacement(std::size_t loops, std::size_t addresses_max = addresses_max_default);

    /// Places the address if it has no loop yet.
    std::size_t loop_of(const Address& address);
    /// Empty if it has none yet.
    std::optional<std::size_t> find(const Address& address) const;
    /// Has no effect on an address that is not in the table.
    void set_active(const Address& address, bool is_active);

private:
    struct Place {
        std::size_t loop = 0;
        bool is_active = true;
    };
    struct Load {
        std::size_t active = 0;
        std::size_t placed = 0;
        auto operator<=>(const Load&) const = default;
    };
    std::optional<std::size_t> find_locked(const Address& address) const;

    const std::size_t addresses_max_;
    mutable std::mutex mutex_;
    std::unordered_map<Address, Place> places_;
    std::vector<Load> loads_; ///< by loop
};

} // namespace muster::transport
