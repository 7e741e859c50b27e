// SPDX-License-Identifier: Apache-2.0
#include "utf8.hpp"
#include "setting_limits.hpp"
#include <algorithm>
#include <cstdint>
#include <cstring>

namespace muster {
namespace {

bool is_printable_ascii(std::string_view text) noexcept {
    constexpr std::uint64_t ones = 0x0101'0101'0101'0101;
    if (text.size() < sizeof ones)
        return std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });

    // Sets the high bit of some byte if one of eight is below ' ' or above '~'.
    const auto outliers_at = [text](std::size_t at) {
        std::uint64_t word = 0;
        std::memcpy(&word, text.data() + at, sizeof word);
        return (word - ' ' * ones) | (word + ones);
    };
    const std::size_t last = text.size() - sizeof ones;
    std::uint64_t outliers = outliers_at(last);
    for (std::size_t at = 0; at < last; at += sizeof ones) outliers |= outliers_at(at);
    return (outliers & 0x80 * ones) == 0;
}

} // namespace

std::size_t utf8_character(std::string_view text) noexcept {
    if (text.empty()) return 0;
    const auto byte = [text](std::size_t i) { return static_cast<unsigned char>(text[i]); };
    const unsigned first = byte(0);
    if (first < 0x80) return 1;
    const std::size_t size = first >= 0xc2 && first <= 0xdf   ? 2
                             : first >= 0xe0 && first <= 0xef ? 3
                             : first >= 0xf0 && first <= 0xf4 ? 4
                                                              : 0;
    if (size == 0 || text.size() < size) return 0;
    for (std::size_t i = 1; i < size; ++i)
        if ((byte(i) & 0xc0U) != 0x80) return 0;
    // Overlong forms, surrogates, and what lies beyond U+10FFFF show in the second byte.
    const unsigned second = byte(1);
    const bool bad = (first == 0xe0 && second < 0xa0) || (first == 0xed && second > 0x9f) ||
                     (first == 0xf0 && second < 0x90) || (first == 0xf4 && second > 0x8f);
    return bad ? 0 : size;
}

bool is_utf8(std::string_view text) noexcept {
    while (!text.empty()) {
        const std::size_t size = utf8_character(text);
        if (size == 0) return false;
        text.remove_prefix(size);
    }
    return true;
}

bool is_label(std::string_view text) noexcept {
    // The path of every tell to a prefix handler comes here, and is nearly always printable ASCII.
    if (is_printable_ascii(text)) return !text.empty();
    if (!is_utf8(text)) return false;
    for (std::size_t i = 0; i < text.size(); ++i) {
        const auto byte = static_cast<unsigned char>(text[i]);
        if (byte < 0x20 || byte == 0x7f) return false;
        // U+0080 to U+009F are control characters, too; U+2028 and U+2029 break lines.
        const auto rest = text.substr(i);
        if (byte == 0xc2 && static_cast<unsigned char>(text[i + 1]) < 0xa0) return false;
        if (rest.starts_with("\xe2\x80\xa8") || rest.starts_with("\xe2\x80\xa9")) return false;
    }
    return true;
}

std::string to_utf8(std::string_view text) {
    if (is_utf8(text)) return std::string{text};
    std::string clean;
    while (!text.empty()) {
        const std::size_t size = utf8_character(text);
        clean += size == 0 ? std::string_view{"\xef\xbf\xbd"} : text.substr(0, size);
        text.remove_prefix(std::max<std::size_t>(size, 1));
    }
    return clean;
}

std::string_view utf8_front(std::string_view text, std::size_t bytes_max) noexcept {
    if (text.size() <= bytes_max) return text;
    std::size_t end = bytes_max;
    // At most three bytes back to where a character begins.
    for (int i = 0; i < 3 && end > 0 && (static_cast<unsigned char>(text[end]) & 0xc0U) == 0x80; ++i) --end;
    if ((static_cast<unsigned char>(text[end]) & 0xc0U) == 0x80) end = bytes_max;
    return text.substr(0, end);
}

} // namespace muster
