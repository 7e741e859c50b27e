// SPDX-License-Identifier: Apache-2.0
#include "link_pace.hpp"

namespace muster::transport {
namespace {

/// A paced stream may queue what the link carries in this time, so that the writer need not wait for it.
constexpr Duration paced_backlog_time = std::chrono::milliseconds{1};
/// How long a socket counts as full after it was last seen so.
constexpr Duration full_socket_time = std::chrono::seconds{1};
/// A little above TCP's shortest retransmission timeout, so that a lost packet is not taken for a stall.
constexpr Duration retransmission_time = std::chrono::milliseconds{250};

} // namespace

void LinkPace::refilled(Pacer& pacer, Instant now) const {
    if (pacer.stalls_at() == Instant::max()) pacer.set_stalls_at(now + stall_time());
    if (now < std::min(socket_is_full_until_, pacer.stalls_at())) pacer.allow(allowed_bytes(now));
}

void LinkPace::acknowledged(const wire::LanePosition& position, LaneQueue* queue, Instant sent_at,
                            Instant now) {
    if (queue && now - sent_at >= paced_backlog_time && has_unused_room() && !queue->empty())
        socket_is_full_until_ = now + full_socket_time;
    const wire::LanePosition before = std::exchange(acked_, position);
    // The reply to a keepalive is no progress.
    if (!queue || (position.received == before.received && position.limit == before.limit)) return;

    const bool is_idle = position.received == frames().end() && (!queue->may_hold() || queue->empty());
    queue->pacer().set_stalls_at(is_idle ? Instant::max() : now + stall_time());
    queue->pacer().allow(std::max(allowed_bytes(now), is_idle ? Outbox::unpaced_bytes : 0));
}

/// How many more bytes the lane should have ready for the writer.
std::size_t LinkPace::allowed_bytes(Instant now) const noexcept {
    const FlightWindow& window = sender_.window();
    const std::size_t backlog =
        window.bytes() / static_cast<std::size_t>(1 + window.drain_time() / paced_backlog_time);
    const std::uint64_t end = std::min(acked_.received + window.bytes(), acked_.limit) + backlog;
    const std::size_t bytes = end - std::min(end, frames().end());
    if (now >= socket_is_full_until_) return bytes;
    return std::min(bytes, std::max(backlog, Outbox::unpaced_bytes));
}

/// Whether the writer has left room unused although much is in flight. If tells wait, its socket is full.
bool LinkPace::has_unused_room() const noexcept {
    const std::uint64_t sent = frames().sent();
    const std::size_t flight = sent - std::min(sent, acked_.received);
    return flight >= Outbox::unpaced_bytes && flight < sender_.window().bytes() / 4 * 3 &&
           sent < acked_.limit;
}

/// How long the lane may stand still before it counts as stalled.
Duration LinkPace::stall_time() const noexcept {
    if (!sender_.is_attached()) return Pacer::opening_max;
    const bool is_held_by_peer = acked_.received == acked_.limit;
    return 2 * sender_.window().drain_time() + (is_held_by_peer ? Duration{} : retransmission_time);
}

} // namespace muster::transport
