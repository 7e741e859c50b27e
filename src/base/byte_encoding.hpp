// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Arbitrary bytes as ASCII text.
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace muster {

/// Two lower-case digits for each byte.
std::string to_hex(std::string_view bytes);
std::string to_hex(std::span<const std::uint8_t> bytes);

/// `text` with %XX for every byte but letters, digits and those of `kept`. The default keeps the unreserved
/// characters of RFC 3986, so two texts never look the same and none contains a delimiter of a URI.
std::string percent_encoded(std::string_view text, std::string_view kept = "-._~");

} // namespace muster
