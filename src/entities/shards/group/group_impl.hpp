// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A running shard group: it feeds GroupCore on the Runtime's thread, and connects it to the node, the Router
/// and the Hosting.
///
/// An *input* is a control message, a membership event, a timer or the return of a *call*: the application's
/// begin or end of a shard. Each input is followed by a *tend*, which does what is due and sets the one
/// timer. The group is *finished* when the node's shutdown has ended its part in the protocol, and *stopped*
/// when its handle is destroyed, which may be on any thread. A stopped group takes no input. Only the node's
/// loop touches GroupCore.
#include "../protocol/group_core.hpp"
#include "../protocol/link_withdrawal.hpp"
#include "base/fork.hpp"
#include "entities/shards/activity/type_meter.hpp"
#include "hosting.hpp"
#include "net/timer_slot.hpp"
#include "owed_tells.hpp"
#include "receipt_exchange.hpp"
#include "registry.hpp"
#include "router.hpp"

namespace muster {

namespace detail {
class OwnStalls;
}

namespace sharding {

/// When shards end for good, the groups of a higher rank go first, so that they can still call the others.
struct StopRank {
    bool reaches_hook = false; ///< it has a stop hook, or calls a type that has
    std::size_t callees = 0;   ///< the other types that it calls, directly or not
    bool has_hook = false;
    auto operator<=>(const StopRank&) const = default;
};

} // namespace sharding

class ShardGroup::Impl final : public std::enable_shared_from_this<Impl>, public sharding::Port {
public:
    /// What only the library's own types set.
    struct Extras {
        bool watches_keys = false; ///< for Hosting::may_have_message()
        /// Any member may reply to this node's asks, and they stay pending when their host leaves gracefully.
        bool asks_follow_keys = false;
        /// Order is promised per key and not per shard, so other keys may pass a large ask that waits.
        bool orders_by_key = false;
        /// Of a host. Absent: it takes no shard before on_prepared().
        std::optional<sharding::HostTraits> traits = sharding::HostTraits{sharding::HostKind::Shards};
        sharding::StopRank stop_rank{};
        std::uint64_t nested_fields = 0; ///< as in GroupSettings
        sharding::KeptFor replies_kept_for{};
        sharding::EntitiesOf entities_of{}; ///< for prefetching; needs ShardHost::entities
        sharding::UnloadSome unload_some{};

        // Optional; called on the Runtime's thread.
        std::function<void(sharding::Shard)> on_running{};
        /// Once, before the shards end for good. `is_missed`: other members stay.
        std::function<void(bool is_missed)> on_halted{};
        /// The node leaves or stops, and has shards but no valid lease. Again after each change of the lease.
        std::function<void()> on_lapse_in_stop{};
        /// Whether keys that have not followed their shards still run, or with `expects_owners` are on their
        /// way.
        std::function<bool(bool expects_owners)> holds_keys{};
        std::function<void(const std::string& state)> on_dropped{}; ///< as Port::note_dropped
        std::function<void()> on_unfinished{};                      ///< shards are left after a leave
    };

    Impl(ClusterDaemonHandle& node, ShardGroupOptions options, Extras extras);

    /// As ShardGroup::start, or without `host` as ShardGroup::start_proxy.
    static result<ShardGroup> start_with(Extras extras, ClusterDaemonHandle& node, ShardGroupOptions options,
                                         std::optional<ShardHost> host);
    static sharding::HostQueue& queue_of(const ShardGroup& group, std::size_t shard) noexcept {
        return group.impl_->hosting().queue_of(shard);
    }
    static bool may_have_message(const ShardGroup& group, std::string_view key) noexcept {
        return group.impl_->hosting().may_have_message(key);
    }
    /// True for an empty role.
    static bool has_role(const NodeInternals& node, const std::string& role);

    // Any thread.
    result<void> start(ClusterDaemonHandle& node, std::optional<ShardHost> host);
    void stop();
    ShardGroupStatus status() const;
    const NodeInternals& node() const noexcept { return node_; }
    const ShardGroupOptions& options() const noexcept { return options_; }
    sharding::TypeMeter& meter() const noexcept { return *meter_; }
    sharding::Router& router() noexcept { return *router_; }
    const std::shared_ptr<sharding::OwedTells>& owed_tells() const noexcept { return owed_tells_; }
    sharding::Hosting& hosting() noexcept { return *hosting_; }
    bool is_host() const noexcept { return lease_.has_value(); }
    /// HostTraits::database of its hosts; 0 while that is unknown.
    std::uint64_t database() const noexcept { return database_; }
    /// During the begin of a lost shard: whether no host can be running a key of it.
    bool is_unlent(std::size_t shard) const noexcept { return is_unlent_[shard]; }
    /// See ShardGroupStatus::obstacle.
    void set_obstacle(std::optional<Error> why);
    std::optional<Error> obstacle() const;
    /// The leave fails if this node's messages are lost, even if the whole cluster stops.
    void insist_on_delivery() noexcept { insists_on_delivery_ = true; }
    /// On the Runtime's thread. See Extras::traits.
    void on_prepared(const sharding::HostTraits& traits);
    /// On the Runtime's thread. As Standings::set_withdrawn. A broken link withdraws the host too.
    void set_withdrawn(bool is_withdrawn);
    /// On the Runtime's thread. The entity of a SingletonActor starts after its shard has begun, so its
    /// attempts are counted here, by the rules for begins.
    void on_singleton_start(const std::optional<Error>& failure);
    /// On the Runtime's thread. While stored states do not fit this host, that is its obstacle and it is
    /// withdrawn, whatever set_obstacle() and set_withdrawn() say.
    void set_misfit(std::optional<Error> why);
    /// Any thread.
    std::optional<Error> misfit() const;
    /// On the Runtime's thread. As GroupCore::demand_shards.
    void demand_shards();
    /// On the Runtime's thread. Null until the node is a member.
    const sharding::GroupCore* core() const noexcept { return core_ ? &*core_ : nullptr; }
    /// On the Runtime's thread.
    const sharding::LinkWithdrawal& link_withdrawal() const noexcept { return link_withdrawal_; }

    const ForkStamp fork_stamp{};

private:
    using NodeId = sharding::NodeId;
    using Shard = sharding::Shard;
    class Greeting;

    /// For what is called back on the Runtime's thread: `call(*this, ..)` and then a tend(), unless the group
    /// has stopped.
    template <class Call>
    auto input(Call call) {
        return [weak = weak_from_this(), call = std::move(call)](auto&&... told) mutable {
            const auto self = weak.lock();
            if (!self || self->is_stopped_) return;
            call(*self, std::forward<decltype(told)>(told)...);
            self->wake();
        };
    }

    // group_impl.cpp: inputs and timers
    result<void> listen(ClusterDaemonHandle& node);
    sharding::ReceiptExchange::Listener receipt_listener();
    void wake();
    void tend();
    void poll(Instant now);
    Instant warn_if_unhosted(Instant now);
    void set_timer(Instant due);
    void update_members();
    void follow_failed_starts();
    void on_control(const Delivery& delivery);
    void publish_status();
    void release_loop_state();
    Instant now() const;
    void ensure_on_loop() const;

    // group_leave.cpp: coordinated shutdown
    void add_shutdown_tasks(ClusterDaemonHandle& node);
    void remove_shutdown_tasks();
    void on_shutdown(ShutdownPhase phase, UniqueFunction<void()> done);
    Instant tend_leave(Instant now);
    bool routes_until_exit() const;
    bool routes_for_handlers();
    void send_last_messages(Instant now);
    bool is_running_down() const;
    bool waits_for_owed_tells(Instant now);
    /// Fails the leave if tells are still owed.
    void close_router_for_leave();
    void report_loss(Error loss) const;
    /// As LeaveBacklog::awaited_until().
    Instant confirm_last_messages(Instant now);
    void halt_after_last_messages();
    bool may_send_to(const Impl& other, Instant now) const;
    void note_halt();
    void note_lapse();
    void finish();

    // group_withdrawal.cpp: the withdrawal behind a broken link
    void watch_links(const ClusterDaemonHandle& node);
    void review_links(const MembershipState& state, Instant now);
    Instant tend_withdrawal(Instant now);
    void log_withdrawal() const;

    // group_port.cpp: sharding::Port
    unsigned patience() override { return node_.patience(); }
    bool send(const UniqueAddress& to, const std::string& segment) override;
    void greet(const UniqueAddress& to, const sharding::Profile& own,
               const sharding::SentGreeting& greeting) override;
    void add_peer(const UniqueAddress& peer) override;
    void remove_peer(NodeId peer) override;
    void redirect(Shard shard, const sharding::Redirection& to) override;
    bool redirect_if_idle(Shard shard, const sharding::Redirection& to) override;
    bool has_waiting_messages() override { return router_->buffered_bytes() > 0; }
    bool confirm(const sharding::Receipt& receipt) override { return router_->confirm(receipt); }
    void open_queue(Shard shard, sharding::Stamp stamp) override { hosting_->open_queue(shard, stamp); }
    std::vector<sharding::Mark> handled(Shard shard) override { return hosting_->handled(shard); }
    std::vector<sharding::Mark> close_queue(Shard shard) override { return hosting_->close_queue(shard); }
    std::unique_ptr<sharding::HandoverWindow::Sender> open_handover(NodeId target) override;
    bool has_lease() override;
    void take_over(sharding::Epoch floor) override;
    bool runs_lent_keys() override { return extras_.holds_keys && extras_.holds_keys(false); }
    std::size_t moves_at_once(std::size_t shards) override { return hosting_->moves_at_once(shards); }
    bool has_long_walk() override { return hosting_->has_long_walk(); }
    void call_begin(ShardStart start, bool is_unlent) override;
    void call_end(Shard shard) override;
    void set_running(Shard shard, std::optional<FencingToken> token) override;
    void note_dropped(const std::string& state) override {
        if (extras_.on_dropped) extras_.on_dropped(state);
    }
    void announce(const sharding::Outage& outage) override;
    void report(sharding::Incident incident, const Error& error) override;
    void count(sharding::Tally tally) override;
    void count_move(Duration took) override;

    /// The shard's queue, if `host` is this node and the router can feed it directly.
    sharding::HostQueue* local_queue(Shard shard, NodeId host);

    const NodeInternals node_;
    const ShardGroupOptions options_;
    const std::shared_ptr<sharding::TypeMeter> meter_ = sharding::TypeMeter::of(node_, options_.name);
    const Extras extras_;
    const std::string control_path_;
    const std::string message_path_;
    const std::uint64_t instance_;
    const std::shared_ptr<sharding::OwedTells> owed_tells_ = std::make_shared<sharding::OwedTells>();
    std::atomic<bool> is_stopped_{false};
    std::atomic<bool> insists_on_delivery_{false};
    std::atomic<std::uint64_t> database_{0};
    std::vector<std::atomic<bool>> is_unlent_ = std::vector<std::atomic<bool>>(options_.count); ///< by shard
    std::atomic<bool> is_woken_{false}; ///< a tend() is posted

    // Set by start().
    std::optional<OwnershipLease> lease_; ///< of a host
    std::optional<sharding::Router> router_;
    std::optional<sharding::ReceiptExchange> receipts_;
    std::unique_ptr<sharding::Hosting> hosting_;
    std::shared_ptr<const detail::OwnStalls> own_stalls_; ///< of a host

    // Only start() and stop() use these.
    std::shared_ptr<sharding::GroupRegistry> registry_;
    std::vector<Registration> registrations_;
    SubscriptionHandle member_events_;

    mutable std::mutex status_mutex_;
    ShardGroupStatus status_; ///< the fields that only the Runtime's thread knows
    std::optional<Error> misfit_;

    // The Runtime's thread.
    std::optional<sharding::GroupCore> core_; ///< once the node is a member; its uid may change before
    std::shared_ptr<const MembershipState> membership_;
    std::optional<sharding::HostTraits> traits_ = extras_.traits;
    bool is_withdrawn_ = false; ///< by set_withdrawn()
    sharding::RecentFaults recent_faults_;
    sharding::LinkWithdrawal link_withdrawal_;
    Registration takeover_;
    std::shared_ptr<sharding::HandoverWindows> handover_windows_; ///< from the first move on
    net::TimerSlot timer_;
    Instant polled_at_{};
    std::size_t calls_ = 0; ///< of begin and end that have not returned
    bool lacks_lease_ = false;
    bool may_be_unhosted_ = true; ///< until a host is known, or the warning is logged
    Instant unhosted_warning_at_ = Instant::max();
    std::int64_t running_ = 0;
    std::int64_t gauged_running_ = 0;
    std::int64_t gauged_bytes_ = 0;
    std::vector<UniqueFunction<void()>> shutdown_waiters_;
    ShutdownPhase shutdown_phase_{};        ///< of the last of those
    std::optional<Instant> flush_deadline_; ///< of a leave that has handed over
    std::uint64_t owed_at_last_poll_ = 0;
    bool is_confirmed_ = false;      ///< the owners have handled its last messages
    bool has_joined_rounds_ = false; ///< it routes through the rounds of the leave
    bool has_noted_halt_ = false;
    bool has_noted_lapse_ = false; ///< since the lease last changed
    bool is_finished_ = false;
    sharding::FailedBegins failed_starts_;
    Registration failed_starts_expiry_;
};

namespace sharding {
inline constexpr std::string_view greeting_manifest = "greeting";
inline constexpr std::string_view early_greeting_manifest = "early greeting";
} // namespace sharding

} // namespace muster
