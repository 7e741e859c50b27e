// SPDX-License-Identifier: Apache-2.0
#pragma once
/// HostQueue: calls the application's ShardHost, one call at a time, on one loop or strand.
#include "../protocol/holdings.hpp"
#include "base/call_gate.hpp"
#include "envelope.hpp"
#include "mailbox/mailbox.hpp"
#include "net/time_budget.hpp"
#include "node/node_internals.hpp"
#include "run_table.hpp"
#include "waiting_keys.hpp"
#include <boost/asio/cancellation_signal.hpp>
#include <deque>
#include <muster/node/ownership_lease.hpp>
#include <muster/sharding/shard_group.hpp>
#include <set>

namespace muster::sharding {

class EntityTable;
/// The entities of a shard, or null. Called like ShardHost::receive.
using EntitiesOf = std::function<const EntityTable*(Shard)>;
/// Called once the host's end has succeeded, until it returns the shard's state. That replaces the end's
/// result.
using UnloadSome = std::function<std::optional<std::string>(Shard, net::TimeBudget&)>;

struct HostListener {
    // The Runtime's thread; as the function of GroupCore.
    std::function<void(NodeId sender, Shard, Stamp)> on_stray;
    // Any thread.
    std::function<void(NodeId sender, Receipts)> on_handled;
    std::function<void(Shard, Returned)> on_returned;
    std::function<void()> on_waiting; ///< messages wait for the lease: poll the queues
    std::function<void()> on_retry;   ///< they are tried again
};

/// What the queues of one group have in common. Any thread.
struct HostContext {
    bool has_lease() const noexcept { return lease && lease->is_valid(); }
    /// The token of a running shard, or of the plain begin that this thread is in.
    std::optional<FencingToken> token(std::size_t shard) const noexcept;

    const NodeInternals node;
    const NodeInternals::Messenger messenger;
    const std::string name;
    const std::string path;
    const Duration call_timeout;
    const std::optional<OwnershipLease> lease; ///< a proxy has none, and an empty host
    const HostListener listener;
    const ShardHost host; ///< without its executor
    RunTable table;
    WaitingKeys waiting_keys;
    const EntitiesOf entities_of; ///< optional
    const UnloadSome unload_some; ///< optional
    std::atomic<bool> is_stopped{false};
};

/// Calls of begin and end go ahead of waiting messages. The application's actions keep their order with those
/// calls, and otherwise alternate with messages. Messages wait while the lease is not valid.
/// They wait in mailboxes that run on this queue's loop or strand.
class HostQueue final : public std::enable_shared_from_this<HostQueue> {
public:
    static constexpr std::size_t prefetched_max = 16;
    /// Does as much of a walk over keys as the budget allows. True when the walk is complete.
    using WalkSome = UniqueFunction<bool(net::TimeBudget&)>;

    /// Runs on `loop`, or else on `strand`.
    HostQueue(std::shared_ptr<HostContext> context, std::optional<std::size_t> loop,
              boost::asio::any_io_executor strand);

    ~HostQueue();
    HostQueue(const HostQueue&) = delete;
    HostQueue& operator=(const HostQueue&) = delete;

    // Any thread.
    /// For the application. Drops and counts the action if too many wait.
    bool post(UniqueFunction<void()> action);
    void post_own(UniqueFunction<void()> action);
    /// Tries the messages again that wait for the lease.
    void retry();
    bool waits_for_lease() const noexcept { return waits_for_lease_; }
    /// Whether a walk needs more than one batch, or waits for one that does.
    bool has_long_walk() const noexcept { return has_long_walk_; }
    /// See ~ShardGroup. HostContext::is_stopped is set.
    void stop();

    HostContext& context() const noexcept { return *context_; }
    CallGate& gate() noexcept { return gate_; }
    bool is_on_node_loop() const noexcept { return loop_ == 0U; }
    bool is_on_strand() const noexcept { return !loop_; }
    /// Not on a strand.
    std::size_t loop() const noexcept { return *loop_; }
    Instant now() const;
    /// Makes a Mailbox that runs here, and that stop() closes. Null once the group has stopped.
    template <class Recipient>
    std::shared_ptr<Recipient> make_mailbox() {
        std::unique_lock lock{mutex_};
        if (context_->is_stopped) return nullptr;
        auto mailbox = mail::Mailbox::make<Recipient>(shared_from_this(), join_place());
        keep(mailbox);
        return mailbox;
    }
    /// Counts a message that will not be handled, and fails its ask.
    void fail_not_running(const ReceivedTell& tell, const std::string& why) const;
    void drop(const ReceivedTell& tell, mail::Drop reason) const;
    /// A mailbox has got a message, so the application's actions take turns with it.
    void note_mail() noexcept {
        if (!has_mail_.load(std::memory_order_relaxed)) has_mail_.store(true, std::memory_order_relaxed);
    }

    // The queue's own thread.
    net::TimeBudget time_budget() const noexcept { return net::TimeBudget{runtime_}; }
    /// post_own() in the loop's next iteration, so that a series of actions lets messages and timers in.
    void post_next_batch(UniqueFunction<void()> action);
    /// Runs a walk over the shard's keys after the earlier walks, one batch in each iteration of the loop.
    /// Until it is complete, the shard's call reaches call_timeout only if the executor is stuck.
    void walk(Shard shard, WalkSome some);
    /// Ahead of a message from a mailbox.
    void run_due_actions(const mail::Caller& caller);
    /// Sends it with the other receipts of this batch or job.
    void add_receipt(NodeId sender, const Receipt& receipt);
    /// Counts a remote message. True if prefetch() is due.
    bool needs_prefetch() noexcept { return --until_prefetch_ == 0; }
    /// Starts the cache misses of the entities of the first `tells` side by side.
    void prefetch(std::span<const ReceivedTell> tells);
    /// Whether the node has its lease. If not, the mailboxes are woken later.
    bool may_deliver();
    /// While it is set, a shard's messages wait from its first tell on, and so fill their senders' windows.
    void hold_tells(bool holds);
    bool holds_tells() const noexcept { return holds_tells_; }
    /// When the ask that is being delivered has reached this node. Instant{} stands for now.
    Instant arrived_at() const noexcept { return arrived_at_; }
    /// The shard runs, and may_deliver() has agreed.
    void deliver(ReceivedTell tell, const Envelope& envelope);

    // The Runtime's thread.
    void call_begin(ShardStart start);
    void call_end(Shard shard);
    /// Adds `elapsed` to the age of the calls under way. Cancels and returns those that reach call_timeout.
    /// Waiting for a busy executor counts only until that responds, or another call starts or returns.
    std::vector<Shard> age_calls(Duration elapsed);

private:
    using Signal = std::shared_ptr<boost::asio::cancellation_signal>;
    struct Call {
        Signal signal;
        std::optional<Duration> age; ///< from the first age_calls() that sees it
        bool has_fallback = false;   ///< ShardHost::end_at_timeout is still to be tried
        /// Since its cancellation for that.
        std::optional<Duration> cancelled_for{};
    };
    struct Action {
        UniqueFunction<void()> run;
        bool is_posted = false; ///< by the application
    };
    struct Walk {
        Shard shard = 0;
        WalkSome some;
    };
    using Walks = std::deque<Walk>; ///< a shard's begin and end each add one
    enum class Next : std::uint8_t { Action, Mail, Nothing };

    mail::Place join_place();
    void keep(std::weak_ptr<mail::Mailbox> mailbox);
    std::vector<std::shared_ptr<mail::Mailbox>> mailboxes();
    void submit(UniqueFunction<void()> job);
    void submit_next_batch(UniqueFunction<void()> job);
    void add_action(Action action);
    void run_actions();
    Next run_action();
    void run_walks(const std::shared_ptr<Walks>& walks, Duration time);
    bool advance(Walk& walk, net::TimeBudget& budget);
    void send_receipts();
    void wake_messages();
    void note_thrown(const std::string& what) const;
    void begin(ShardStart start);
    void end(Shard shard);
    void on_async_end(Shard shard, const Signal& signal, const std::exception_ptr& thrown, std::string state);
    void end_at_timeout(Shard shard, const Signal& signal);
    void on_ended(Shard shard, const std::exception_ptr& thrown, std::string state);
    bool unload_some(Shard shard, net::TimeBudget& budget);
    void end_at_stop(Shard shard);
    bool age_fallback(Shard shard, Call& call, Duration elapsed);
    Signal start_call(Shard shard, bool has_fallback = false);
    void finish_call(Shard shard, const std::exception_ptr& thrown, std::string state);
    void probe_executor();
    boost::asio::any_io_executor executor();

    const std::shared_ptr<HostContext> context_;
    const std::optional<std::size_t> loop_; ///< absent on a strand
    net::Runtime* runtime_ = nullptr;       ///< of that loop; valid on its thread
    std::atomic<bool> has_long_walk_{false};
    std::atomic<bool> waits_for_lease_{false};
    std::atomic<bool> has_actions_{false};
    std::atomic<bool> has_mail_{false};
    std::atomic<bool> has_calls_{false}; ///< their coroutines resume only between two jobs

    /// Every call of the application is inside it, and stop() closes it. A call may destroy the group.
    alignas(64) CallGate gate_;
    // The queue's thread.
    std::size_t until_prefetch_ = 1;
    Instant arrived_at_{};
    bool holds_tells_ = false;
    std::weak_ptr<Walks> walks_; ///< their job owns them, so they do not outlive the executor

    std::set<Shard> begun_; ///< inside gate_, or after it has closed; the application is owed their end

    std::mutex mutex_; ///< of everything below; only the runner's locks are taken under it
    boost::asio::any_io_executor strand_;
    std::shared_ptr<mail::ExecutorRunner> runner_; ///< of the mailboxes on the strand
    std::vector<std::weak_ptr<mail::Mailbox>> mailboxes_;
    std::deque<Action> actions_;
    std::size_t posted_ = 0; ///< the application's share of actions_
    std::map<Shard, Call> calls_;
    std::multiset<Shard> walked_;         ///< the shards of walks_
    std::map<NodeId, Receipts> receipts_; ///< by sender; while there are any, a job that sends them is posted
    bool is_scheduled_ = false;           ///< a run_actions() is posted or running
    bool is_probing_ = false;             ///< a probe waits on the executor
    std::optional<Duration> busy_for_;    ///< how long, since the last start or return of a call
};

} // namespace muster::sharding
