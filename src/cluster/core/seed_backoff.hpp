// SPDX-License-Identifier: Apache-2.0
#pragma once
/// When a member probes the seeds that are no members (protocol.md §5.7). The pause after each probe of an
/// address doubles. Addresses whose pause has reached `turn_interval` take turns, so their total cost does
/// not grow with the list.
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <muster/address.hpp>
#include <muster/time.hpp>
#include <span>
#include <utility>
#include <vector>

namespace muster {

class SeedBackoff {
public:
    static constexpr Duration pause_min = std::chrono::milliseconds{200};
    static constexpr Duration turn_interval = std::chrono::seconds{3};
    /// A name server may list other addresses in each answer, so an omitted one keeps its pause for so long.
    static constexpr Duration omitted_kept_for = std::chrono::minutes{1};
    /// With more omitted addresses than this, all of them are forgotten.
    static constexpr std::size_t omitted_max = 4096;

    explicit SeedBackoff(Address self) noexcept : self_(std::move(self)) {}

    /// Those of `seeds` to probe now. `urgent`, unless it is null, backs off but waits for no turn.
    std::vector<Address> take_due(std::span<const Address> seeds, const Address* urgent, Instant now);
    /// The next probe of `seed` is due at once, and its pauses start again.
    void reset(const Address& seed) { entries_.erase(seed); }
    /// The addresses forgotten because of `omitted_max` since the last call.
    std::size_t take_evicted() noexcept { return std::exchange(evicted_, 0); }

private:
    struct Entry {
        /// Orders the turns. It differs between members, and mixes the address families and subnets.
        std::uint64_t rank = 0;
        Duration pause{};
        Instant due{};
        Instant listed_at{};
    };

    Entry& entry_of(const Address& seed, Instant now);

    Address self_;
    std::map<Address, Entry> entries_;
    Instant next_turn_{};
    std::uint64_t next_rank_ = 0;
    std::size_t evicted_ = 0;
};

} // namespace muster
