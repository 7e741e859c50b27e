// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Lists in reports and log lines.
#include <string>

namespace muster {

inline constexpr std::size_t listed_max = 10;

/// "a, b, c and 7 more": a report about a thousand nodes stays one line.
template <class Range, class Text>
std::string listed(const Range& items, Text text) {
    std::string out;
    std::size_t n = 0;
    for (const auto& item : items) {
        if (n == listed_max) break;
        out += (n++ == 0 ? "" : ", ") + text(item);
    }
    if (items.size() > listed_max) out += " and " + std::to_string(items.size() - listed_max) + " more";
    return out;
}

} // namespace muster
