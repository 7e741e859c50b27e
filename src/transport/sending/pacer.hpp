// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Holds the calls of awaited tells while their lane is ahead of its link (flow-control.md, Pacing).
///
/// The outbox and the queue of large tells each count the bytes that they have ever accepted. Each has a
/// *pace limit* in that count, up to which the link can take bytes now. A call is held until the limit has
/// reached the bytes before its tell. So a single tell never waits, whatever its size, and later tells starve
/// no call.
///
/// Holding calls does not shorten a backlog of plain tells. So a call is held only if awaited tells are a
/// quarter of the backlog or more.
///
/// A lane that stalls has no limit until it moves again, so that its queue still buffers a burst.
#include "large_tells.hpp"
#include "outbox.hpp"
#include "transport/paced_target.hpp"
#include <muster/net/runtime.hpp>

namespace muster::transport {

using muster::detail::HeldCall;

/// The Runtime's thread, unless stated otherwise.
class Pacer {
public:
    /// No call is held longer.
    static constexpr Duration hold_max = std::chrono::seconds{1};
    /// Of the timer that ends holds. A call with a shorter timeout is not held.
    static constexpr Duration check_interval = std::chrono::milliseconds{10};
    /// A lane whose connection or session takes longer to open counts as stalled.
    static constexpr Duration opening_max = std::chrono::milliseconds{500};

    /// The end of the tells that a call waits for.
    struct Position {
        std::uint64_t bytes = 0;
        bool is_in_large_queue = false;
    };
    struct Call {
        HeldCall held;
        Position position;
        std::size_t bytes = 0; ///< of its tell's recipient and payload
        Instant deadline;
    };

    explicit Pacer(LargeTells& large) noexcept : large_(large) {}

    /// Nothing if a tell to `recipient` need not wait. Any thread.
    std::optional<Position> backlog_before(std::string_view recipient) const;
    /// `owner` keeps this object. Beyond Outbox::Limits::waiting_max calls, further ones are not held.
    void hold(Call call, net::Runtime& loop, std::shared_ptr<void> owner);

    /// The link can take `bytes` more than the writer has taken.
    void allow(std::size_t bytes);
    /// Removes the limits until the next allow(), and leaves no timer behind.
    void lift();
    /// When the lane counts as stalled, unless it moves before. Instant::max() while it is idle.
    Instant stalls_at() const noexcept { return stalls_at_; }
    void set_stalls_at(Instant time) noexcept { stalls_at_ = time; }

private:
    struct Calls;

    Outbox& outbox() const noexcept { return large_.outbox(); }
    void release_allowed();
    void check_later(const std::shared_ptr<Calls>& calls);

    LargeTells& large_;
    Instant stalls_at_ = Instant::max();
    std::weak_ptr<Calls> calls_; ///< their timer owns them, so that they do not outlive the Runtime
};

} // namespace muster::transport
