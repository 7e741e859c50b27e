// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Passes JSON on as text. Parsing and printing it again would change its numbers: Boost.JSON rounds the last
/// digit of a double, and makes one of an integer beyond 64 bits.
///
/// These functions expect valid JSON. For other text their result means nothing, but they stay within it.
#include "ascii.hpp"
#include <string>
#include <string_view>

namespace muster::json_text {

/// Removes a string, or else one byte, from the front of `rest`, which is not empty.
constexpr std::string_view take_token(std::string_view& rest) noexcept {
    std::size_t last = 0;
    if (rest.front() == '"')
        for (last = 1; last < rest.size() && rest[last] != '"';) last += rest[last] == '\\' ? 2 : 1;
    const std::string_view token = rest.substr(0, last + 1);
    rest.remove_prefix(token.size());
    return token;
}

/// Without the blanks between tokens, and so on one line.
inline std::string compact(std::string_view json) {
    std::string text;
    while (!json.empty())
        if (const auto token = take_token(json); ascii::blanks.find(token.front()) == std::string_view::npos)
            text += token;
    return text;
}

/// The value of a member of a compact object. Empty if there is none. `name` needs no escapes.
constexpr std::string_view member(std::string_view object, std::string_view name) noexcept {
    std::string_view previous;
    const char* value = nullptr;
    for (std::ptrdiff_t depth = 0; !object.empty();) {
        const std::string_view token = take_token(object);
        if (depth == 1 && value && (token == "," || token == "}")) return {value, token.data()};
        if (depth == 1 && token == ":" && previous.size() == name.size() + 2 &&
            previous.substr(1).starts_with(name))
            value = object.data();
        if (token == "{" || token == "[") ++depth;
        if (token == "}" || token == "]") --depth;
        previous = token;
    }
    return {};
}

/// Adds a member to a compact object, unless `value` is empty. `name` needs no escapes.
inline std::string with_member(std::string object, std::string_view name, std::string_view value) {
    if (value.empty() || object.empty()) return object;
    object.pop_back();
    if (object != "{") object += ',';
    object.append("\"").append(name).append("\":").append(value) += '}';
    return object;
}

} // namespace muster::json_text
