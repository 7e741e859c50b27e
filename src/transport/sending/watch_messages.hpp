// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The messages about watches that cannot enter the outbox of their lane (flow-control.md, Order across
/// recipients).
///
/// A notice must follow the last tells of its actor, which may wait for room or travel in fragments. A stream
/// keeps those queues busy for as long as it lasts. So a message remembers what was queued or waiting when it
/// came, and leaves once the writer has taken that. The messages keep their order, and take no room from
/// tells.
#include "large_tells.hpp"
#include "outbox.hpp"
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>
#include <vector>

namespace muster::transport {

/// Thread-safe.
class WatchMessages {
public:
    /// Beyond it, put() refuses, and the node tries again.
    static constexpr std::size_t bytes_max = 2 * 1024 * 1024;

    /// Both must live as long.
    WatchMessages(Outbox& outbox, LargeTells& large) noexcept : outbox_(outbox), large_(large) {}

    /// Queues a sendable message. Only a notice waits for fragmented tells.
    Outbox::Put put(const Tell& message);
    bool any() const noexcept { return bytes_.load(std::memory_order_relaxed) != 0; }

    // --- the writer
    /// The outbox has admitted tells that waited for room.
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
        std::uint64_t waited = 0;      ///< Outbox::Progress::waited at its put()
        std::uint64_t large_calls = 0; ///< LargeTells::calls() at its put()
        std::uint64_t position = 0;    ///< in the outbox; final once it has its place
    };

    // Under mutex_:
    void place_admitted();
    bool is_first_due();
    void pop() noexcept;

    Outbox& outbox_;
    LargeTells& large_;
    std::atomic<std::size_t> bytes_{0}; ///< written under mutex_
    std::mutex mutex_;                  ///< taken before those of large_ and outbox_
    std::deque<Message> messages_;
    std::size_t placed_ = 0; ///< the first so many follow no tell that still waits for room
    std::size_t marked_ = 0; ///< the first so many were queued before mark()
};

} // namespace muster::transport
