// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The frame that precedes an ask in its lane (wire.md, Deadlines). Like the session frames, it is not part
/// of the public ClusterFrame.
#include <algorithm>
#include <cstdint>
#include <cstring>
#include <muster/wire/frame.hpp>
#include <optional>
#include <span>

namespace muster::wire {

inline constexpr std::byte deadline_number{51};
inline constexpr std::size_t deadline_body_bytes = 1 + sizeof(std::uint64_t) + sizeof(std::uint32_t);
inline constexpr std::size_t deadline_frame_bytes = frame_header_bytes + deadline_body_bytes;

inline std::uint64_t nanoseconds_of(Instant time) noexcept {
    return static_cast<std::uint64_t>(time.time_since_epoch().count());
}
/// Limits a peer's time to 73 years either way, so that the sum or difference of two cannot overflow.
inline Instant instant_of(std::uint64_t nanoseconds) noexcept {
    constexpr std::int64_t limit = std::int64_t{1} << 61U;
    return Instant{Duration{std::clamp(static_cast<std::int64_t>(nanoseconds), -limit, limit)}};
}

/// What write_deadline() writes.
inline std::size_t deadline_bytes(const muster::detail::AskTime& time) noexcept {
    return time ? deadline_frame_bytes : 0;
}

/// Writes the frame with its length prefix, or nothing if there is no deadline. Returns the end.
inline std::byte* write_deadline(std::byte* out, const muster::detail::AskTime& time) noexcept {
    if (!time) return out;
    const auto timeout_ms = std::min<std::int64_t>(time.timeout / std::chrono::milliseconds{1}, UINT32_MAX);
    out = put_frame_length(out, deadline_body_bytes);
    *out++ = deadline_number;
    return put_raw(put_raw(out, nanoseconds_of(time.deadline)), static_cast<std::uint32_t>(timeout_ms));
}

/// By the sender's clock. Empty for any other frame.
inline std::optional<muster::detail::AskTime> parse_deadline(std::span<const std::byte> body) noexcept {
    if (body.size() != deadline_body_bytes || body.front() != deadline_number) return std::nullopt;
    std::uint64_t deadline = 0;
    std::uint32_t timeout_ms = 0;
    std::memcpy(&deadline, &body[1], sizeof deadline);
    std::memcpy(&timeout_ms, &body[1 + sizeof deadline], sizeof timeout_ms);
    return muster::detail::AskTime{instant_of(deadline), std::chrono::milliseconds{timeout_ms}};
}

} // namespace muster::wire
