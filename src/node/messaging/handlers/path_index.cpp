// SPDX-License-Identifier: Apache-2.0
#include "path_index.hpp"

#include <algorithm>
#include <utility>

namespace muster {

void PathIndex::Shard::place(Bucket bucket) noexcept {
    std::size_t at = home(bucket.hash);
    while (buckets[at].slot != none) at = next(at);
    buckets[at] = bucket;
}

void PathIndex::insert(std::uint64_t hash, std::uint32_t slot) {
    if (!shards_) shards_ = std::make_unique<Shards>();
    Shard& shard = shard_of(hash);
    if (4 * (shard.used + 1) > 3 * shard.buckets.size()) {
        std::vector<Bucket> other(std::max<std::size_t>(8, 2 * shard.buckets.size()));
        shard.buckets.swap(other);
        for (const Bucket bucket : other)
            if (bucket.slot != none) shard.place(bucket);
    }
    shard.place({static_cast<std::uint32_t>(hash), slot});
    ++shard.used;
}

/// Backward-shift deletion leaves no tombstones, so churn does not lengthen the probes.
void PathIndex::erase(std::uint64_t hash, std::uint32_t slot) noexcept {
    Shard& shard = shard_of(hash);
    std::size_t gap = shard.home(hash);
    while (shard.buckets[gap].slot != slot) gap = shard.next(gap);
    for (std::size_t at = shard.next(gap); shard.buckets[at].slot != none; at = shard.next(at)) {
        const std::size_t from_home = shard.home(at - shard.buckets[at].hash);
        if (from_home >= shard.home(at - gap)) shard.buckets[std::exchange(gap, at)] = shard.buckets[at];
    }
    shard.buckets[gap] = {};
    --shard.used;
}

} // namespace muster
