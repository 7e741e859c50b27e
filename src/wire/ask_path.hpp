// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The paths to which answers go (wire.md, Questions): "/temp/ask/NUMBER", each used once.
#include "base/incarnation_path.hpp"
#include <bit>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <muster/wire/tell.hpp>
#include <optional>
#include <string_view>

namespace muster::wire {

inline constexpr std::string_view ask_path_front = "/temp/ask/";

/// `text` without the address in front of it, if there is one. A text that begins with '/' has none, even if
/// it contains "://".
inline std::string_view path_of(std::string_view text) noexcept {
    if (text.starts_with('/')) return text;
    const auto scheme_end = text.find("://");
    if (scheme_end == std::string_view::npos) return text;
    const auto path_at = text.find('/', scheme_end + 3);
    return path_at == std::string_view::npos ? std::string_view{} : text.substr(path_at);
}

/// The address in front of path_of(), which may be empty.
inline std::string_view address_of(std::string_view text) noexcept {
    return text.substr(0, text.size() - path_of(text).size());
}

/// The recipient of a tell to `target`: the path without an address or an incarnation in front. Every queue
/// that keeps an order per recipient compares this path.
inline std::string_view handler_path_of(std::string_view target) noexcept {
    return without_incarnation(path_of(target));
}

/// A text that ends as a question's path does, taken apart.
struct AskPathParts {
    std::string_view front; ///< up to the number
    std::uint64_t number;
};
/// nullopt for other texts. One number has one spelling, so the parts are as good as the whole, whatever
/// `front` begins with.
inline std::optional<AskPathParts> split_ask_path(std::string_view text) noexcept {
    constexpr std::size_t safe_digits = 19; // so many never overflow
    std::size_t at = text.size();
    std::uint64_t number = 0;
    for (std::uint64_t place = 1; at != 0; --at, place *= 10) {
        const unsigned digit = static_cast<unsigned>(text[at - 1]) - '0';
        if (digit > 9) break;
        number += place * digit;
    }
    const std::string_view front = text.substr(0, at);
    const std::string_view digits = text.substr(at);
    if (digits.empty() || !front.ends_with(ask_path_front)) return std::nullopt; // most texts
    if (digits.size() > 1 && digits.front() == '0') return std::nullopt;
    if (digits.size() > safe_digits &&
        std::from_chars(digits.data(), digits.data() + digits.size(), number).ec != std::errc{})
        return std::nullopt;
    return AskPathParts{front, number};
}

/// Whether `known` is the number with which `text` ends.
inline bool ends_with_number(std::string_view text, const muster::detail::AskNumber& known) noexcept {
    const std::size_t at =
        reinterpret_cast<std::uintptr_t>(known.digits) - reinterpret_cast<std::uintptr_t>(text.data());
    return at < text.size() && at >= ask_path_front.size();
}
/// path_of(), which need not read `text` if its number is `known`.
inline std::string_view path_of(std::string_view text, const muster::detail::AskNumber& known) noexcept {
    if (!ends_with_number(text, known)) return path_of(text);
    return {known.digits - ask_path_front.size(), text.data() + text.size()};
}
/// split_ask_path(), which need not read `text` if its number is `known`.
inline std::optional<AskPathParts> split_ask_path(std::string_view text,
                                                  const muster::detail::AskNumber& known) noexcept {
    if (ends_with_number(text, known)) return AskPathParts{{text.data(), known.digits}, known.value};
    return split_ask_path(text);
}

/// The number in a question's path, which has no address in front; nullopt for other paths.
inline std::optional<std::uint64_t> ask_number(std::string_view path,
                                               const muster::detail::AskNumber& known = {}) noexcept {
    const auto parts = split_ask_path(path, known);
    if (!parts || parts->front.size() != ask_path_front.size()) return std::nullopt;
    return parts->number;
}

/// Whether `text`, with or without an address, is the path of an ask. Quick for other paths.
inline bool is_ask_path(std::string_view text) noexcept {
    if (text.size() <= ask_path_front.size() || (text[0] == '/' && text[1] != ask_path_front[1]))
        return false;
    std::size_t at = text.size();
    while (at > ask_path_front.size() && static_cast<unsigned>(text[at - 1]) - '0' <= 9) --at;
    return text.substr(at - ask_path_front.size(), ask_path_front.size()) == ask_path_front &&
           split_ask_path(text).has_value();
}

/// Whether a reply to `tell` completes an ask.
inline bool is_ask(const Tell& tell) noexcept {
    return tell.sender_path &&
           (ends_with_number(*tell.sender_path, tell.ask) || is_ask_path(*tell.sender_path));
}

/// Of the number of an ask, as text.
inline constexpr std::size_t ask_digits_max = 20;

/// Writes `number` as std::to_chars does, and returns the end. May write to all ask_digits_max bytes.
inline char* put_ask_digits(char* out, std::uint64_t number) noexcept {
    constexpr std::uint64_t block = 100'000'000;
    if (number < block || number >= block * block)
        return std::to_chars(out, out + ask_digits_max, number).ptr;
    // Eight digits, one in each byte: the halves, their halves and theirs are divided side by side.
    const auto spread = [](std::uint64_t value) {
        std::uint64_t parts = value / 10'000 | value % 10'000 << 32U;
        std::uint64_t high = parts * 10'486 >> 20U & 0x7f'0000'007f; // each / 100
        parts = high | (parts - 100 * high) << 16U;
        high = parts * 103 >> 10U & 0xf'000f'000f'000f; // each / 10
        return high | (parts - 10 * high) << 8U;
    };
    constexpr std::uint64_t zeros = 0x3030'3030'3030'3030;
    const std::uint64_t upper = spread(number / block);
    const int leading = std::countr_zero(upper) / 8;
    const std::uint64_t first = (upper | zeros) >> (8 * leading);
    const std::uint64_t second = spread(number % block) | zeros;
    std::memcpy(out, &first, sizeof first);
    std::memcpy(out + 8 - leading, &second, sizeof second);
    return out + 16 - leading;
}

/// The number of an ask in a CompactTell: 8 bytes, the lowest first.
inline std::byte* put_question(std::byte* out, std::uint64_t number) noexcept {
    static_assert(std::endian::native == std::endian::little);
    std::memcpy(out, &number, sizeof number);
    return out + sizeof number;
}
inline std::uint64_t get_question(const std::byte* in) noexcept {
    std::uint64_t number = 0;
    std::memcpy(&number, in, sizeof number);
    return number;
}

} // namespace muster::wire
