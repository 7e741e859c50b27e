// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The rule by which parties share a limit (internals/shares.md). A *party* is a peer, a recipient, a key or
/// a shard. Its *share* is what it leaves free: it may grow only while it holds no more than that. So n
/// parties that never give anything back settle at 1/(n + 1) of the capacity each, and as much stays free for
/// the others. Packet switches know this rule as a dynamic threshold.
#include <cstddef>
#include <unordered_map>

namespace muster {

/// Whether a party may hold `held`, if all parties together then hold `total`. Both include the new item.
constexpr bool has_share(std::size_t held, std::size_t total, std::size_t capacity) noexcept {
    return total <= capacity && held <= capacity - total;
}

/// The same for a limit that one party may fill alone. The shares of the others lie in `reserve`, which comes
/// on top and is at most as large as the limit.
constexpr bool fits_or_has_share(std::size_t held, std::size_t total, std::size_t limit,
                                 std::size_t reserve) noexcept {
    return total <= limit || has_share(held, total - limit, reserve);
}

/// How much each party holds. A party that holds nothing takes no memory. Not thread-safe.
template <class Party>
class PartyHoldings {
public:
    std::size_t total() const noexcept { return total_; }
    std::size_t of(const Party& party) const noexcept {
        const auto found = held_.find(party);
        return found == held_.end() ? 0 : found->second;
    }

    /// `amount` is above 0.
    void add(const Party& party, std::size_t amount = 1) {
        held_[party] += amount;
        total_ += amount;
    }
    /// The party holds at least `amount`.
    void remove(const Party& party, std::size_t amount = 1) noexcept {
        const auto found = held_.find(party);
        found->second -= amount;
        total_ -= amount;
        if (found->second == 0) held_.erase(found);
    }

private:
    std::unordered_map<Party, std::size_t> held_; ///< never iterated, so its order has no effect
    std::size_t total_ = 0;
};

} // namespace muster
