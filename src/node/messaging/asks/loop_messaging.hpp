// SPDX-License-Identifier: Apache-2.0
#pragma once
/// LoopMessaging holds the mailboxes, asks and timers of one loop. The node's loop and each worker have their
/// own LoopMessaging, so that replies and timers complete on the loop that waits for them.
#include "asks.hpp"
#include "mailbox/inbox.hpp"
#include "member_uids.hpp"
#include "net/blocking_watch.hpp"
#include "net/loop_holds.hpp"
#include "net/runtime_gate.hpp"
#include "net/timer_slot.hpp"
#include "node/messaging/common/future_watch.hpp"
#include "node/messaging/common/later_calls.hpp"
#include <atomic>
#include <memory>
#include <optional>
#include <vector>

namespace muster {

class AskPort;

/// Thread-safe, except where a comment names the loop's thread.
class LoopMessaging : public std::enable_shared_from_this<LoopMessaging> {
public:
    /// The number of an ask names the loop that waits for its answer, from this bit on.
    static constexpr unsigned loop_shift = 53;
    static constexpr std::size_t loop_of_ask(std::uint64_t number) noexcept {
        return (number >> loop_shift) % (2 * net::Runtime::workers_max);
    }

    /// `index` is 0 for the node's loop, and 1 + i for worker i. `first_ask` is random.
    LoopMessaging(net::Runtime& runtime, std::shared_ptr<RuntimeGate> node, std::size_t index,
                  std::uint64_t first_ask, Asks::FailureObserver observer,
                  std::shared_ptr<AskDiagnosis> diagnosis);

    /// False once the loop is closed; for the node's loop, once the node has ended.
    bool post(UniqueFunction<void()> action) const;
    /// Whether the calling thread is running this loop, and the loop is not closed.
    bool is_running_here() const;
    /// As ClusterDaemonHandle::call_after. `callback` must not throw.
    Registration call_after(Duration delay, SyncFunction<void()> callback);
    /// Destroys `token` after `time`, or when the node stops or the loop closes. One token at a time. The
    /// loop's thread.
    void keep_for(Duration time, mail::Token token);

    /// The ask's number; nothing, and `asker` is left, when too many wait.
    std::optional<std::uint64_t> add_ask(const ActorAddress& to, const PublishedState& members,
                                         Instant deadline, Asks::Asker& asker, Asks::Kind kind,
                                         bool is_local = false, Asks::Receipt receipt = {});
    std::pair<Asks::Asker, Instant> withdraw_ask(std::uint64_t number);
    /// Inside the node's gate.
    void count_local_asks() { asks_.count_local(); }
    /// This node, with a reference count that no other loop uses. The loop's thread.
    const UniqueAddress& self(const PublishedState& members);
    /// As Asks::set_ticket.
    void set_ticket(std::uint64_t number, const WaitTicket& ticket);
    bool is_ask_pending(std::uint64_t number);
    void fail_ask(std::uint64_t number, Error why);
    /// The loop's thread.
    void answer(std::uint64_t number, const ReceivedTell& tell, const AskPort& port);
    /// Calls `fail` on this loop if any ask waits, after the answers that have arrived. The thread of the
    /// node's loop.
    void fail_asks(std::function<void(Asks&)> fail);
    bool has_fail_fast_asks() const { return asks_.has_fail_fast(); }
    /// As Asks::on_awaited.
    void on_awaited(std::function<void(std::vector<Address>)> observer) {
        asks_.on_awaited(std::move(observer));
    }
    /// As MemberUids::is_unreachable.
    bool is_unreachable(const PublishedState& members, const ActorAddress& to) {
        return uids_.is_unreachable(members, to);
    }
    bool is_suspected(const PublishedState& members, const ActorAddress& to) {
        return uids_.is_suspected(members, to);
    }
    /// Of a worker, before the node starts: makes answers().
    void open_answers(const AskPort& port);
    /// Of a worker: takes the answers to its asks there.
    const std::shared_ptr<mail::Mailbox>& answers() const noexcept { return answers_; }

    /// From now on a worker's tells answer NoRoute.
    void refuse_tells() noexcept {
        refuses_tells_ = true;
        room_waker_->wake();
    }
    bool refuses_tells() const noexcept { return refuses_tells_.load(std::memory_order_relaxed); }
    /// Fails the asks, and ends the timers. The thread of the node's loop.
    void stop();
    bool is_stopped() const noexcept { return is_stopped_.load(std::memory_order_relaxed); }

    const std::shared_ptr<mail::Inbox>& inbox() const noexcept { return inbox_; }
    /// Of a worker, for its tells that wait for the mailboxes of this node.
    const std::shared_ptr<mail::RoomWaker>& room_waker() const noexcept { return room_waker_; }
    const boost::asio::any_io_executor& executor() const noexcept { return executor_; }
    /// Where the application's operations complete by default. It may outlive the loop.
    const boost::asio::any_io_executor& lasting_executor() const noexcept { return lasting_executor_; }
    /// As LoopHolds::take(). The loop's thread.
    std::shared_ptr<const void> hold() const noexcept { return holds_.take(); }
    /// As Completable::context().
    const void* context() const noexcept { return context_; }
    std::size_t index() const noexcept { return index_; }
    /// Reports code that blocks the node's loop. On a worker the result watches nothing.
    net::BlockingWatch blocking_watch() const noexcept { return blocking_watch_; }

private:
    class Answers;

    // The loop's thread.
    void expire_asks();
    void make_later_calls();
    void end_timers();

    net::Runtime& runtime_; ///< valid on its own thread
    const std::shared_ptr<RuntimeGate> gate_;
    const boost::asio::any_io_executor executor_;
    const boost::asio::any_io_executor lasting_executor_;
    const void* const context_;
    const net::LoopHolds& holds_; ///< valid on the loop's thread
    const std::size_t index_;
    const net::BlockingWatch blocking_watch_ =
        index_ == 0 ? net::BlockingWatch{runtime_} : net::BlockingWatch{};
    const std::shared_ptr<mail::Inbox> inbox_;
    const std::shared_ptr<mail::RoomWaker> room_waker_ = std::make_shared<mail::RoomWaker>(index_);
    std::shared_ptr<mail::Mailbox> answers_; ///< set by open_answers()
    FutureWatch futures_;
    MemberUids uids_;
    Asks asks_;
    std::atomic<bool> refuses_tells_{false};
    std::atomic<bool> is_stopped_{false};

    // The loop's thread.
    UniqueAddress self_;
    std::uint64_t self_version_ = 0;
    net::TimerSlot ask_timer_;
    net::TimerId keep_timer_ = net::TimerId::None; ///< it may have fired
    LaterCalls later_calls_;
    net::TimerSlot later_timer_;
    bool are_later_calls_paused_ = false; ///< their time budget is used up until later_timer_ fires
};

/// By LoopMessaging::index().
using Loops = std::vector<std::shared_ptr<LoopMessaging>>;

/// After a change that may give a waiting local tell another recipient, or another answer than Full.
inline void wake_local_tells(const Loops& loops) noexcept {
    for (std::size_t worker = 1; worker < loops.size(); ++worker) loops[worker]->room_waker()->wake();
}

} // namespace muster
