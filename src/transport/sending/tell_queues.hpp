// SPDX-License-Identifier: Apache-2.0
#pragma once
/// TellQueues holds the outgoing queues of all lanes to one address, and chooses the lane for each tell.
/// Separate lanes keep replies and priority tells from waiting behind ordinary tells. A TellRoute points to
/// this object.
#include "lane_queue.hpp"
#include "pause_table.hpp"
#include "transport/common/context.hpp"
#include "wire/ask_path.hpp"
#include "wire/session_frames.hpp"

namespace muster::transport {

/// A lane takes no memory until its first tell. Threads: as LaneQueue.
class TellQueues final : public TellRoute::Target {
public:
    /// `frame_bytes_max`: of a tell that is not fragmented.
    TellQueues(QueueOwner& owner, Context& context, std::size_t frame_bytes_max);
    ~TellQueues() override;

    TellResult tell(const Tell& tell) override {
        if (is_restricted()) [[unlikely]]
            if (const std::optional<TellResult> told = tell_restricted(tell)) return *told;
        if (tell.priority) [[unlikely]]
            return get(wire::Lane::Priority).tell_with_priority(tell);
        return queue_for(tell).tell(tell);
    }
    TellBatchResult tell_batch(std::span<const Tell> tells) override;
    /// As tell(), but neither the lane's limit nor a pause refuses it while the lane holds less than
    /// `bytes_max`. It sends the waiting tells first, so that it passes none.
    TellResult tell_in_burst(const Tell& tell, std::size_t bytes_max);
    /// As tell(), for a message about a watch. Only the node's loop.
    TellResult tell_watch_message(const Tell& message);
    result<void> when_room(const Tell& refused, UniqueFunction<void()> callback) override;
    /// As ClusterTransport::tell_when_room.
    WaitTicket tell_when_room(const Tell& tell, WaitTicket::Done done, WaitKind kind);
    wire::Lane lane_for(const Tell& tell) const noexcept {
        if (tell.priority) [[unlikely]]
            return wire::Lane::Priority;
        if (!tell.reply && !is_reply(tell)) [[likely]]
            return wire::Lane::Ordinary;
        return wire::Lane::Reply;
    }

    /// Whether the peer has paused any recipient.
    bool has_pauses() const noexcept { return (restrictions() & pauses_recipients) != 0; }
    /// Whether the peer leaves, so that the application's tells answer NoRoute. Sequentially consistent,
    /// because a Teller reads it after it has counted its batch.
    bool is_peer_leaving() const noexcept { return (restrictions_.load() & peer_leaves) != 0; }
    /// False if refusal_of() is empty for every tell, and none waits for room.
    bool is_restricted() const noexcept { return restrictions() != 0; }
    /// Whether the recipient of `tell` is paused.
    bool is_paused(const Tell& tell) const {
        return may_be_paused(tell) && paused_->contains(tell.target_path);
    }
    /// The answer to `tell` if its recipient is paused or its node leaves. It counts the refusal.
    std::optional<TellResult> refusal_of(const Tell& tell) const;
    /// When the peer begins to leave, the calls that wait for a paused recipient or for room in the ordinary
    /// lane fail. Runtime's thread.
    void set_peer_leaving(bool is_leaving);
    /// As PauseTable::take_refusals(). Runtime's thread.
    PauseTable::Refusals take_paused_refusals() {
        return paused_ ? paused_->take_refusals() : PauseTable::Refusals{};
    }
    /// As PauseTable::update(). Closed queues take no rules, and neither do those to a peer that
    /// leaves.
    void update_pause_rules(const wire::PauseRules& rules, const wire::ChangedPatterns& changed);
    void clear_pause_rules();
    /// Whether the next update has to cover all rules, because the queues have not kept the earlier ones.
    bool needs_all_pause_rules() const noexcept { return needs_all_pause_rules_; }
    /// The paused path or prefix for which a tell has waited longest.
    std::optional<std::string> longest_awaited_pause();
    /// Sends the tells that wait for paused recipients. Their calls go on waiting, so their senders stay
    /// stopped.
    void send_paused_tells();

    LaneQueue& get(wire::Lane lane) {
        LaneQueue* const queue = find(lane);
        return queue ? *queue : make(lane);
    }
    /// Null if the lane was never used.
    LaneQueue* find(wire::Lane lane) const noexcept { return lanes_[lane].load(std::memory_order_acquire); }
    template <class Visit>
    void for_each(const Visit& visit) const {
        for (const wire::Lane lane : wire::all_lanes)
            if (LaneQueue* const queue = find(lane)) visit(*queue);
    }
    /// The sum of `count(queue)` over the lanes.
    template <class Count>
    std::size_t sum(const Count& count) const {
        std::size_t total = 0;
        for_each([&](LaneQueue& queue) { total += std::invoke(count, queue); });
        return total;
    }
    bool empty() const {
        return sum([](const LaneQueue& queue) { return !queue.empty(); }) == 0;
    }

    /// Starts new streams. Returns what LaneQueue::begin() dropped.
    std::size_t begin(const wire::Agreement& agreement);
    /// In place of begin(), before the first tell, if the queues lead to this node itself.
    void begin_locally() {
        is_fair_ = false;
        begin(wire::agreed_by_all);
    }
    void suspend(bool resumable);
    void resume();
    /// The peer accepts no larger tell.
    void limit(std::uint64_t tell_bytes_max);
    /// Whether limit() was called since begin(). Runtime's thread.
    bool knows_limit() const noexcept { return peer_tell_bytes_max_ != UINT64_MAX; }
    /// While closed, tells answer NoRoute.
    void set_closed(bool closed);
    /// Closes them for good. Any thread; the loop's set_closed() must follow, for those who wait for room.
    void seal();
    /// LaneQueue::sleep() for all lanes.
    bool sleep() const {
        return sum([](LaneQueue& queue) { return !queue.sleep(); }) == 0;
    }
    void wake() const {
        for_each([](LaneQueue& queue) { queue.wake(); });
    }
    void trim() const {
        for_each([](LaneQueue& queue) { queue.trim(); });
    }

private:
    // The bits of restrictions_.
    static constexpr std::uint8_t pauses_recipients = 1;
    static constexpr std::uint8_t peer_leaves = 2;
    /// For LaneQueue::has_waiting(), so that a plain tell needs no load of its own for that.
    static constexpr std::uint8_t waiting_bit(wire::Lane lane) noexcept {
        return static_cast<std::uint8_t>(4U << static_cast<unsigned>(lane));
    }

    std::uint8_t restrictions() const noexcept { return restrictions_.load(std::memory_order_acquire); }
    void set_restriction(std::uint8_t bit, bool is_set) noexcept {
        if (is_set)
            restrictions_ |= bit;
        else
            restrictions_ &= static_cast<std::uint8_t>(~bit);
    }
    /// The path of an ask is never in a slab, so the text of an ActorAddress is not read.
    static bool is_reply(const Tell& tell) noexcept {
        if (muster::detail::ActorSlab::of(tell.target_path.data())) return false;
        return wire::ends_with_number(tell.target_path, tell.ask) || wire::is_ask_path(tell.target_path);
    }
    LaneQueue& queue_for(const Tell& tell) { return get(lane_for(tell)); }
    bool may_be_paused(const Tell& tell) const noexcept {
        return has_pauses() && lane_for(tell) == wire::Lane::Ordinary;
    }
    bool is_refused_for_leave(const Tell& tell) const noexcept;
    PauseTable* pauses_for(const Tell& tell) const noexcept {
        return may_be_paused(tell) ? paused_.get() : nullptr;
    }
    /// Call it after the look at the pauses, whose tells may just have begun to wait for room.
    bool has_waiting() const noexcept { return (restrictions() & ~(pauses_recipients | peer_leaves)) != 0; }
    /// Nothing if the tell may go the usual way.
    std::optional<TellResult> tell_restricted(const Tell& tell);
    TellBatchResult tell_batch_by_lane(std::span<const Tell> tells);
    LaneQueue& make(wire::Lane lane);

    // These come first, because they fill the last word of the base class.
    std::atomic<std::uint8_t> restrictions_{0};
    bool is_fair_ = true; ///< all lanes but the priority lane, unless the queues lead to this node
    bool needs_all_pause_rules_ = true; ///< the Runtime's thread

    QueueOwner& owner_;
    const std::shared_ptr<Lifeline> lifeline_;
    const std::size_t priority_bytes_max_;
    const std::size_t tell_bytes_max_;
    const std::size_t waiting_tells_max_;
    const std::size_t waiting_bytes_max_;
    const std::shared_ptr<ChunkPool> chunks_;
    const Outbox::Limits limits_;
    wire::PerLane<std::atomic<LaneQueue*>> lanes_; ///< owned
    std::unique_ptr<PauseTable> paused_;           ///< made at the first pause, and published by its bit

    BriefMutex mutex_; ///< for the state that a new lane has to catch up with, below
    std::optional<LaneTerms> terms_;
    bool suspended_ : 1 = false;
    bool closed_ : 1 = false;
    bool is_sealed_ : 1 = false;
    std::uint64_t peer_tell_bytes_max_ = UINT64_MAX;
};

} // namespace muster::transport
