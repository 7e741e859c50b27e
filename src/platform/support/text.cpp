// SPDX-License-Identifier: Apache-2.0
#include "text.hpp"

#include <algorithm>

namespace muster::platform {

std::string printable(std::string_view text, std::size_t bytes_max) {
    text = without_trailing_newlines(text);
    std::string line{text.substr(0, bytes_max)};
    for (char& c : line)
        if (c < ' ' || c > '~') c = '?';
    if (text.size() > bytes_max) line += "...";
    return line;
}

bool is_visible_ascii(std::string_view text) noexcept {
    return std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~'; });
}

std::string_view without_trailing_newlines(std::string_view text) noexcept {
    while (text.ends_with('\n') || text.ends_with('\r')) text.remove_suffix(1);
    return text;
}

} // namespace muster::platform
