// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Spares the tells to other recipients the lock and the search of a lane's PauseRules.
#include "wire/pause_rules.hpp"
#include <array>
#include <atomic>
#include <cstdint>

namespace muster::transport {

/// A Bloom filter with one hash function. Any thread may read it while one thread changes it: a path that
/// is paused before and after matches throughout.
class PauseFilter {
public:
    void add(const wire::PathPattern& paused) noexcept {
        const std::size_t bit = bit_of(paused.path);
        bits_[bit / 64] |= std::uint64_t{1} << (bit % 64);
        if (paused.is_prefix) has_prefix_ = true;
    }
    /// Up to `count` pauses have ended, and `rules` are left. Their bits stay set until as many have ended as
    /// there are rules, so that each pays for one rule of the rebuild.
    void remove(std::size_t count, const wire::PauseRules& rules) noexcept {
        ended_ += count;
        if (ended_ >= rules.size()) assign(rules);
    }

    bool may_match(std::string_view target) const noexcept {
        const std::uint64_t version = version_;
        const std::string_view path = wire::handler_path_of(target);
        for (std::size_t size = has_prefix_ ? path.size() : 0; size != 0; --size)
            if (path[size - 1] == '/' && contains(path.substr(0, size))) return true;
        return contains(path) || version % 2 != 0 || version != version_;
    }

private:
    static constexpr std::size_t words = 128;

    void assign(const wire::PauseRules& rules) noexcept {
        ended_ = 0;
        std::array<std::uint64_t, words> bits{};
        bool has_prefix = false;
        for (const auto& [pattern, pauses] : rules) {
            if (!pauses) continue;
            const std::size_t bit = bit_of(pattern.path);
            bits[bit / 64] |= std::uint64_t{1} << (bit % 64);
            has_prefix = has_prefix || pattern.is_prefix;
        }
        // A path may change from one pattern to another, so a reader must not trust a mix of old and new.
        ++version_;
        for (std::size_t word = 0; word < words; ++word) bits_[word] = bits[word];
        has_prefix_ = has_prefix;
        ++version_;
    }

    static std::size_t bit_of(std::string_view path) noexcept {
        return std::hash<std::string_view>{}(path) % (64 * words);
    }
    bool contains(std::string_view path) const noexcept {
        const std::size_t bit = bit_of(path);
        return ((bits_[bit / 64] >> (bit % 64)) & 1U) != 0;
    }

    std::atomic<std::uint64_t> version_{0}; ///< odd during assign()
    std::atomic<bool> has_prefix_{false};
    std::array<std::atomic<std::uint64_t>, words> bits_{};
    std::size_t ended_ = 0; ///< pauses since assign()
};

} // namespace muster::transport
