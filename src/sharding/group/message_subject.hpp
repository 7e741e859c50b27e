// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How an error names the recipient of a routed message.
#include <cstddef>
#include <string>
#include <string_view>

namespace muster::sharding {

inline constexpr std::size_t key_bytes_shown = 64;

/// `key "alice" in shard 3 of accounts`, without the key if that is empty.
std::string message_subject(std::string_view group, std::size_t shard, std::string_view key);

} // namespace muster::sharding
