// SPDX-License-Identifier: Apache-2.0
#include "table.hpp"

#include "base/utf8.hpp"
#include <algorithm>
#include <array>

namespace muster::tools {
namespace {

/// Characters, which is what a terminal counts as columns for nearly all names of nodes.
std::size_t width_of(std::string_view text) noexcept {
    return static_cast<std::size_t>(
        std::ranges::count_if(text, [](char c) { return (static_cast<unsigned char>(c) & 0xc0U) != 0x80; }));
}

/// The bytes of the character at the front of `text`, if that changes the direction of the text around it.
std::size_t direction_mark_bytes(std::string_view text) noexcept {
    const auto byte = [text](std::size_t i) {
        return i < text.size() ? static_cast<unsigned char>(text[i]) : 0U;
    };
    if (byte(0) == 0xd8 && byte(1) == 0x9c) return 2; // U+061C
    if (byte(0) != 0xe2) return 0;
    const unsigned point = 0x2000U | (byte(1) & 0x3fU) << 6U | (byte(2) & 0x3fU);
    const bool is_mark = point == 0x200e || point == 0x200f || (point >= 0x202a && point <= 0x202e) ||
                         (point >= 0x2066 && point <= 0x2069);
    return is_mark ? 3 : 0;
}

} // namespace

std::string for_terminal(std::string_view text) {
    std::string safe = to_utf8(text);
    for (std::size_t i = 0; i < safe.size(); ++i) {
        const auto byte = static_cast<unsigned char>(safe[i]);
        // U+0080 to U+009F are control characters, too.
        const bool is_c1 =
            byte == 0xc2 && i + 1 < safe.size() && static_cast<unsigned char>(safe[i + 1]) < 0xa0;
        if (is_c1) safe.replace(i, 2, "?");
        if (const std::size_t mark = direction_mark_bytes(std::string_view{safe}.substr(i)); mark != 0)
            safe.replace(i, mark, "?");
        if (byte < 0x20 || byte == 0x7f) safe[i] = '?';
    }
    return safe;
}

std::string in_colour(std::string_view text, Colour colour, bool coloured) {
    constexpr std::array<std::string_view, 5> codes{"", "\x1b[32m", "\x1b[33m", "\x1b[31m", "\x1b[1m"};
    if (!coloured || colour == Colour::None) return std::string{text};
    return std::string{codes[static_cast<std::size_t>(colour)]} + std::string{text} + "\x1b[0m";
}

Colour colour_of_status(std::string_view status) noexcept {
    if (status == "Up") return Colour::Green;
    return status == "Down" || status == "Removed" ? Colour::Red : Colour::Yellow;
}

std::string Table::text(bool coloured) const {
    std::vector<std::vector<Cell>> lines{{}};
    for (const std::string& head : heads_) lines.front().emplace_back(head, Colour::Bold);
    lines.insert(lines.end(), rows_.begin(), rows_.end());
    std::vector<std::size_t> widths(heads_.size());
    for (auto& line : lines)
        for (std::size_t i = 0; i < line.size(); ++i) {
            line[i].text = for_terminal(line[i].text);
            widths[i] = std::max(widths[i], width_of(line[i].text));
        }
    std::string text;
    for (const auto& line : lines) {
        for (std::size_t i = 0; i < line.size(); ++i) {
            text += in_colour(line[i].text, line[i].colour, coloured);
            if (i + 1 < line.size()) text.append(widths[i] - width_of(line[i].text) + 2, ' ');
        }
        text += '\n';
    }
    return text;
}

} // namespace muster::tools
