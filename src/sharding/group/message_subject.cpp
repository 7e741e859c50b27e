// SPDX-License-Identifier: Apache-2.0
#include "message_subject.hpp"

#include <fmt/format.h>

namespace muster::sharding {
namespace {

/// Keys are any bytes, and errors end up in terminals and logs.
std::string quoted_key(std::string_view key) {
    std::string text = "\"";
    for (const char byte : key.substr(0, key_bytes_shown)) {
        if (byte >= ' ' && byte <= '~' && byte != '"' && byte != '\\')
            text += byte;
        else
            text += fmt::format("\\x{:02x}", static_cast<unsigned char>(byte));
    }
    return text + (key.size() > key_bytes_shown ? "\"..." : "\"");
}

} // namespace

std::string message_subject(std::string_view group, std::size_t shard, std::string_view key) {
    return fmt::format("{}shard {} of {}", key.empty() ? "" : "key " + quoted_key(key) + " in ", shard,
                       group);
}

} // namespace muster::sharding
