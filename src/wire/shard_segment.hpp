// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The tells that carry the channel between two instances of a shard group, and with it the states of a
/// hand-over. The transport queues them on an account of their own (flow-control.md, The window for states).
#include "base/incarnation_path.hpp"
#include "service_path.hpp"
#include <muster/wire/tell.hpp>
#include <string_view>

namespace muster::wire {

/// A group's own messages go to this prefix and its name.
inline constexpr std::string_view shard_control_path_front = "/temp/ask/muster/shards/";
static_assert(shard_control_path_front.starts_with(service_path_front));

inline constexpr std::string_view shard_segment_manifest = "segment";

inline bool is_shard_segment(const Tell& tell) noexcept {
    return tell.priority && tell.manifest == shard_segment_manifest &&
           without_incarnation(tell.target_path).starts_with(shard_control_path_front);
}

} // namespace muster::wire
