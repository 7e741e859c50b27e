// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Worker: calls the application's ShardHost, one call at a time, on its executor.
#include "../protocol/host.hpp"
#include "envelope.hpp"
#include "inbox.hpp"
#include "run_table.hpp"
#include <boost/asio/cancellation_signal.hpp>
#include <muster/node/ownership_lease.hpp>
#include <muster/node/services.hpp>
#include <muster/sharding/shard_group.hpp>

namespace muster::sharding {

/// Calls of begin and end go ahead of waiting messages. The application's actions keep their order with those
/// calls, and otherwise alternate with messages. Messages wait while the lease has expired.
class Worker : public std::enable_shared_from_this<Worker> {
public:
    /// Any thread calls these.
    struct Listener {
        std::function<void(Shard, Returned)> on_returned;
        std::function<void()> on_stalled; ///< poll wake() until is_stalled() is false
    };

    /// A proxy has no lease and an empty host.
    Worker(NodeServices node, const ShardGroupOptions& options, std::string path, ShardHost host,
           std::optional<OwnershipLease> lease, Listener listener);

    // Any thread.
    bool runs(std::size_t shard) const noexcept;
    std::optional<FencingToken> token(std::size_t shard) const noexcept;
    bool has_lease() const noexcept { return lease_ && lease_->is_valid(); }
    const RunTable& table() const noexcept { return table_; }
    std::size_t entities() const;
    /// For the application. Drops and counts the action if too many wait.
    bool post(UniqueFunction<void()> action);
    void post_own(UniqueFunction<void()> action);
    void wake();
    bool has_waiting_messages() const noexcept { return !inbox_.is_empty(); }
    bool is_stalled() const noexcept { return is_stalled_; }
    /// See ~ShardGroup.
    void stop();

    // The Runtime's thread.
    void receive(const Delivery& delivery, const Handled& handled);
    void set_running(Shard shard, std::optional<FencingToken> token) noexcept { table_.set(shard, token); }
    void call_begin(ShardStart start);
    void call_end(Shard shard);
    bool pauses_senders() const noexcept { return inbox_.has_pauses(); }
    void age_pauses(Duration elapsed) { inbox_.age_pauses(elapsed); }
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

    void schedule();
    void run_slice();
    bool has_suspended_call();
    void probe_executor();
    bool run_job();
    bool run_action();
    bool run_message();
    bool deliver(ReceivedTell tell, const Handled& handled);
    void drop(const Delivery& delivery, std::string_view counter, const std::string& why) const;
    void note_thrown(const std::string& what) const;
    void begin(ShardStart start);
    void end(Shard shard);
    Signal start_call(Shard shard);
    void finish_call(Shard shard, const std::exception_ptr& thrown, std::string state);
    boost::asio::any_io_executor executor();

    const NodeServices node_;
    const std::string name_;
    const std::string path_;
    const Duration call_timeout_;
    const bool has_executor_;
    const std::optional<OwnershipLease> lease_;
    const Listener listener_;
    ShardHost host_; ///< its executor is moved to strand_
    RunTable table_;
    Inbox inbox_;
    std::atomic<bool> is_stopped_{false};
    std::atomic<bool> is_stalled_{false};
    bool is_message_next_ = false; ///< only slices use it

    /// Held during every call of the application, and for taking from inbox_. Recursive, because a call may
    /// destroy the group.
    std::recursive_mutex call_mutex_;
    std::vector<bool> has_begun_; ///< under call_mutex_; whether the application is owed an end
    bool is_delivering_ = false;  ///< under call_mutex_; the front of inbox_ is in use
    mutable std::mutex entities_mutex_;

    std::mutex mutex_; ///< of everything below; no other lock is taken under it
    boost::asio::any_io_executor strand_;
    std::deque<Action> actions_;
    std::size_t posted_ = 0; ///< the application's share of actions_
    std::map<Shard, Call> calls_;
    bool is_scheduled_ = false;
    bool is_probing_ = false;          ///< a probe waits on strand_
    std::optional<Duration> busy_for_; ///< how long, since the last start or return of a call
};

} // namespace muster::sharding
