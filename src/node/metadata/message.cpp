// SPDX-License-Identifier: Apache-2.0
#include "message.hpp"

#include "base/ascii.hpp"
#include "base/setting_limits.hpp"
#include "base/utf8.hpp"
#include <algorithm>

namespace muster::metadata {
namespace {

constexpr std::size_t word_bytes = 8;
constexpr std::size_t header_bytes = 1 + 2 * word_bytes;
constexpr std::size_t quoted_key_bytes_max = 64;

bool is_key(std::string_view text) noexcept {
    return !text.empty() && std::ranges::all_of(text, [](char c) {
        return ascii::is_letter(c) || ascii::is_digit(c) || c == '.' || c == '_' || c == '-' || c == '/';
    });
}

std::string quoted_key(std::string_view key) {
    return is_label(key) ? " \"" + std::string{utf8_front(key, quoted_key_bytes_max)} + '"' : "";
}

void put_word(std::string& out, std::uint64_t word) {
    for (std::size_t i = 0; i < word_bytes; ++i) out += static_cast<char>(word >> (8 * i));
}

std::uint64_t word_at(std::string_view bytes, std::size_t at) noexcept {
    std::uint64_t word = 0;
    for (std::size_t i = 0; i < word_bytes; ++i)
        word |= std::uint64_t{static_cast<unsigned char>(bytes[at + i])} << (8 * i);
    return word;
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

std::string Message::encode() const {
    std::string out(1, static_cast<char>(kind));
    put_word(out, static_cast<std::uint64_t>(owner.value));
    put_word(out, version);
    for (const auto& [key, value] : metadata) out.append(key).append("=").append(value).append("\n");
    return out;
}

std::optional<Message> Message::decode(std::string_view bytes) {
    constexpr std::size_t bytes_max = header_bytes + metadata_bytes_max + 2 * metadata_keys_max;
    if (bytes.size() < header_bytes || bytes.size() > bytes_max) return std::nullopt;
    Message message{static_cast<Kind>(bytes[0]), Uid{static_cast<std::int64_t>(word_at(bytes, 1))},
                    word_at(bytes, 1 + word_bytes)};
    bytes.remove_prefix(header_bytes);
    const bool is_known =
        message.kind == Kind::Update || (message.kind == Kind::Acknowledgement && bytes.empty());
    if (!is_known || message.version == 0) return std::nullopt;
    while (!bytes.empty()) {
        const std::size_t end = bytes.find('\n');
        const std::size_t equals = bytes.find('=');
        if (end == std::string_view::npos || equals > end) return std::nullopt;
        const std::string_view key = bytes.substr(0, equals);
        if (!message.metadata.empty() && key <= message.metadata.rbegin()->first) return std::nullopt;
        message.metadata.emplace(key, bytes.substr(equals + 1, end - equals - 1));
        bytes.remove_prefix(end + 1);
    }
    if (!check(message.metadata)) return std::nullopt;
    return message;
}

} // namespace muster::metadata
