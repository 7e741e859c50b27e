// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Separates the names of lasting actors from those of temporary ones (tell-path.md).
#include <array>
#include <cstddef>
#include <cstdint>

namespace muster::transport {

/// Counts the uses of texts that have no number, by their hashes and in 512 KiB.
///
/// Time is measured in periods of 1024 such uses. A text counts once per period, so a burst does not look
/// like reuse. A count keeps its slot until it has expired, and a text that finds no slot is not counted:
/// with eviction, many texts that are used in turn would keep resetting each other.
///
/// Two texts may share a count, which gives one of them a number too early. Not thread-safe.
class ReuseFilter {
public:
    static constexpr std::uint32_t period_uses = 1024;
    /// A text is reused once it was used in so many periods.
    static constexpr std::uint32_t periods_min = 6;
    /// Other texts may take the slot of one that was not used for so long.
    static constexpr std::uint32_t idle_periods_max = 512;

    /// Counts a use, and returns is_reused().
    bool count(std::size_t hash) noexcept {
        const auto now = static_cast<std::uint16_t>(uses_++ / period_uses * period_step);
        Bucket& bucket = buckets_[hash % buckets];
        if (const std::size_t way = bucket.find(hash); way != ways) {
            std::uint16_t& state = bucket.states[way];
            if (const std::uint32_t seen = state % period_step; state - seen != now)
                state = static_cast<std::uint16_t>(now + seen + (seen < periods_min ? 1 : 0));
            return state % period_step == periods_min;
        }

        for (std::size_t way = 0; way < ways; ++way) {
            const auto idle = static_cast<std::uint16_t>(now + period_step - bucket.states[way]);
            if (bucket.marks[way] != 0 && idle < idle_periods_max * period_step) continue;
            bucket.marks[way] = mark_of(hash);
            bucket.states[way] = static_cast<std::uint16_t>(now + 1);
            break;
        }
        return false;
    }
    bool is_reused(std::size_t hash) const noexcept {
        const Bucket& bucket = buckets_[hash % buckets];
        const std::size_t way = bucket.find(hash);
        return way != ways && bucket.states[way] % period_step == periods_min;
    }
    /// Frees the slot of a text that has got its number.
    void erase(std::size_t hash) noexcept {
        Bucket& bucket = buckets_[hash % buckets];
        if (const std::size_t way = bucket.find(hash); way != ways) bucket.marks[way] = 0;
    }

private:
    static constexpr std::size_t ways = 4;
    static constexpr std::size_t buckets = 32 * 1024;
    static constexpr std::uint32_t period_step = 8;
    static_assert(periods_min < period_step);

    struct alignas(16) Bucket {
        /// `ways` if the text has no slot.
        std::size_t find(std::size_t hash) const noexcept {
            std::size_t way = 0;
            while (way < ways && marks[way] != mark_of(hash)) ++way;
            return way;
        }

        std::array<std::uint16_t, ways> marks; ///< 0: the slot is free
        /// The period of the last use times period_step, plus the count. A wrap only delays the expiry.
        std::array<std::uint16_t, ways> states;
    };

    static std::uint16_t mark_of(std::size_t hash) noexcept {
        return static_cast<std::uint16_t>(hash >> 48U | 1U);
    }

    std::array<Bucket, buckets> buckets_{};
    std::uint32_t uses_ = 0;
};

} // namespace muster::transport
