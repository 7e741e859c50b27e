// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The path of an actor of one incarnation: "/temp/ask/uid/UID/user/x" (wire.md, Incarnation paths).
#include <array>
#include <charconv>
#include <muster/address.hpp>
#include <optional>
#include <string>
#include <string_view>

namespace muster {

/// No release lets a program register a handler below this prefix.
inline constexpr std::string_view reserved_path_front = "/temp/ask/";
inline constexpr std::string_view incarnation_path_front = "/temp/ask/uid/";

struct IncarnationPath {
    Uid uid;
    std::string_view path; ///< begins with '/'
};

/// `path` on the incarnation with this uid, and on no other process at its address.
inline std::string incarnation_path(Uid uid, std::string_view path) {
    std::array<char, 20> digits{};
    char* const end = std::to_chars(digits.data(), digits.data() + digits.size(), uid.value).ptr;
    std::string text;
    text.reserve(incarnation_path_front.size() + digits.size() + path.size());
    text.append(incarnation_path_front).append(digits.data(), end).append(path);
    return text;
}

/// `text` has no address in front. Nothing for other paths.
inline std::optional<IncarnationPath> parse_incarnation_path(std::string_view text) noexcept {
    if (!text.starts_with(incarnation_path_front)) return std::nullopt;
    const char* const end = text.data() + text.size();
    Uid uid;
    const auto [rest, error] = std::from_chars(text.data() + incarnation_path_front.size(), end, uid.value);
    if (error != std::errc{} || rest == end || *rest != '/') return std::nullopt;
    return IncarnationPath{uid, {rest, end}};
}

/// The handler's path, whether or not `text` names an incarnation.
inline std::string_view without_incarnation(std::string_view text) noexcept {
    const std::optional<IncarnationPath> named = parse_incarnation_path(text);
    return named ? named->path : text;
}

} // namespace muster
