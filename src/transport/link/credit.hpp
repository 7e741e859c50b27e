// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How much may be told on a connection (wire.md, Credit). Both sides count the frames of tells and of their
/// texts since the connection began, length prefixes included.
#include <cstddef>
#include <cstdint>
#include <muster/wire/tell.hpp>

namespace muster::transport {

/// The side that accepted: keeps the peer's credit a window ahead of what has come, in few large steps.
class Grants {
public:
    /// How far behind its credit a peer may begin a tell: it looks at its credit before each send.
    static constexpr std::uint64_t slack_bytes = 256 * 1024;

    explicit Grants(std::uint64_t window_bytes) noexcept : window_(window_bytes) {}

    /// The peer has agreed to wait for credit.
    void begin() noexcept { on_ = true; }
    void came(std::size_t frame_bytes) noexcept {
        began_ = came_;
        came_ += frame_bytes;
    }
    /// A Define, whose text has a limit of its own.
    void defined(std::size_t frame_bytes) noexcept { came_ += frame_bytes; }
    /// The bytes of all tells until now.
    std::uint64_t came() const noexcept { return came_; }
    /// Whether the peer has told more than it was granted.
    bool is_overrun() const noexcept { return on_ && began_ > granted_ + slack_bytes; }
    /// Whether more is worth a frame: half of the window is used.
    bool is_due() const noexcept { return on_ && came_ + window_ / 2 >= granted_; }
    /// Whether the peer has to wait for more.
    bool is_used_up() const noexcept { return on_ && came_ >= granted_; }
    /// What to say now.
    std::uint64_t grant() noexcept { return granted_ = came_ + window_; }

private:
    const std::uint64_t window_;
    bool on_ = false;
    std::uint64_t came_ = 0;
    std::uint64_t began_ = 0; ///< where the last frame did
    std::uint64_t granted_ = 0;
};

/// The side that dialled: what it may send still. Without limit until begin().
class Allowance {
public:
    /// The peer grants credit: nothing is told before its first.
    void begin() noexcept { on_ = true; }
    /// False when the peer takes back what it granted.
    bool raise(const wire::Credit& credit) noexcept {
        if (!on_ || credit.bytes < granted_) return false;
        granted_ = credit.bytes;
        tell_bytes_max_ = credit.tell_bytes_max;
        return true;
    }
    void spend(std::size_t bytes) noexcept { sent_ += bytes; }
    bool is_used_up() const noexcept { return on_ && sent_ >= granted_; }
    std::uint64_t granted() const noexcept { return granted_; }
    /// Of a tell in parts, as the peer said last.
    std::uint64_t tell_bytes_max() const noexcept { return tell_bytes_max_; }

private:
    bool on_ = false;
    std::uint64_t sent_ = 0;
    std::uint64_t granted_ = 0;
    std::uint64_t tell_bytes_max_ = 0;
};

} // namespace muster::transport
