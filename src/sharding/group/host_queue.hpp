// SPDX-License-Identifier: Apache-2.0
#pragma once
/// HostQueue: calls the application's ShardHost, one call at a time, on one loop or strand.
#include "../protocol/host.hpp"
#include "envelope.hpp"
#include "node/mailbox/mailbox.hpp"
#include "run_table.hpp"
#include <boost/asio/cancellation_signal.hpp>
#include <deque>
#include <muster/node/ownership_lease.hpp>
#include <muster/node/services.hpp>
#include <muster/sharding/shard_group.hpp>
#include <set>

namespace muster {
class LoopMessaging;
}

namespace muster::sharding {

/// Any thread calls these.
struct HostListener {
    std::function<void(Shard, Returned)> on_returned;
    std::function<void()> on_waiting; ///< messages wait for the lease, or pause a lane: poll the queues
};

/// What the queues of one group have in common. Any thread.
struct HostContext {
    bool has_lease() const noexcept { return lease && lease->is_valid(); }
    /// The token of a running shard, or of the plain begin that this thread is in.
    std::optional<FencingToken> token(std::size_t shard) const noexcept;

    const NodeServices node;
    const std::string name;
    const std::string path;
    const Duration call_timeout;
    const std::optional<OwnershipLease> lease; ///< a proxy has none, and an empty host
    const HostListener listener;
    const ShardHost host; ///< without its executor
    RunTable table;
    std::atomic<bool> is_stopped{false};
};

/// The sequence number of the last message of one sender that one queue has handled.
struct alignas(64) HandledMark {
    std::atomic<std::uint64_t> sequence{0};
};

/// The origin of every letter in a HostQueue.
struct MarkedOrigin : mail::Origin {
    std::shared_ptr<std::vector<HandledMark>> marks; ///< by queue
};

/// Calls of begin and end go ahead of waiting messages. The application's actions keep their order with those
/// calls, and otherwise alternate with messages. Messages wait while the lease has expired.
class HostQueue final : public mail::Mailbox {
public:
    /// Runs on `loop`, or else on `strand`.
    HostQueue(std::shared_ptr<HostContext> context, std::size_t index, std::shared_ptr<LoopMessaging> loop,
              boost::asio::any_io_executor strand);

    // Any thread.
    /// For the application. Drops and counts the action if too many wait.
    bool post(UniqueFunction<void()> action);
    void post_own(UniqueFunction<void()> action);
    /// Tries the message again that waits for the lease.
    void retry();
    bool waits_for_lease() const noexcept { return waits_for_lease_; }
    /// See ~ShardGroup. HostContext::is_stopped is set.
    void stop();

    // The Runtime's thread.
    /// For a queue on that thread, without a copy. False if the message has to be queued.
    bool try_deliver(const ReceivedTell& tell, const Envelope& envelope);
    void call_begin(ShardStart start);
    void call_end(Shard shard);
    /// Call it regularly while pauses_lanes().
    void age_pauses(Duration elapsed);
    /// Adds `elapsed` to the age of the calls under way. Cancels and returns those that reach call_timeout.
    /// Waiting for a busy executor counts only until that responds, or another call starts or returns.
    std::vector<Shard> age_calls(Duration elapsed);

private:
    using Signal = std::shared_ptr<boost::asio::cancellation_signal>;
    struct Call {
        Signal signal;
        std::optional<Duration> age; ///< from the first age_calls() that sees it
    };
    struct Action {
        UniqueFunction<void()> run;
        bool is_posted = false; ///< by the application
    };
    enum class Next : std::uint8_t { Action, Message, Nothing };

    bool handle(const ReceivedTell& tell, const mail::Origin& origin,
                const mail::Caller& caller) noexcept override;
    void drop(const ReceivedTell& tell, const mail::Origin& origin, mail::Drop reason) override;
    void on_lane_paused(const mail::Origin&) override { context_->listener.on_waiting(); }

    std::shared_ptr<HostQueue> self() { return std::static_pointer_cast<HostQueue>(shared_from_this()); }
    void submit(UniqueFunction<void()> job);
    void add_action(Action action);
    void run_actions();
    Next run_action();
    bool deliver(ReceivedTell tell, const Envelope& envelope);
    void fail(const ReceivedTell& tell, std::string_view counter, const std::string& why) const;
    void note_thrown(const std::string& what) const;
    void begin(ShardStart start);
    void end(Shard shard);
    Signal start_call(Shard shard);
    void finish_call(Shard shard, const std::exception_ptr& thrown, std::string state);
    void probe_executor();
    boost::asio::any_io_executor executor();

    const std::shared_ptr<HostContext> context_;
    const std::size_t index_;
    const std::shared_ptr<LoopMessaging> loop_; ///< null on a strand
    const bool is_on_node_loop_;
    std::atomic<bool> waits_for_lease_{false};
    std::atomic<bool> has_actions_{false};
    std::atomic<bool> has_calls_{false}; ///< their coroutines resume only between two jobs

    /// Held during every call of the application. Recursive, because a call may destroy the group. Only
    /// stop() contends for it.
    std::recursive_mutex call_mutex_;
    std::set<Shard> begun_; ///< under call_mutex_; the application is owed their end

    // The Runtime's thread.
    Duration paused_for_{}; ///< since progress() last changed
    std::uint64_t progress_seen_ = 0;

    std::mutex mutex_; ///< of everything below; no other lock is taken under it
    boost::asio::any_io_executor strand_;
    std::deque<Action> actions_;
    std::size_t posted_ = 0; ///< the application's share of actions_
    std::map<Shard, Call> calls_;
    bool is_scheduled_ = false;        ///< a run_actions() is posted or running
    bool is_probing_ = false;          ///< a probe waits on the executor
    std::optional<Duration> busy_for_; ///< how long, since the last start or return of a call
};

} // namespace muster::sharding
