// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a node tells the management of another one about its shard types.
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace muster::sharding {

/// An ask to this path is answered with encode_report(). A node that has started no type has no handler.
inline constexpr std::string_view report_path = "/temp/ask/muster/shard-report";

/// One shard type on one node.
struct TypeReport {
    std::string name;
    bool is_host = false;
    std::uint64_t count = 0;
    std::uint64_t running = 0;
    std::uint64_t suspended = 0;
    std::uint64_t entities = 0;
    std::uint64_t buffered_bytes = 0;
    bool operator==(const TypeReport&) const = default;
};

/// One line per type: the numbers, each followed by a blank, then a tab and the name. A later release may
/// add numbers before the tab.
std::string encode_report(std::span<const TypeReport> types);
/// Nothing for malformed text.
std::optional<std::vector<TypeReport>> decode_report(std::string_view text);

} // namespace muster::sharding
