// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The reserved role by which a voting member announces its crash-after (protocol.md §15.13).
#include "setting_limits.hpp"
#include <charconv>
#include <chrono>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace muster::detail {

inline constexpr std::string_view crash_role_prefix = "muster:crash-after=";
/// A monitor probes once a second, so it may take that long to notice that refusals have ended.
inline constexpr std::chrono::milliseconds crash_after_min{1000};

inline std::string crash_role(std::chrono::milliseconds after) {
    return std::string(crash_role_prefix) + std::to_string(after.count()) + "ms";
}

inline bool is_crash_role(std::string_view role) noexcept { return role.starts_with(crash_role_prefix); }

/// The crash-after of a member with these roles. Roles come from the network, so a bad value counts as none.
inline std::optional<std::chrono::milliseconds> crash_after_in(std::span<const std::string> roles) noexcept {
    for (const std::string& role : roles) {
        if (!is_crash_role(role)) continue;
        const char* const end = role.data() + role.size();
        std::chrono::milliseconds::rep count = 0;
        const char* const unit = std::from_chars(role.data() + crash_role_prefix.size(), end, count).ptr;
        const std::chrono::milliseconds after{count};
        if (std::string_view(unit, end) == "ms" && after >= crash_after_min && after <= setting_duration_max)
            return after;
    }
    return std::nullopt;
}

} // namespace muster::detail
