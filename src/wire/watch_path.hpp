// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The tells that carry watches. The transport knows them, because it keeps them behind earlier tells.
#include "base/incarnation_path.hpp"
#include <cstdint>
#include <muster/actor_address.hpp>
#include <muster/wire/tell.hpp>
#include <optional>
#include <span>
#include <string_view>

namespace muster {

/// The target of all WatchMessages. It is below wire::ask_path_front, and travels on the ordinary lane.
inline constexpr std::string_view watch_path = "/temp/ask/watch";

/// The first byte of the payload.
enum class WatchMessageKind : std::uint8_t {
    Watch,     ///< repeated until it is answered
    Unwatch,   ///< also acknowledges Ended
    Watching,  ///< accepts a Watch
    NoHandler, ///< refuses a Watch
    Full,      ///< refuses a Watch
    Ended,     ///< repeated until Unwatch
};

/// The kind and the id of the watch.
inline constexpr std::size_t watch_head_bytes = 1 + sizeof(std::uint64_t);

/// Nothing if `payload` is not that of a watch message.
inline std::optional<WatchMessageKind> read_watch_kind(std::span<const std::byte> payload) noexcept {
    if (payload.size() < watch_head_bytes || payload.size() > watch_head_bytes + ActorAddress::path_bytes_max)
        return std::nullopt;
    const auto kind = static_cast<WatchMessageKind>(payload.front());
    return kind <= WatchMessageKind::Ended ? std::optional{kind} : std::nullopt;
}

inline bool is_watch_message(const Tell& tell) noexcept {
    return tell.payload.size() >= watch_head_bytes && without_incarnation(tell.target_path) == watch_path;
}

inline WatchMessageKind kind_of_watch_message(const Tell& message) noexcept {
    return static_cast<WatchMessageKind>(message.payload.front());
}

} // namespace muster
