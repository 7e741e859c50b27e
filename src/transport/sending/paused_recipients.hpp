// SPDX-License-Identifier: Apache-2.0
#pragma once
/// PausedRecipients: refuses or keeps the tells to the recipients that a peer has paused, so that those tells
/// take no room in the ordinary lane (flow-control.md, At the sender).
///
/// A call waits here only while its recipient is paused. Waiting tells enter the lane before any thread can
/// see that the pause has ended, so no later tell passes them. A tell counts against the limits here until
/// its call completes, so the lane accepts the tell beyond the lane's own limits.
#include "lane_queue.hpp"
#include "pause_filter.hpp"
#include "waiting_tickets.hpp"
#include "wire/rule_changes.hpp"
#include <map>

namespace muster::transport {

/// Thread-safe.
class PausedRecipients {
public:
    /// The tells that were answered Full, by paused path or prefix.
    using Refusals = std::map<std::string, std::uint64_t, std::less<>>;
    /// The most paths in Refusals. Further paths share one entry.
    static constexpr std::size_t refused_paths_max = 16;

    PausedRecipients(LaneQueue& lane, Lifeline& lifeline);

    bool contains(std::string_view target) const;
    /// The same, and counts the refusal of a tell.
    bool refuses(std::string_view target);
    /// The refusals since the last call.
    Refusals take_refusals();
    /// The paused path or prefix for which a call has waited longest. Empty if none waits.
    std::optional<std::string> longest_awaited() const;
    // As those of LaneQueue, to which they go on unless the recipient is paused.
    void tell_when_room(const Tell& tell, Outbox::Done done);
    result<void> when_room(RoomWaiter waiter);

    /// Takes over those of `rules` that `changed` covers. Returns whether any rule is left.
    bool update_rules(const wire::PauseRules& rules, const wire::ChangedPatterns& changed);
    /// Passes the waiting tells to the lane. Their calls go on waiting, so their senders stay stopped.
    void send_waiting();
    /// Completes the waiting calls, with `result` if their tells were not sent. Returns how many those were.
    std::size_t drop_waiting(TellResult result);

private:
    struct Shares;
    class Call;
    struct Waiting {
        Waiting(const KeptTell& borrowed, std::shared_ptr<Call> its_call)
            : tell(borrowed), call(std::move(its_call)) {}
        KeptTell tell;
        std::shared_ptr<Call> call;
    };

    using Ticket = WaitingTickets::Ticket;
    using Calls = std::map<Ticket, Waiting>;

    // Under mutex_:
    void count_refusal(std::string_view path);
    /// Null if `target` is not paused.
    const wire::PathPattern* pause_of(std::string_view target) const noexcept;
    void send(const Waiting& waiting);
    void release(const Waiting& waiting);

    LaneQueue& lane_;
    Lifeline& lifeline_;
    const std::shared_ptr<Shares> shares_;
    PauseFilter filter_;

    mutable std::mutex mutex_; ///< of everything below
    wire::PauseRules rules_;
    Refusals refusals_;
    Calls sent_; ///< by send_waiting()
    Calls unsent_;
    std::map<Ticket, UniqueFunction<void()>> room_waiters_; ///< at most TellRoute::room_waiters_max
    WaitingTickets tickets_;                                ///< of those three
};

} // namespace muster::transport
