// SPDX-License-Identifier: Apache-2.0
#include "pairs.hpp"

#include "base/ascii.hpp"
#include "base/setting_limits.hpp"
#include "base/utf8.hpp"
#include <algorithm>
#include <optional>

namespace muster::metadata {
namespace {

constexpr std::size_t quoted_key_bytes_max = 64;

bool is_key(std::string_view text) noexcept {
    return !text.empty() && std::ranges::all_of(text, [](char c) {
        return ascii::is_letter(c) || ascii::is_digit(c) || c == '.' || c == '_' || c == '-' || c == '/';
    });
}

std::string quoted_key(std::string_view key) {
    return is_label(key) ? " \"" + std::string{utf8_front(key, quoted_key_bytes_max)} + '"' : "";
}

struct PairView {
    std::string_view key;
    std::string_view value;
};

/// Removes the first line of `pairs`. Nothing at the end, and for a line that is no pair.
std::optional<PairView> take_pair(std::string_view& pairs) noexcept {
    const std::size_t end = pairs.find('\n');
    const std::size_t equals = pairs.find('=');
    if (end == std::string_view::npos || equals > end) return std::nullopt;
    const PairView pair{pairs.substr(0, equals), pairs.substr(equals + 1, end - equals - 1)};
    pairs.remove_prefix(end + 1);
    return pair;
}

bool fits_after(std::string_view pairs, const MemberMetadata& metadata) noexcept {
    std::size_t keys = metadata.size();
    std::size_t bytes = 0;
    for (const auto& [key, value] : metadata) bytes += key.size() + value.size();
    while (const auto pair = take_pair(pairs)) {
        if (const auto old = metadata.find(pair->key); old != metadata.end()) {
            --keys;
            bytes -= old->first.size() + old->second.size();
        }
        if (pair->value.empty()) continue;
        ++keys;
        bytes += pair->key.size() + pair->value.size();
    }
    return keys <= metadata_keys_max && bytes <= metadata_bytes_max;
}

} // namespace

result<void> check(const MemberMetadata& metadata) {
    if (metadata.size() > metadata_keys_max)
        return Error{Errc::too_large, "metadata with " + std::to_string(metadata.size()) + " keys",
                     "use at most " + std::to_string(metadata_keys_max)};
    std::size_t bytes = 0;
    for (const auto& [key, value] : metadata) {
        if (!is_key(key))
            return Error{Errc::invalid_argument, "metadata key" + quoted_key(key),
                         "use one or more ASCII letters, digits, '.', '_', '-' or '/'"};
        if (!is_label(value))
            return Error{Errc::invalid_argument, "value of the metadata key" + quoted_key(key),
                         "use non-empty UTF-8 without control characters"};
        bytes += key.size() + value.size();
    }
    if (bytes > metadata_bytes_max)
        return Error{Errc::too_large, "metadata of " + std::to_string(bytes) + " bytes",
                     "use at most " + std::to_string(metadata_bytes_max) + " for all keys and values"};
    return {};
}

std::string pairs_between(const MemberMetadata& before, const MemberMetadata& after) {
    std::string pairs;
    const auto append = [&](std::string_view key, std::string_view value) {
        pairs.append(key).append("=").append(value).append("\n");
    };

    auto old = before.begin();
    for (const auto& [key, value] : after) {
        for (; old != before.end() && old->first < key; ++old) append(old->first, {});
        const bool existed = old != before.end() && old->first == key;
        if (!existed || old->second != value) append(key, value);
        if (existed) ++old;
    }
    for (; old != before.end(); ++old) append(old->first, {});
    return pairs;
}

bool are_valid_pairs(std::string_view pairs) noexcept {
    if (pairs.size() > pairs_bytes_max) return false;
    std::string_view last_key;
    while (const auto pair = take_pair(pairs)) {
        if (!is_key(pair->key) || pair->key <= last_key) return false;
        if (!pair->value.empty() && !is_label(pair->value)) return false;
        last_key = pair->key;
    }
    return pairs.empty();
}

bool apply_pairs(std::string_view pairs, MemberMetadata& metadata) {
    if (!fits_after(pairs, metadata)) return false;
    while (const auto pair = take_pair(pairs)) {
        const auto old = metadata.find(pair->key);
        if (old == metadata.end()) {
            if (!pair->value.empty()) metadata.emplace(pair->key, pair->value);
        } else if (pair->value.empty()) {
            metadata.erase(old);
        } else {
            old->second = pair->value;
        }
    }
    return true;
}

} // namespace muster::metadata
