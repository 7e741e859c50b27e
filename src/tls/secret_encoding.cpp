// SPDX-License-Identifier: Apache-2.0
#include "secret_encoding.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace muster::tls {
namespace {

int hex_digit_value(char c) noexcept {
    if (c >= '0' && c <= '9') return c - '0';
    if (c >= 'a' && c <= 'f') return c - 'a' + 10;
    if (c >= 'A' && c <= 'F') return c - 'A' + 10;
    return -1;
}

int base64_digit_value(char c) noexcept {
    if (c >= 'A' && c <= 'Z') return c - 'A';
    if (c >= 'a' && c <= 'z') return c - 'a' + 26;
    if (c >= '0' && c <= '9') return c - '0' + 52;
    if (c == '+') return 62;
    return c == '/' ? 63 : -1;
}

/// 64 hexadecimal digits with a typo are valid base64, and would be another secret. Random base64 has this
/// few other characters less than once in 10^12.
bool is_meant_as_hex(std::string_view text) noexcept {
    const auto others = std::ranges::count_if(text, [](char c) { return hex_digit_value(c) < 0; });
    return !text.ends_with('=') && others <= std::ssize(text) / 8;
}

Error bad_secret(std::string_view why) {
    return {Errc::malformed, {}, fmt::format("the secret {} (openssl rand -hex 32)", why), {}};
}

} // namespace

result<std::size_t> decode_secret(std::string_view text, std::span<std::byte, secret_bytes_max> out) {
    const bool is_hex = is_meant_as_hex(text);
    const auto value_of = is_hex ? hex_digit_value : base64_digit_value;
    const unsigned digit_bits = is_hex ? 4 : 6;
    const bool is_whole = text.size() % (is_hex ? 2 : 4) == 0;
    for (int padding = 0; padding < 2 && text.ends_with('='); ++padding) text.remove_suffix(1);
    if (!is_whole || std::ranges::any_of(text, [value_of](char c) { return value_of(c) < 0; }))
        return bad_secret(is_hex ? "is not in hexadecimal"
                                 : "is neither in hexadecimal nor in base64 with its padding");
    const std::size_t size = text.size() * digit_bits / 8;
    if (size < secret_bytes_min || size > secret_bytes_max)
        return bad_secret(
            fmt::format("has {} bytes, use {} to {}", size, secret_bytes_min, secret_bytes_max));

    unsigned pending = 0;
    unsigned pending_bits = 0;
    std::size_t written = 0;
    for (const char c : text) {
        pending = (pending & 0xffU) << digit_bits | static_cast<unsigned>(value_of(c));
        pending_bits += digit_bits;
        if (pending_bits < 8) continue;
        pending_bits -= 8;
        out[written++] = static_cast<std::byte>(pending >> pending_bits & 0xffU);
    }
    return size;
}

} // namespace muster::tls
