// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The path of an actor of one incarnation: "/temp/ask/uid/UID/user/x" (wire.md, Incarnation paths).
#include <algorithm>
#include <array>
#include <charconv>
#include <cstring>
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

/// "/temp/ask/uid/UID", formatted once for many paths.
class IncarnationPrefix {
public:
    static constexpr std::size_t bytes_max = incarnation_path_front.size() + 20;

    explicit IncarnationPrefix(Uid uid) noexcept : uid_(uid) {
        char* const digits = std::ranges::copy(incarnation_path_front, bytes_.data()).out;
        char* const end = std::to_chars(digits, bytes_.data() + bytes_max, uid.value).ptr;
        *end = '/';
        size_ = static_cast<std::size_t>(end - bytes_.data());
    }

    Uid uid() const noexcept { return uid_; }
    std::string_view text() const noexcept { return {bytes_.data(), size_}; }
    /// Whether `path` begins with text() and '/'. These are 16 to 35 bytes, so three blocks cover them.
    bool begins(std::string_view path) const noexcept {
        constexpr std::size_t block = 16;
        const auto is_same_at = [&](std::size_t at) {
            return std::memcmp(path.data() + at, bytes_.data() + at, block) == 0;
        };
        const std::size_t last = size_ + 1 - block;
        return path.size() > size_ && is_same_at(0) && is_same_at(last / 2) && is_same_at(last);
    }

private:
    Uid uid_;
    std::size_t size_ = 0;
    std::array<char, bytes_max + 1> bytes_{};
};

/// `path` on the incarnation with this uid, and on no other process at its address.
inline std::string incarnation_path(Uid uid, std::string_view path) {
    std::string text;
    text.reserve(IncarnationPrefix::bytes_max + path.size());
    text.append(IncarnationPrefix{uid}.text()).append(path);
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
