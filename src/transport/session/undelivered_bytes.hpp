// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The receiving end of one lane: undelivered bytes, credit, and when to acknowledge (sessions.md, Lanes).
#include "fifo.hpp"
#include "wire/session_frames.hpp"
#include <algorithm>
#include <muster/buffer.hpp>

namespace muster::transport {

enum class AckDue : std::uint8_t { No, Delayed, Now };

/// Holds at most window() bytes. They stay in their receive buffers, unless that would pin more than twice
/// their size plus pinned_bytes_free.
class UndeliveredBytes {
public:
    static constexpr std::size_t window_initial = wire::lane_credit_initial;
    static constexpr std::size_t pinned_bytes_free = 1024 * 1024;

    /// Whether the sender had credit for `segment`.
    bool admits(const wire::Segment& segment) const noexcept {
        return position_.received + segment.bytes <= acked_.limit;
    }
    void push(Slice bytes);
    /// All bytes of `segment` were pushed.
    void complete(const wire::Segment& segment) noexcept;

    bool empty() const noexcept { return slices_.empty(); }
    Slice pop() noexcept;
    /// Everything popped but the last `unread` bytes was processed, and `tells` were delivered in total.
    void consumed(std::size_t unread, std::uint64_t tells) noexcept;
    /// The same, but the sender learns of it only after confirm() with at least `detoured`, the number of
    /// tells that have taken the lane's detour so far. The credit does not wait for that.
    void consumed_after(std::uint64_t detoured, std::size_t unread, std::uint64_t tells);
    /// So many tells of the detour have been delivered.
    void confirm(std::uint64_t detoured) noexcept;
    bool awaits_detour() const noexcept { return !unconfirmed_.empty(); }
    /// Extends the credit. `window_max` is this lane's present share of memory.
    void grant(std::size_t window_max) noexcept;

    AckDue ack_due() const noexcept {
        if (!ack_now_ && position_ == acked_) return AckDue::No;
        const bool has_much_credit = position_.limit - acked_.limit >= ack_step();
        return ack_now_ || has_much_credit ? AckDue::Now : AckDue::Delayed;
    }
    /// The position to send to the peer.
    wire::LanePosition acknowledge() noexcept;
    std::uint64_t received() const noexcept { return position_.received; }
    std::uint64_t delivered() const noexcept { return position_.tells; }
    std::size_t window() const noexcept { return window_; }
    std::size_t backlog() const noexcept { return position_.received - processed_; }
    std::size_t unacknowledged() const noexcept { return position_.received - acked_.received; }
    std::size_t pinned() const noexcept { return pinned_; }

private:
    static constexpr std::size_t credit_step_bytes_max = 1024 * 1024;

    struct Unconfirmed {
        std::uint64_t detoured = 0;
        std::uint64_t bytes = 0;
        std::uint64_t tells = 0;
    };

    void copy(std::span<const std::byte> bytes);
    void set_confirmed(std::uint64_t bytes, std::uint64_t tells) noexcept;
    std::size_t ack_step() const noexcept { return std::min(window_ / 4, credit_step_bytes_max); }

    Fifo<Slice> slices_;
    std::size_t queued_ = 0;
    std::size_t pinned_ = 0;
    bool owns_last_ = false; ///< the last slice is a copy, whose block may have room
    std::size_t window_ = window_initial;
    wire::LanePosition position_{.limit = window_initial};
    wire::LanePosition acked_ = position_;
    std::uint64_t processed_ = 0;   ///< ahead of position_.consumed while tells are on the detour
    Fifo<Unconfirmed> unconfirmed_; ///< at most one for each of those tells
    bool ack_now_ = false;
    bool ack_when_drained_ = false;
    bool sender_blocked_ = false;
};

} // namespace muster::transport
