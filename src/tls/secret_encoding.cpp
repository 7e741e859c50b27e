// SPDX-License-Identifier: Apache-2.0
#include "secret_encoding.hpp"

#include "base/ensure.hpp"
#include "secret_memory.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <utility>

namespace muster::tls {
namespace {

constexpr std::string_view base64_digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

std::size_t count_non_hex(std::string_view text) noexcept {
    return static_cast<std::size_t>(std::ranges::count_if(
        text, [](char c) { return OPENSSL_hexchar2int(static_cast<unsigned char>(c)) < 0; }));
}

/// 64 hexadecimal digits with a typo are valid base64, and would be another secret. Random base64 has this
/// few other characters less than once in 10^12.
bool is_meant_as_hex(std::string_view text) noexcept {
    return !text.ends_with('=') && count_non_hex(text) <= text.size() / 8;
}

Error bad_secret(std::string_view why) {
    return {Errc::malformed, {}, fmt::format("the secret {} (openssl rand -hex 32)", why), {}};
}

result<void> check_secret_size(std::size_t size) {
    if (size >= secret_bytes_min && size <= secret_bytes_max) return {};
    return bad_secret(fmt::format("has {} bytes, use {} to {}", size, secret_bytes_min, secret_bytes_max));
}

result<std::size_t> decode_hex_secret(std::string_view text, std::span<std::byte> out) {
    if (text.size() % 2 != 0 || count_non_hex(text) != 0) return bad_secret("is not in hexadecimal");
    if (auto ok = check_secret_size(text.size() / 2); !ok) return ok.error();

    SecretMemory terminated{text.size() + 1};
    std::ranges::copy(std::as_bytes(std::span{text}), terminated.bytes().begin());
    terminated.bytes().back() = std::byte{0};
    std::size_t size = 0;
    const int done = OPENSSL_hexstr2buf_ex(reinterpret_cast<unsigned char*>(out.data()), out.size(), &size,
                                           reinterpret_cast<const char*>(terminated.bytes().data()), '\0');
    MUSTER_ENSURE(done == 1, "OpenSSL decodes hexadecimal digits");
    return size;
}

result<std::size_t> decode_base64_secret(std::string_view text, std::span<std::byte> out) {
    // OpenSSL would accept padding at any place, and skip blanks at both ends.
    const std::string_view digits = text.substr(0, text.find_last_not_of('=') + 1);
    if (text.size() % 4 != 0 || text.size() - digits.size() > 2 ||
        digits.find_first_not_of(base64_digits) != std::string_view::npos)
        return bad_secret("is neither in hexadecimal nor in base64 with its padding");
    const std::size_t size = digits.size() * 3 / 4;
    if (auto ok = check_secret_size(size); !ok) return ok.error();

    SecretMemory padded{text.size() / 4 * 3}; // OpenSSL also writes bytes for the padding
    const int written =
        EVP_DecodeBlock(reinterpret_cast<unsigned char*>(padded.bytes().data()),
                        reinterpret_cast<const unsigned char*>(text.data()), static_cast<int>(text.size()));
    MUSTER_ENSURE(std::cmp_greater_equal(written, size), "OpenSSL decodes base64");
    std::ranges::copy(padded.bytes().first(size), out.begin());
    return size;
}

} // namespace

result<std::size_t> decode_secret(std::string_view text, std::span<std::byte, secret_bytes_max> out) {
    return is_meant_as_hex(text) ? decode_hex_secret(text, out) : decode_base64_secret(text, out);
}

} // namespace muster::tls
