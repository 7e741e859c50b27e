// SPDX-License-Identifier: Apache-2.0
#pragma once
/// LaneWaits: the WaitingRoom of one lane, with its lock. It moves the waiting tells into the lane's queues.
///
/// LaneQueue::has_waiting() is set before a change looks at a queue or a pause, and cleared only after the
/// last waiting tell is queued. So whoever frees room cannot miss a tell that begins to wait, and no plain
/// tell passes one of its flow whose pause is ending.
#include "lane_queue.hpp"
#include "pause_table.hpp"
#include "transport/waiting_room.hpp"
#include <mutex>
#include <vector>

namespace muster::transport {

/// Thread-safe. Its lock is taken after that of WatchMessages, and before those of the queues and the pauses.
/// A PauseTable may be null, which pauses nobody.
class LaneWaits final : private WaitingRoom::Queues {
public:
    LaneWaits(LaneQueue& lane, const WaitingRoom::Limits& limits) noexcept
        : lane_(lane), room_(*this, limits) {}

    /// For a sendable tell that was refused.
    WaitTicket add(const Tell& tell, WaitKind kind, WaitTicket::Done done, PauseTable* pauses);
    /// As TellRoute::when_room.
    result<void> when_room(const Tell& refused, UniqueFunction<void()> callback, const PauseTable* pauses);

    LaneQueue::Ahead ahead_of(Flow flow) const;
    bool has_lines() const;
    /// The paused path or prefix for which a tell has waited longest.
    std::optional<std::string> longest_pause(const PauseTable& pauses) const;
    /// As those of LaneQueue.
    LaneMark mark_tells() const;
    bool place(LaneMark& mark) const;
    /// As that of WaitingRoom. It then admits what fits.
    void send_ahead();

    // --- the Runtime's thread
    /// The queues may have room. It does not wake the writer. True if it has queued a tell.
    bool admit();
    /// As PauseTable::update(), and resumes the calls whose pause ends.
    bool update_pauses(PauseTable& pauses, const wire::PauseRules& rules,
                       const wire::ChangedPatterns& changed);
    /// As that of WaitingRoom.
    std::size_t drop(TellResult result);
    void trim();

private:
    using Call = WaitingRoom::Call;
    enum Queue : WaitingRoom::Queue { InOutbox, Large, BehindLarge };
    enum class ReportsRoom : bool { No, Yes };

    /// Calls `edit` under the lock, admits what fits, and completes the calls that have ended. True if the
    /// writer has more to take.
    template <class Edit>
    bool change(ReportsRoom reports_room, const Edit& edit);
    WaitTicket::Done withdraw(WaitingRoom::Number number);

    // Under mutex_:
    WaitingRoom::Queue queue_of(const Call& call) noexcept override;
    std::optional<TellResult> offer(const Call& call) override;
    std::optional<TellResult> enter(const Call& call);
    LaneQueue::Ahead ahead(Flow flow) const noexcept;
    bool has_room_for(const Call& call);
    bool is_sparse_again(const Call& call);

    LaneQueue& lane_;
    mutable std::mutex mutex_;
    WaitingRoom room_;
    /// One for each tell that was last admitted together: where the tells before it end.
    std::vector<LaneMark> admitted_;
    // Of the running change:
    bool has_admitted_ = false;
    bool has_refilled_outbox_ = false;
    bool wakes_writer_ = false;
};

} // namespace muster::transport
