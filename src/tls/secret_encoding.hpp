// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A shared secret as text: hexadecimal, or base64 with its padding (RFC 4648, 4).
#include <cstddef>
#include <muster/error.hpp>
#include <span>
#include <string_view>

namespace muster::tls {

inline constexpr std::size_t secret_bytes_min = 32;
inline constexpr std::size_t secret_bytes_max = 64;

/// Writes the secret to `out`, leaves no other copy, and returns its size. A text of hexadecimal digits is
/// never read as base64. Errors: malformed, with advice that shows nothing of the text.
result<std::size_t> decode_secret(std::string_view text, std::span<std::byte, secret_bytes_max> out);

} // namespace muster::tls
