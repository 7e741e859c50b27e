// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The paths of muster's optional services, such as sharding and topics.
#include "base/incarnation_path.hpp"
#include <string_view>

namespace muster {

/// Services probe members that may not run them. So a tell below this prefix that has no handler reaches
/// neither the node's sink nor the dead letters, and an ask fails with not_found. The prefix is below
/// wire::ask_path_front, where no earlier release lets a program register a handler.
inline constexpr std::string_view service_path_front = "/temp/ask/muster/";

/// Every node answers an ask to this path with muster::version().
inline constexpr std::string_view version_path = "/temp/ask/muster/version";

/// Every node answers an ask to this path with its part of /cluster/activity. Sharding registers a handler
/// for it, which adds its own tables to the node's problems.
inline constexpr std::string_view activity_path = "/temp/ask/muster/activity";

/// Every node answers an ask to this path with RecentDownings::encode().
inline constexpr std::string_view downings_path = "/temp/ask/muster/downings";

/// The requests of operators and hosts about an entity type go to this prefix and its name.
inline constexpr std::string_view entity_control_path_front = "/temp/ask/muster/actors/";

/// All paths of the topics' service begin with this.
inline constexpr std::string_view topic_service_path_front = "/temp/ask/muster/topic";

/// A publication goes to this prefix, the subscribing node's uid and the topic's path.
inline constexpr std::string_view publication_path_front = "/temp/ask/muster/topic/";

/// The messages of a shard group go to this prefix and its name.
inline constexpr std::string_view shard_path_front = "/sharding/";

inline bool is_service_path(std::string_view path) noexcept { return path.starts_with(service_path_front); }

/// Whether a node refuses tells to this handler's path in the second round of its leave. muster's own
/// messages go on. So do those of shard groups, which follow their shards.
inline bool is_refused_by_leaver(std::string_view path) noexcept {
    if (path.starts_with(reserved_path_front)) return path.starts_with(publication_path_front);
    return !path.starts_with(shard_path_front);
}

} // namespace muster
