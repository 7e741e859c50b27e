// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The one message of the topic directory, and its encoding.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace muster::topics {

/// One Topics object of a node. A later one has a higher number; None is an unknown one.
enum class Instance : std::uint64_t { None = 0 };
/// Set in the number of an Instance that publishes to filters. Those of 0.15.0 lack it.
inline constexpr std::uint64_t serves_filters_bit = std::uint64_t{1} << 63U;

struct Change {
    std::string topic; ///< a pattern (filters.hpp) of 1 to 255 bytes
    bool is_subscribed = false;
    bool operator==(const Change&) const = default;
};

inline constexpr std::size_t changes_per_update_max = 128;

/// Changes of the sender's subscriptions. Without changes it is a greeting, an acknowledgement or a goodbye.
struct Update {
    Instance from{};
    Instance to{};
    std::vector<Change> changes{};
    bool operator==(const Update&) const = default;
};

/// `from` and `to` in 8 bytes each, little endian. Then for each change: 0 or 1, the name's length, the name.
std::string encode(const Update& update);
/// Nothing for malformed bytes. Names are not validated: nobody can publish to an invalid one.
std::optional<Update> decode_update(std::string_view bytes);

} // namespace muster::topics
