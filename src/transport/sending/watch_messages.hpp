// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The messages about watches that cannot enter the outbox of their lane (flow-control.md, Order across
/// recipients).
///
/// A notice must follow the last tells of its actor, which may wait for room or travel in fragments. A stream
/// keeps those queues busy for as long as it lasts. So a message remembers what was queued or waiting when it
/// came, and leaves once the writer has taken that. The messages keep their order, and take no room from
/// tells.
#include "lane_mark.hpp"
#include "outbox.hpp"
#include "wire/session_frames.hpp"
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>
#include <vector>

namespace muster::transport {

class LaneQueue;

/// Thread-safe.
class WatchMessages {
public:
    /// Beyond it, put() refuses, and the node tries again.
    static constexpr std::size_t bytes_max = 4 * 1024 * 1024;

    /// The lanes whose fragmented and waiting tells a message must follow; null where there are none.
    using LargeTellsAhead = wire::PerLane<LaneQueue*>;

    /// All lanes must live as long.
    explicit WatchMessages(LaneQueue& lane) noexcept : lane_(lane) {}

    /// Queues a sendable message.
    Outbox::Put put(const Tell& message, const LargeTellsAhead& large);
    bool any() const noexcept { return bytes_.load(std::memory_order_relaxed) != 0; }

    // --- the writer
    /// The lane has admitted tells that waited for room.
    void find_places();
    bool has_due();
    /// Appends the messages whose predecessors were taken.
    Outbox::Batch take(std::vector<Slice>& out);
    /// As those of LargeTells.
    void mark();
    std::size_t drop_marked();

private:
    struct Message {
        Slice frame;
        LaneMark own; ///< of its lane, at its put()
        LargeTellsAhead large;
        wire::PerLane<LaneMark> large_marks;
    };

    // Under mutex_:
    void place_admitted();
    bool is_first_due();
    void pop() noexcept;

    LaneQueue& lane_;
    std::atomic<std::size_t> bytes_{0}; ///< written under mutex_
    std::mutex mutex_;                  ///< taken before those of the queues
    std::deque<Message> messages_;
    std::size_t placed_ = 0; ///< the first so many follow no tell that still waits for room
    std::size_t marked_ = 0; ///< the first so many were queued before mark()
};

} // namespace muster::transport
