// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Tells the Pacer of the ordinary lane how many bytes its link can take, and when the lane counts as stalled
/// (flow-control.md, Pacing).
#include "lane_queue.hpp"
#include "transport/session/session_sender.hpp"

namespace muster::transport {

/// One for each session. Runtime's thread.
class LinkPace {
public:
    explicit LinkPace(const SessionSender& sender) noexcept : sender_(sender) {}

    /// The writer has taken tells from the lane's queue.
    void refilled(Pacer& pacer, Instant now) const;
    /// The peer has reported `position`. `queue` may be null. `sent_at`: the time of the last segment.
    void acknowledged(const wire::LanePosition& position, LaneQueue* queue, Instant sent_at, Instant now);

private:
    const ReplayBuffer& frames() const noexcept { return sender_.frames(wire::Lane::Ordinary); }
    std::size_t allowed_bytes(Instant now) const noexcept;
    bool has_unused_room() const noexcept;
    Duration stall_time() const noexcept;

    const SessionSender& sender_;
    wire::LanePosition acked_;
    /// Until then the window overstates what the link takes, so a paced stream follows the writer instead.
    Instant socket_is_full_until_ = Instant::min();
};

} // namespace muster::transport
