// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The hash of paths and manifests on the way of a tell.
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

namespace muster {

/// One multiplication per 16 bytes. The same in every process, since it decides which texts get numbers.
[[gnu::always_inline]] inline std::size_t hash_of_text(std::string_view text) noexcept {
    constexpr std::uint64_t odd = 0x9e37'79b9'7f4a'7c15;
    constexpr std::uint64_t other_odd = 0xbf58'476d'1ce4'e5b9;
    const auto folded_product = [](std::uint64_t a, std::uint64_t b) {
        const __uint128_t product = __uint128_t{a} * b;
        return static_cast<std::uint64_t>(product) ^ static_cast<std::uint64_t>(product >> 64U);
    };
    const auto word_at = [text](std::size_t at) {
        std::uint64_t word = 0;
        std::memcpy(&word, text.data() + at, sizeof word);
        return word;
    };

    const std::size_t size = text.size();
    std::uint64_t state = other_odd + size;
    std::uint64_t low = 0;
    std::uint64_t high = 0;
    if (size >= 8) {
        for (std::size_t at = 0; at + 16 < size; at += 16)
            state = folded_product(word_at(at) ^ odd, word_at(at + 8) ^ state);
        low = word_at(size > 16 ? size - 16 : 0);
        high = word_at(size - 8);
    } else {
        for (const char c : text) low = low << 8U | static_cast<unsigned char>(c);
    }
    return folded_product(folded_product(low ^ odd, high ^ state), odd);
}

} // namespace muster
