// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A hash table from the hash of a path to a slot number. The caller stores and compares the paths.
#include "base/prefetch.hpp"
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

namespace muster {

/// Linear probing in 256 shards that grow one at a time, so an insertion rehashes about 1/256 of the entries
/// at most. Not thread-safe.
class PathIndex {
public:
    static constexpr std::uint32_t none = 0xffff'ffff;

    void prefetch(std::uint64_t hash) const noexcept {
        if (const Shard* const shard = used_shard(hash)) prefetch_line(&shard->buckets[shard->home(hash)]);
    }
    /// The first slot with this hash for which `matches(slot)` holds, or `none`.
    template <class Matches>
    std::uint32_t find(std::uint64_t hash, const Matches& matches) const {
        const Shard* const shard = used_shard(hash);
        if (!shard) return none;
        for (std::size_t at = shard->home(hash);; at = shard->next(at)) {
            const Bucket bucket = shard->buckets[at];
            if (bucket.slot == none) return none;
            if (bucket.hash == static_cast<std::uint32_t>(hash) && matches(bucket.slot)) return bucket.slot;
        }
    }
    void insert(std::uint64_t hash, std::uint32_t slot);
    /// The pair must have been inserted.
    void erase(std::uint64_t hash, std::uint32_t slot) noexcept;

private:
    struct Bucket {
        std::uint32_t hash = 0;
        std::uint32_t slot = none;
    };
    struct Shard {
        std::size_t home(std::uint64_t hash) const noexcept { return hash & (buckets.size() - 1); }
        std::size_t next(std::size_t at) const noexcept { return home(at + 1); }
        void place(Bucket bucket) noexcept;

        std::vector<Bucket> buckets; ///< a power of two, at most three quarters full
        std::size_t used = 0;
    };
    static constexpr unsigned shard_bits = 8;
    using Shards = std::array<Shard, std::size_t{1} << shard_bits>;

    Shard& shard_of(std::uint64_t hash) const noexcept { return (*shards_)[hash >> (64 - shard_bits)]; }
    const Shard* used_shard(std::uint64_t hash) const noexcept {
        return shards_ && shard_of(hash).used != 0 ? &shard_of(hash) : nullptr;
    }

    std::unique_ptr<Shards> shards_; ///< null until the first insertion
};

} // namespace muster
