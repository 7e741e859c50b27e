// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Comparing and copying what a small tell consists of. The C library's functions are made for megabytes: for
/// sixty bytes their calls and their choice of a way cost more than the bytes.
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <string_view>

namespace muster {
namespace detail {

/// Whether two pieces of `size` bytes are the same, sizeof(Block) <= size <= 2 * sizeof(Block).
template <class Block>
bool same_ends(const char* a, const char* b, std::size_t size) noexcept {
    const std::size_t last = size - sizeof(Block);
    // Of a size that the compiler knows it makes a load or two.
    const bool begins = std::memcmp(a, b, sizeof(Block)) == 0;
    const bool ends = std::memcmp(a + last, b + last, sizeof(Block)) == 0;
    return begins & ends;
}

} // namespace detail

/// a == b.
[[gnu::always_inline]] inline bool same_text(std::string_view a, std::string_view b) noexcept {
    constexpr std::size_t block = 16;
    const std::size_t size = a.size();
    if (size != b.size()) return false;
    const char* const x = a.data();
    const char* const y = b.data();
    if (size >= block) {
        const std::size_t last = size - block;
        bool same = std::memcmp(x + last, y + last, block) == 0;
        for (std::size_t at = 0; at < last; at += block) same &= std::memcmp(x + at, y + at, block) == 0;
        return same;
    }
    if (size >= 8) return detail::same_ends<std::uint64_t>(x, y, size);
    if (size >= 4) return detail::same_ends<std::uint32_t>(x, y, size);
    return size == 0 || std::memcmp(x, y, size) == 0; // an empty view may be null
}

/// Copies `bytes` to `out`, and answers where they end.
[[gnu::always_inline]] inline std::byte* copy_small(std::byte* out,
                                                    std::span<const std::byte> bytes) noexcept {
    struct Block {
        std::byte bytes[16];
    };
    const std::size_t size = bytes.size();
    const std::byte* const from = bytes.data();
    if (size < sizeof(Block) || size > 256) {
        if (size) std::memcpy(out, from, size);
        return out + size;
    }
    const std::size_t last = size - sizeof(Block);
    for (std::size_t at = 0; at < last; at += sizeof(Block)) std::memcpy(out + at, from + at, sizeof(Block));
    std::memcpy(out + last, from + last, sizeof(Block));
    return out + size;
}

} // namespace muster
