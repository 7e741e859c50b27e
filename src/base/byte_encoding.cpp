// SPDX-License-Identifier: Apache-2.0
#include "byte_encoding.hpp"

#include "ascii.hpp"
#include <boost/algorithm/hex.hpp>
#include <fmt/format.h>
#include <iterator>

namespace muster {

std::string to_hex(std::string_view bytes) {
    return to_hex(std::span{reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size()});
}

std::string to_hex(std::span<const std::uint8_t> bytes) {
    std::string text;
    boost::algorithm::hex_lower(bytes.begin(), bytes.end(), std::back_inserter(text));
    return text;
}

std::string percent_encoded(std::string_view text, std::string_view kept) {
    std::string encoded;
    for (const char c : text) {
        if (ascii::is_letter(c) || ascii::is_digit(c) || kept.find(c) != std::string_view::npos)
            encoded += c;
        else
            fmt::format_to(std::back_inserter(encoded), "%{:02X}", static_cast<unsigned char>(c));
    }
    return encoded;
}

} // namespace muster
