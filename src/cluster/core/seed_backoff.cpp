// SPDX-License-Identifier: Apache-2.0
#include "seed_backoff.hpp"

#include <algorithm>
#include <muster/hash.hpp>

namespace muster {

SeedBackoff::Entry& SeedBackoff::entry_of(const Address& seed, Instant now) {
    const auto [at, is_new] = entries_.try_emplace(seed);
    Entry& entry = at->second;
    if (is_new) {
        entry.rank = Hasher("muster.seed_turn").add(self_.to_string()).add(seed.to_string()).finish().low;
        entry.due = now;
    }
    entry.listed_at = now;
    return entry;
}

std::vector<Address> SeedBackoff::take_due(std::span<const Address> seeds, const Address* urgent,
                                           Instant now) {
    std::erase_if(entries_,
                  [now](const auto& one) { return now - one.second.listed_at >= omitted_kept_for; });

    std::vector<Address> due;
    const Address* in_turn = nullptr;
    std::uint64_t distance_min = 0;
    for (const Address& seed : seeds) {
        Entry& entry = entry_of(seed, now);
        if (now < entry.due) continue;
        const std::uint64_t distance = entry.rank - next_rank_; // wraps around
        if (entry.pause < turn_interval || (urgent != nullptr && seed == *urgent)) {
            entry.pause = std::clamp(2 * entry.pause, pause_min, turn_interval);
            entry.due = now + entry.pause;
            due.push_back(seed);
        } else if (in_turn == nullptr || distance < distance_min) {
            in_turn = &seed;
            distance_min = distance;
        }
    }
    if (in_turn != nullptr && now >= next_turn_) {
        next_turn_ = now + turn_interval;
        next_rank_ += distance_min + 1;
        due.push_back(*in_turn);
    }

    if (entries_.size() > seeds.size() + omitted_max)
        evicted_ += std::erase_if(entries_, [now](const auto& one) { return one.second.listed_at != now; });
    return due;
}

} // namespace muster
