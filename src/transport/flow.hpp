// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A *flow* consists of the tells of one lane that must keep their order among each other (flow-control.md,
/// Fair queues). These are the tells to one recipient, however its path is spelled.
#include "base/incarnation_path.hpp"
#include "base/text_hash.hpp"
#include "wire/ask_path.hpp"
#include "wire/service_path.hpp"
#include "wire/watch_path.hpp"
#include <cstdint>
#include <string_view>

namespace muster::transport {

/// A hash. Two recipients with the same one would only wait for each other.
enum class Flow : std::uint64_t {
    Unknown,
    /// All topics, because a publisher's mark stands for all messages before it.
    Topics,
    /// The messages about watches, which overtake nothing.
    Watches,
};

inline Flow flow_of(std::string_view target_path) noexcept {
    std::string_view path = wire::path_of(target_path);
    if (path.starts_with(reserved_path_front)) [[unlikely]] {
        path = without_incarnation(path);
        if (path.starts_with(topic_service_path_front)) return Flow::Topics;
        if (path == watch_path) return Flow::Watches;
    }
    constexpr std::uint64_t beyond_named_flows = std::uint64_t{1} << 32U;
    return Flow{hash_of_text(path) | beyond_named_flows};
}

} // namespace muster::transport
