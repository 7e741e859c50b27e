// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Log codes and counters of the heartbeats.
#include <string_view>

namespace muster::heartbeat_code {
inline constexpr std::string_view starved = "cluster.heartbeat.starved";
/// Counted when local health begins to stretch timeouts (protocol.md §12.9).
inline constexpr std::string_view strained = "cluster.heartbeat.strained";
inline constexpr std::string_view interval_growing = "cluster.heartbeat.interval_growing";
inline constexpr std::string_view reply_ignored = "cluster.heartbeat.reply_ignored";
inline constexpr std::string_view sent = "cluster.heartbeat.sent";
inline constexpr std::string_view received = "cluster.heartbeat.received";
inline constexpr std::string_view unproven = "cluster.heartbeat.unproven";
inline constexpr std::string_view asked = "cluster.silence.asked";
inline constexpr std::string_view suspicions = "cluster.suspicions";
} // namespace muster::heartbeat_code
