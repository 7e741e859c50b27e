// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Character classes and trimming that do not depend on the locale.
#include <algorithm>
#include <string>
#include <string_view>

namespace muster::ascii {

inline constexpr std::string_view blanks = " \t\r\n";

constexpr bool is_digit(char c) noexcept { return c >= '0' && c <= '9'; }
constexpr bool is_letter(char c) noexcept { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }
constexpr bool is_digits(std::string_view text) noexcept {
    return !text.empty() && std::ranges::all_of(text, is_digit);
}

constexpr std::string_view trimmed(std::string_view text) noexcept {
    const auto first = text.find_first_not_of(blanks);
    if (first == std::string_view::npos) return {};
    return text.substr(first, text.find_last_not_of(blanks) + 1 - first);
}

inline std::string lower(std::string_view text) {
    std::string converted{text};
    for (char& c : converted)
        if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
    return converted;
}

} // namespace muster::ascii
