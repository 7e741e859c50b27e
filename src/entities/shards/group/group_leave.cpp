// SPDX-License-Identifier: Apache-2.0
/// A shard group in coordinated shutdown: it hands its shards over, routes for the work that the node has
/// accepted, delivers its last messages, and then says goodbye.
#include "group_impl.hpp"
#include "node/leave_steps.hpp"
#include <algorithm>
#include <array>

namespace muster {
namespace {

/// The first starts the hand-over, the second gives it the time of a leave, and the third ends what is left.
/// The fourth reports a group that has not finished by then.
constexpr std::array group_shutdown_phases = {ShutdownPhase::ClusterShardingShutdownRegion,
                                              ShutdownPhase::ClusterExiting, ShutdownPhase::ClusterShutdown,
                                              ShutdownPhase::BeforeActorSystemTerminate};
constexpr std::chrono::milliseconds confirm_poll_interval{2};

bool is_asked_to_leave(const NodeInternals& node) {
    const auto reason = node.snapshot().shutdown_reason;
    return reason == ShutdownReason::Requested || reason == ShutdownReason::Leaving;
}

} // namespace

void ShardGroup::Impl::add_shutdown_tasks(ClusterDaemonHandle& node) {
    // The node also destroys its callbacks if the Runtime goes first. No ask may outlive its executor.
    const std::shared_ptr<void> at_end{nullptr, [weak = weak_from_this()](void*) {
                                           const auto self = weak.lock();
                                           if (!self) return;
                                           self->router_->close({Errc::closed,
                                                                 "shard group " + self->options_.name,
                                                                 "this node has stopped"});
                                           self->router_->drop_buffered();
                                       }};
    node.on_stopped([at_end](ShutdownReason) {});
    // The last of the phases may be disabled or skipped, and the process may exit before it.
    node_.on_exit(message_path_, [weak = weak_from_this()] {
        const auto self = weak.lock();
        if (self && !self->is_stopped_ && !self->is_finished_) self->finish();
    });
    for (const ShutdownPhase phase : group_shutdown_phases)
        node.add_shutdown_task(phase, message_path_,
                               [weak = weak_from_this(), phase](UniqueFunction<void()> done) {
                                   const auto self = weak.lock();
                                   if (!self || self->is_stopped_) return done();
                                   self->on_shutdown(phase, std::move(done));
                               });
}

void ShardGroup::Impl::remove_shutdown_tasks() {
    node_.on_exit(message_path_, {});
    for (const ShutdownPhase phase : group_shutdown_phases) node_.remove_shutdown_task(phase, message_path_);
}

void ShardGroup::Impl::on_shutdown(ShutdownPhase phase, UniqueFunction<void()> done) {
    ensure_on_loop();
    // Only a hand-over is worth the long timeout of cluster-exiting, not an executor that is stuck.
    if (is_finished_ || (phase == ShutdownPhase::ClusterExiting && core_ && core_->is_halted()))
        return done();
    shutdown_waiters_.push_back(std::move(done));
    shutdown_phase_ = phase;
    update_members();
    if (!core_ || phase == ShutdownPhase::BeforeActorSystemTerminate) return finish();
    if (is_asked_to_leave(node_) && phase != ShutdownPhase::ClusterShutdown)
        core_->leave();
    else
        core_->halt();
    wake();
}

Instant ShardGroup::Impl::tend_leave(Instant now) {
    if (is_finished_ || !core_) return Instant::max();
    if (core_->has_ended()) finish();
    if (shutdown_waiters_.empty()) return Instant::max();
    if (core_->is_halted() && flush_deadline_) {
        // The entities of the last host handle their backlog before their shards end.
        const Instant end = node_.leave_steps().last_shards_end(*flush_deadline_ - options_.drain_timeout);
        if (now < end) return end;
        finish();
    }
    if (core_->is_halted() || flush_deadline_ || !core_->has_handed_over(now)) return Instant::max();

    const auto may_send = [this, now](const auto& group) { return group->may_send_to(*this, now); };
    if (std::ranges::any_of(sharding::GroupRegistry::groups(node_), may_send))
        return now + confirm_poll_interval;
    if (routes_until_exit()) {
        for (auto& done : std::exchange(shutdown_waiters_, {})) done();
        return Instant::max();
    }
    if (routes_for_handlers()) return now + confirm_poll_interval;
    send_last_messages(now);
    return Instant::max();
}

/// The rounds of a leave follow the tasks of cluster-exiting. So a group that routes through them ends its
/// task, and the leave waits for the group afterwards.
bool ShardGroup::Impl::routes_for_handlers() {
    detail::LeaveSteps& leave = node_.leave_steps();
    const bool has_staying_host = core_->has_staying_host();
    const bool joins_rounds = has_staying_host && shutdown_phase_ == ShutdownPhase::ClusterExiting;
    if (joins_rounds && leave.has_handlers() && !std::exchange(has_joined_rounds_, true)) {
        for (auto& done : std::exchange(shutdown_waiters_, {})) done();
        shutdown_waiters_.push_back(leave.add_router());
    }
    return leave.needs_routing(options_.name, joins_rounds);
}

void ShardGroup::Impl::send_last_messages(Instant now) {
    flush_deadline_ = now + options_.drain_timeout;
    owed_tells_->close();
    if (owed_tells_->count() == 0) close_router_for_leave();

    const auto awaited_until = [weak = weak_from_this()](Instant at) {
        const auto self = weak.lock();
        return self && self->is_running_down() ? self->confirm_last_messages(at)
                                               : detail::LeaveBacklog::finished;
    };
    node_.leave_steps().work_off(
        detail::backlog_of("the last messages to shard group " + options_.name, awaited_until),
        [weak = weak_from_this()] {
            const auto self = weak.lock();
            if (self && self->is_running_down()) self->halt_after_last_messages();
        });
}

bool ShardGroup::Impl::is_running_down() const {
    return !is_stopped_ && !is_finished_ && core_ && !core_->is_halted();
}

/// A busy key admits no tell until it has worked off its backlog, and shows no progress meanwhile. So only
/// the leave's budget ends the wait while a host stays. The last host needs that time to end its shards.
bool ShardGroup::Impl::waits_for_owed_tells(Instant now) {
    if (router_->is_closed()) return false;
    const std::uint64_t owed = owed_tells_->count();
    if (std::exchange(owed_at_last_poll_, owed) != owed || core_->expects_owners(now))
        flush_deadline_ = now + options_.drain_timeout;
    if (owed == 0) close_router_for_leave();
    return owed != 0;
}

void ShardGroup::Impl::close_router_for_leave() {
    if (router_->is_closed()) return;
    owed_tells_->close();
    const std::string subject = "shard group " + options_.name;
    if (const std::uint64_t owed = owed_tells_->count(); owed != 0)
        report_loss(
            {Errc::timed_out, subject,
             std::to_string(owed) + " tells of durable turns were not sent in time, and are dropped"});
    router_->close({Errc::closed, subject, "this node has left it"});
}

void ShardGroup::Impl::report_loss(Error loss) const {
    node_.log(LogLevel::Error, "sharding.leave.incomplete",
              {{"group", options_.name}, {"cause", loss.message()}});
    if (core_) node_.fail_leave(std::move(loss)); // else the node was never a member
}

/// The node still takes part, so its last messages follow their shards.
Instant ShardGroup::Impl::confirm_last_messages(Instant now) {
    update_members();
    if (waits_for_owed_tells(now)) return *flush_deadline_;
    is_confirmed_ = router_->confirm_all(!core_->expects_owners(now));
    // An unreachable owner returns or is removed, and the leave cannot complete before that anyway.
    if (core_->has_accused_host()) flush_deadline_ = now + options_.drain_timeout;
    if (is_confirmed_) core_->note_sent_all();
    wake();
    return is_confirmed_ && !core_->expects_messages() ? detail::LeaveBacklog::finished : *flush_deadline_;
}

void ShardGroup::Impl::halt_after_last_messages() {
    close_router_for_leave();
    is_confirmed_ = is_confirmed_ || router_->confirm_all(true); // finish() deals with those without an owner
    if (!is_confirmed_) node_.count("sharding.drain.timed_out");
    core_->halt();
    wake();
}

/// Callers stop choosing a node only when it is Leaving, so the group lets the leave begin and ends in
/// cluster-exiting. The last host cannot: the tasks of later phases rely on its shards having ended.
bool ShardGroup::Impl::routes_until_exit() const {
    return shutdown_phase_ == ShutdownPhase::ClusterShardingShutdownRegion && core_ && !core_->has_shards() &&
           node_.config().shutdown_phase(ShutdownPhase::ClusterExiting).enabled &&
           node_.leave_steps().has_handlers();
}

/// The shards of one group may send to another until they have ended.
bool ShardGroup::Impl::may_send_to(const Impl& other, Instant now) const {
    if (shutdown_waiters_.empty() || !core_) return false;
    if (core_->has_shards() && extras_.stop_rank > other.extras_.stop_rank) return true;
    if (core_->is_halted()) return false;
    return !core_->has_handed_over(now) ||
           (extras_.holds_keys && extras_.holds_keys(core_->expects_owners(now)));
}

void ShardGroup::Impl::note_halt() {
    if (!extras_.on_halted || !core_ || !core_->is_halted() || std::exchange(has_noted_halt_, true)) return;
    extras_.on_halted(!core_->has_stopped_with_cluster());
}

/// A leaver cannot tell whether its successors are dead, so it goes on waiting for them. If they are, it is
/// downed, which ends its lease. A halted group without a lease discards its shards at once.
void ShardGroup::Impl::note_lapse() {
    if (!extras_.on_lapse_in_stop || !core_ || !core_->has_shards()) return;
    const bool is_stopping = core_->is_halted() ? !hosting_->has_lease_expired() : core_->is_leaving();
    if (is_stopping && !hosting_->has_lease() && !std::exchange(has_noted_lapse_, true))
        extras_.on_lapse_in_stop();
}

void ShardGroup::Impl::finish() {
    is_finished_ = true;
    takeover_.end();
    set_timer(Instant::max());
    const std::string subject = "shard group " + options_.name;
    const bool is_refused = core_ && core_->refusal();
    const bool leaves = flush_deadline_ || is_asked_to_leave(node_);
    owed_tells_->close();
    if (leaves && owed_tells_->count() != 0) close_router_for_leave();
    router_->close(is_refused ? *core_->refusal() : Error{Errc::closed, subject, "this node has stopped"});
    if (core_ && !core_->is_halted()) { // the shutdown was cut short
        if (leaves) core_->leave();
        core_->halt();
    }
    note_halt();
    if (auto failure = core_ ? core_->leave_failure() : std::nullopt) report_loss(*std::move(failure));
    // A cluster that stops as a whole loses its states in memory anyway, but must not lose those of a store.
    if (leaves && core_ && core_->has_shards() && extras_.on_unfinished) extras_.on_unfinished();
    const bool is_unconfirmed = !is_confirmed_ && (flush_deadline_ || router_->has_unconfirmed());
    const std::size_t dropped = router_->drop_buffered();
    // Nobody is left to miss the messages of a cluster that stops as a whole.
    const bool owes_messages =
        leaves && (insists_on_delivery_ || !(core_ && core_->has_stopped_with_cluster()));
    if (dropped > 0 && owes_messages)
        report_loss({Errc::unreachable, subject,
                     std::to_string(dropped) + " buffered messages found no owner, and are dropped"});
    else if (is_unconfirmed && owes_messages)
        report_loss({Errc::timed_out, subject,
                     "an owner has not confirmed this node's last messages, which may be lost"});
    const bool is_stuck = core_ && (!core_->has_ended() || hosting_->waits_for_lease());
    if (owes_messages && is_stuck && hosting_->has_waiting_messages())
        report_loss(
            {Errc::timed_out, subject, "received messages were not handled in time, and are dropped"});
    for (auto& done : std::exchange(shutdown_waiters_, {})) done();
}

} // namespace muster
