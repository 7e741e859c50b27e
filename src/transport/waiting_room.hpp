// SPDX-License-Identifier: Apache-2.0
#pragma once
/// WaitingRoom: the tells for one destination that are not accepted yet (flow-control.md, The waiting room).
///
/// Each flow has a *line*, and only the first tell of a line is offered, so a flow keeps its order. The lines
/// that wait for one queue are served in the order of arrival. A tell to a paused recipient joins its line
/// only when the pause ends, so it holds up nobody.
///
/// A call counts against the limits until it ends. It ends exactly once: in take_ended() or in withdraw().
#include "base/ask_reserve.hpp"
#include "flow.hpp"
#include "wire/rule_changes.hpp"
#include <functional>
#include <list>
#include <map>
#include <muster/transport/transport.hpp>
#include <optional>
#include <set>

namespace muster::transport {

/// It has no lock and no clock, and calls no callback.
class WaitingRoom {
public:
    /// Names a call. It is never 0.
    using Number = std::uint64_t;
    /// Counts the tells that have joined a line.
    using Turn = std::uint64_t;
    /// Stands for the room that a tell needs. Tells that need different ones do not wait for each other.
    using Queue = std::uint64_t;

    enum class Kind : std::uint8_t {
        Tell,
        Ask,
        Reply, ///< as WaitKind::Reply
        Room,  ///< of TellRoute::when_room: nothing is sent, and nobody waits behind it
    };
    /// Of tells and asks together. A recipient that holds little may exceed them (shares.md).
    struct Limits {
        std::size_t tells_max = 0;
        std::size_t bytes_max = 0;
    };

    class Call;
    /// Make and destroy them outside of every lock, because a payload may be large or have an owner.
    using Calls = std::list<Call>;
    /// The result of the call, or nothing if it has to wait.
    using Offer = std::function<std::optional<TellResult>(const Call&)>;

    /// What the tells wait for.
    class Queues {
    public:
        virtual ~Queues() = default;
        /// The answer may change while the call waits.
        virtual Queue queue_of(const Call& call) noexcept = 0;
        /// As Offer, for a tell whose turn has come.
        virtual std::optional<TellResult> offer(const Call& call) = 0;
    };

    /// Of one admit(). The next one goes on with the following queue.
    static constexpr std::size_t refusals_max = 256;

    WaitingRoom(Queues& queues, const Limits& limits) noexcept : queues_(queues), limits_(limits) {}
    WaitingRoom(const WaitingRoom&) = delete;
    WaitingRoom& operator=(const WaitingRoom&) = delete;

    /// One call, with a copy of `tell`.
    static Calls call_to_send(const Tell& tell, WaitKind kind, WaitTicket::Done done);
    /// One call of Kind::Room.
    static Calls call_for_room(const Tell& refused, UniqueFunction<void()> callback);
    static Error too_many_calls_for_room();

    /// Whether add() would take it. `pause` is the paused path or prefix that covers its recipient.
    bool may_wait(const Tell& tell, WaitKind kind, const std::optional<std::string>& pause = {}) const;
    /// Takes the only call of `one`. Returns 0 and leaves it, if it may not wait.
    Number add(Calls& one, const std::optional<std::string>& pause = {});
    /// Returns the call, whose tell is then never sent. Empty if it is too late for that. A call whose tell
    /// was sent ahead of a pause ends with Queued.
    Calls withdraw(Number number) noexcept;

    /// Offers the first tells until each queue has refused one, or refusals_max have. True if any has left.
    bool admit();
    /// Ends the calls of Kind::Room that are not paused, and for which `has_room` holds.
    void report_room(const std::function<bool(const Call&)>& has_room);
    /// Ends the pause of the calls that `changed` covers, unless `is_paused(path)`. It visits no others.
    /// Each tell joins its line if `enter` has no result for it.
    void resume(const wire::ChangedPatterns& changed, const std::function<bool(std::string_view)>& is_paused,
                const Offer& enter);
    /// Lets all tells to paused recipients go on. Their calls still end only with the pause.
    void send_ahead(const Offer& enter);
    /// Ends the waiting tells with `result`, and returns their number. Replies outlast Unreachable.
    std::size_t drop(TellResult result) noexcept;
    /// In the order in which they have ended.
    Calls take_ended() noexcept { return std::exchange(ended_, {}); }

    bool has_line(Flow flow) const noexcept { return has(lines_, static_cast<std::uint64_t>(flow)); }
    bool is_awaited(Queue queue) const noexcept { return has(firsts_, queue); }
    bool has_lines() const noexcept { return !in_line_.empty(); }
    std::size_t line_count() const noexcept { return firsts_.size(); }
    /// False if admit(), report_room() and take_ended() have nothing to do.
    bool waits_for_room() const noexcept { return has_lines() || !for_room_.empty() || !ended_.empty(); }
    Turn next_turn() const noexcept { return next_turn_; }
    /// All tells with an earlier turn were accepted, dropped or withdrawn.
    Turn oldest_turn() const noexcept;
    /// The tell that has waited longest for the end of a pause. Null if there is none.
    const Tell* longest_paused() const noexcept;

private:
    using Place = Calls::iterator;
    using Order = std::map<std::pair<std::uint64_t, Turn>, Place>;
    using ByPath = std::multimap<wire::PathPattern, Place, wire::PatternOrder>;

    static bool has(const Order& order, std::uint64_t key) noexcept;
    bool fits(Kind kind, const Tell& tell, std::size_t bytes, const std::optional<std::string>& pause) const;
    void charge(Place call);
    void move(Place call, Calls& to) noexcept;
    void join_line(Place call);
    void leave_line(Place call) noexcept;
    void make_first(Order::node_type node, Place call) noexcept;
    void let_go(Place call, const Offer& enter);
    void settle(Place call, TellResult result) noexcept;
    void end(Place call, TellResult result, Calls& to) noexcept;

    Queues& queues_;
    const Limits limits_;

    // Each call is in one of these lists.
    Calls in_line_; ///< by turn
    Calls paused_;
    Calls sent_ahead_; ///< accepted, and still paused
    Calls for_room_;
    Calls paused_for_room_; ///< at most TellRoute::room_waiters_max together with for_room_
    Calls ended_;

    std::map<Number, Place> by_number_;
    Order lines_;   ///< in_line_ by flow
    Order firsts_;  ///< the first of each line, by queue
    ByPath pauses_; ///< the calls whose recipient is paused, by the path of its handler
    std::set<std::pair<Instant, Number>> asks_; ///< by the time at which they began
    PartyHoldings<NamedParty> tells_;
    PartyHoldings<NamedParty> bytes_;
    /// One tell whose bytes do not fit may wait outside bytes_, if it is more than its recipient has there.
    /// Otherwise a tell above the limit and the tells beside it would refuse each other. 0 if there is none.
    Number uncharged_ = 0;
    Number last_number_ = 0;
    Turn next_turn_ = 0;
    Queue next_queue_ = 0; ///< where admit() goes on
};

class WaitingRoom::Call {
public:
    Call(const KeptTell& borrowed, std::size_t frame_bytes, Kind kind, WaitTicket::Done done)
        : tell_(borrowed), bytes_(frame_bytes), kind_(kind), flow_(flow_of(tell().target_path)),
          done_(std::move(done)) {}

    /// Of Kind::Room, only its target.
    const Tell& tell() const noexcept { return tell_.view(); }
    /// Of the plain frame.
    std::size_t bytes() const noexcept { return bytes_; }
    Flow flow() const noexcept { return flow_; }
    WaitTicket::Done take_done() noexcept { return std::move(done_); }
    /// Once it has ended: calls its callback with its result.
    UniqueFunction<void()> take_completion() {
        return [done = take_done(), result = result_]() mutable { done(result); };
    }

private:
    friend class WaitingRoom;

    const KeptTell tell_;
    const std::size_t bytes_;
    const Kind kind_;
    const Flow flow_;
    WaitTicket::Done done_;
    TellResult result_{};
    bool is_in_tells_ = false;
    bool is_in_bytes_ = false;
    Calls* list_ = nullptr;
    Number number_ = 0;
    NamedParty party_ = 0;
    Turn turn_ = 0;
    Queue queue_ = 0; ///< while it is the first of its line
    std::optional<ByPath::iterator> pause_;
};

} // namespace muster::transport
