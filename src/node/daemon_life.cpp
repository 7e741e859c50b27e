// SPDX-License-Identifier: Apache-2.0
/// The start and the end of a daemon: it connects the lease and the shutdown to the core and the transport.
#include "base/mutants.hpp"
#include "daemon_impl.hpp"
#include "messaging/mailbox_flush.hpp"
#include "metadata/service.hpp"
#include "node/common/downing.hpp"
#include "node/common/exit_deadline.hpp"
#include "node/common/peer_contact.hpp"
#include "ownership/service.hpp"
#include <algorithm>
#include <set>
#include <string>
#include <string_view>

namespace muster {
namespace {

/// A node that never was a member may still have tells in flight over established links.
constexpr std::chrono::milliseconds stranger_shutdown_timeout{250};
/// Mailboxes get this long for the last tells, even if the transport has used all of its time.
constexpr std::chrono::milliseconds last_tells_time_min{250};
/// The flush of a leave ends this long before an exit deadline, or after half of the time if that is later.
/// The removal and the last phases have yet to follow.
constexpr std::chrono::seconds leave_flush_exit_reserve{5};
/// It also ends this long before its phase does, whose timeout may cut the shutdown short.
constexpr std::chrono::milliseconds leave_flush_phase_reserve{100};
/// Shard groups route for a backlog until this long before the end of their phase, or for half of the phase
/// if that is later. They need the rest for their last messages.
constexpr std::chrono::seconds routing_phase_reserve{5};
constexpr std::string_view leave_flush_task = "muster.flush";
constexpr std::string_view long_call_advice = "unless a call ends, the open calls and waiting tells are "
                                              "given up; for longer calls raise both the phase-timeout of "
                                              "before-actor-system-terminate and quarantine-removed-after";

/// From the node's removal. It leaves time for the flush before the peers quarantine the node.
std::chrono::milliseconds drain_time_max(const DaemonConfig& config) {
    const std::chrono::milliseconds accepted_for = config.cluster.quarantine_removed_node_after;
    return accepted_for - std::min(config.transport_shutdown_timeout, accepted_for * 2 / 5);
}

/// The timeout of its phase may end the drain earlier.
std::chrono::milliseconds drain_time_in_phase(const DaemonConfig& config) {
    return std::min(drain_time_max(config),
                    config.shutdown_phase(ShutdownPhase::BeforeActorSystemTerminate).timeout);
}

} // namespace

using Daemon = ClusterDaemonHandle::Daemon;
using detail::LeaveWaits;

// --- the start

std::shared_ptr<LeaseKeeper> Daemon::make_lease_keeper() {
    const auto on_probed = [this](result<void> works) {
        works ? begin() : cannot_start(std::move(works).error());
    };
    const auto on_answer = [this](std::uint64_t generation, const LeaseAnswer& answer) {
        removal_->on_lease(generation, answer);
    };
    std::optional<std::chrono::milliseconds> timeout;
    if (config_.sbr && asks_lease(config_) && !config_.sbr->dry_run)
        timeout = config_.sbr->lease_operation_timeout;
    return std::make_shared<LeaseKeeper>(runtime_, gate_, config_.lease, timeout,
                                         LeaseKeeper::Listener{on_probed, on_answer});
}

bool Daemon::is_held_back(const DaemonCmd::Any& command) const {
    return !begun_ && (std::holds_alternative<DaemonCmd::Join>(command) ||
                       std::holds_alternative<DaemonCmd::JoinSeedNodes>(command));
}

void Daemon::begin() {
    begun_ = true;
    // First, so that a join command has the same effect before and after the start.
    if (config_.discovery && !shutdown_->reason()) start_discovery();
    auto commands = std::exchange(held_back_, {});
    if (!shutdown_->reason())
        for (auto& command : commands) execute(std::move(command));
    for (auto& done : std::exchange(start_waiters_, {})) done({});
}

void Daemon::cannot_start(Error why) {
    runtime_.log().error("node.lease.unusable", {}, {{"reason", why.message()}});
    held_back_.clear();
    start_error_ = std::move(why);
    for (auto& done : std::exchange(start_waiters_, {})) done(*start_error_);
    begin_shutdown(ShutdownReason::CannotStart);
}

void Daemon::on_started(UniqueFunction<void(result<void>)> done) {
    if (start_error_) return done(*start_error_);
    if (begun_) return done({});
    if (ended_ || shutdown_->reason())
        return done(Error{Errc::closed, core_.self().to_string(), "the node stopped before it started", {}});
    start_waiters_.push_back(std::move(done));
}

// --- the end

std::shared_ptr<GracefulLeave> Daemon::make_leave() {
    return std::make_shared<GracefulLeave>(runtime_, config_, core_,
                                           [this](const GracefulLeave::Input& input) { feed(input); });
}

std::shared_ptr<ShutdownRunner> Daemon::make_shutdown() {
    const auto latest_end = [this](ShutdownPhase phase) { return leave_->latest_end(phase); };
    const auto on_finished = [this](bool is_complete) { is_complete ? finished_.notify() : end_early(); };
    return std::make_shared<ShutdownRunner>(runtime_, gate_, phases_of(config_),
                                            ShutdownRunner::Listener{latest_end, on_finished});
}

void Daemon::add_own_shutdown_tasks() {
    using TaskDone = UniqueFunction<void()>;
    {
        const std::scoped_lock lock{services_.mutex};
        services_.objects.insert_or_assign(std::string{LeaveWaits::name}, leave_waits_);
    }
    leave_->add_tasks(*shutdown_, [this](TaskDone confirm_exit) {
        ownership_->release();
        if (core_.is_stopped() || core_.state()->self_status() != MemberStatus::Exiting)
            return confirm_exit();
        if (publications_held_ == 0) return metadata_->before_exit(std::move(confirm_exit));
        // The metadata service has to hear of the join first, or it would have nothing to hand over.
        after_io_loops([this, confirm = std::move(confirm_exit)]() mutable {
            deliver_publications();
            metadata_->before_exit(std::move(confirm));
        });
    });
    shutdown_->add_task(ShutdownPhase::ClusterExiting, std::string{leave_flush_task},
                        [this](TaskDone done) { flush_as_member(std::move(done)); });
    shutdown_->add_task(ShutdownPhase::BeforeActorSystemTerminate, "muster.drain",
                        [this](TaskDone done) { finish_accepted_work(std::move(done)); });
    shutdown_->add_task(ShutdownPhase::ActorSystemTerminate, "transport",
                        [this](TaskDone done) { close_transport(std::move(done)); });
}

void Daemon::remove_shutdown_task(ShutdownPhase phase, const std::string& name) {
    if (name != membership_task) shutdown_->remove_task(phase, name);
}

void Daemon::begin_shutdown(ShutdownReason reason) {
    if (ended_) return;
    if (reason != ShutdownReason::Downed) may_rejoin_ = false;
    if (shutdown_->reason()) {
        if (reason == ShutdownReason::Downed) leave_->on_downed(*shutdown_);
        return;
    }
    {
        const std::lock_guard lock(snapshot_mutex_);
        snapshot_.shutdown_reason = reason;
    }
    runtime_.log().info("node.shutdown.begins", {}, {{"reason", std::string(to_string(reason))}});
    const bool is_leave = reason == ShutdownReason::Requested || reason == ShutdownReason::Leaving;
    if (is_leave && transport_control_ != nullptr && !MUSTER_MUTANT(leave_not_flushed)) {
        leave_flush_ = std::make_shared<LeaveFlush>(runtime_, *transport_control_);
        leave_flush_->mark(core_.state()->latest()); // a peer may be removed before the wait begins
    }
    shutdown_->start(reason);
}

bool detail::has_met_peers(const ClusterDaemonHandle& node) { return Daemon::of(node)->has_met_peers(); }

void detail::set_exit_deadline(const ClusterDaemonHandle& node, Instant deadline) {
    Daemon::of(node)->post([deadline](Daemon& daemon) { daemon.set_exit_deadline(deadline); });
}

void Daemon::set_exit_deadline(Instant deadline) {
    leave_waits_->set_exit_deadline(deadline, runtime_.monotonic_now());
    drain_->end_by(deadline - leave_waits_->drain_reserve());
    limit_drain();
    member_drain_.end_by(deadline - (deadline - runtime_.monotonic_now()) / 2); // the leave has yet to end
    leave_flush_ends_by_ =
        deadline - std::min<Duration>((deadline - runtime_.monotonic_now()) / 2, leave_flush_exit_reserve);
}

/// Beyond its deadline the drain still waits for the workers, but not beyond the exit deadline.
void Daemon::limit_drain() {
    if (leave_waits_->has_exit_deadline())
        drain_->give_up_at(leave_waits_->latest_end(LeaveWaits::Wait::Workers, runtime_.monotonic_now()));
}

void Daemon::abandon() {
    // Without a handle nobody waits for a leave: peers see the connections end with Goodbye.
    if (ended_ || shutdown_->reason()) return;
    is_abandoned_ = true;
    shutdown_->start(ShutdownReason::Requested, ShutdownPhase::ClusterShutdown);
}

/// Otherwise the peers refuse what the node sends, or nobody waits for its end.
bool Daemon::ends_gracefully() const {
    const ShutdownReason reason = end_reason();
    return !is_abandoned_ && (reason == ShutdownReason::Requested || reason == ShutdownReason::Leaving);
}

void Daemon::flush_as_member(UniqueFunction<void()> done) {
    if (!leave_flush_) return done();
    const auto has_time = [this] {
        const Instant end = leave_flush_end(leave_flush_phase_reserve);
        return ends_gracefully() && core_.is_joined() && !core_.is_stopped() &&
               shutdown_->phase() == ShutdownPhase::ClusterExiting && runtime_.monotonic_now() < end;
    };
    leave_flush_->mark(core_.state()->latest()); // another task may use up the phase
    // The other tasks hand work over, and so may send.
    shutdown_->after_other_tasks([this, has_time, done = std::move(done)]() mutable {
        if (!flushed_mailboxes_)
            flushed_mailboxes_ = std::make_shared<MailboxFlush>(messaging_.port()->handlers);
        const auto poll = [this](Instant now) { return flushed_mailboxes_->poll(now); };
        const auto explain = [this, began = runtime_.monotonic_now()] {
            explain_flush(began, *flushed_mailboxes_, LeaveFlush::stall_max, drain_time_in_phase(config_));
        };
        leave_flush_->start(core_.state()->latest(),
                            {has_time, replies()->watch_waiting(), poll, explain, std::move(done)});
    });
}

Instant Daemon::leave_flush_end(Duration phase_reserve) const {
    return std::min(leave_flush_ends_by_, shutdown_->phase_ends_at() - phase_reserve);
}

void Daemon::explain_flush(Instant began, const MailboxFlush& mailboxes, Duration stall_max,
                           Duration later_waits) {
    const Instant now = runtime_.monotonic_now();
    if (!leave_waits_->take_log_turn(began, now)) return;

    std::string awaited = mailboxes.describe();
    const Instant flush_end = leave_flush_end(leave_flush_phase_reserve);
    if (awaited.empty() || leave_flush_->awaits_peers()) {
        awaited += std::string{awaited.empty() ? "" : "; "} + "peers to confirm this node's tells";
        return runtime_.log().warning("node.stop.waiting", {},
                                      LeaveWaits::log_fields(std::move(awaited), flush_end - now));
    }

    const auto time_left = [&](Instant stalled) {
        return std::min(stalled, flush_end - later_waits) + later_waits - now;
    };
    const bool is_stalled = now - mailboxes.progress_at() >= stall_max / 2;
    LogFields fields = LeaveWaits::log_fields(std::move(awaited), time_left(mailboxes.latest_end(stall_max)),
                                              is_stalled ? long_call_advice : LeaveWaits::backlog_advice);
    // Before the advice, which is long.
    fields.insert(fields.end() - 1, {"without_progress_s",
                                     LeaveWaits::seconds_of(time_left(mailboxes.progress_at() + stall_max))});
    runtime_.log().warning("node.stop.waiting", {}, std::move(fields));
}

void Daemon::finish_leave_flush() {
    if (!leave_flush_) return;
    std::optional<Error> error = leave_flush_->finish();
    // A mailbox cannot see the senders of tells that still wait in the Inbox of a busy worker. So the
    // mailboxes are counted only if some peer has an unhandled tell.
    const Address self = core_.self().address();
    const std::size_t tells = messaging_.port()->has_unhandled_tells_of_peers(self)
                                  ? MailboxFlush{messaging_.port()->handlers}.unhandled_tells(self)
                                  : 0;
    std::optional<Error> unhandled =
        leave_flush_->report_unhandled(tells + messaging_.port()->abandoned_tells);
    const std::scoped_lock lock{services_.mutex};
    services_.flush_error = std::move(error);
    services_.unhandled_error = std::move(unhandled);
}

bool Daemon::drains_as_member() const {
    return !ended_ && ends_gracefully() &&
           config_.shutdown_phase(ShutdownPhase::BeforeActorSystemTerminate).enabled &&
           member_drain_.is_needed();
}

bool Daemon::poll_member_drain() {
    const std::optional<ShutdownPhase> phase = shutdown_->phase();
    if (!phase || !drains_as_member()) return true;
    const Instant now = runtime_.monotonic_now();
    // The shard groups need the other half of their phase for their last messages.
    const Duration half = (shutdown_->phase_ends_at() - member_drain_.began_at(*phase).value_or(now)) / 2;
    MemberDrain::Limits limits;
    limits.time_max = std::min<Duration>(drain_time_in_phase(config_), half);
    const std::set<std::string>& routing_tasks = leave_waits_->tasks_with_staying_host();
    if (leave_flush_ && phase == ShutdownPhase::ClusterExiting && !routing_tasks.empty())
        limits.backlog_ends_by = leave_flush_end(std::min<Duration>(half, routing_phase_reserve));
    // It becomes Exiting when the members have seen that it leaves. Until then they may choose it for more
    // work.
    if (member_drain_.poll(*phase, limits, core_.state()->self_status() == MemberStatus::Leaving))
        return true;

    const bool is_prolonged = limits.backlog_ends_by && member_drain_.is_prolonged(now);
    leave_waits_->set_routing_prolonged(is_prolonged);
    // The flush would begin now but for the routing. Later marks would make it wait for a second backlog.
    if (is_prolonged && !flushed_mailboxes_ && shutdown_->runs_only(leave_flush_task, routing_tasks)) {
        flushed_mailboxes_ = member_drain_.mark_for_flush();
        leave_flush_->refuse_bursts();
    }
    if (const MailboxFlush* const backlog = member_drain_.backlog())
        explain_flush(member_drain_.began_at(*phase).value_or(now), *backlog, limits.time_max,
                      LeaveFlush::stall_max + drain_time_in_phase(config_));
    return false;
}

void Daemon::stop_intake() {
    if (transport_control_ != nullptr) transport_control_->stop_intake();
}

void Daemon::finish_accepted_work(UniqueFunction<void()> done) {
    if (!ends_gracefully()) {
        messaging_.end_calls();
        drain_->await_workers(std::move(done));
        return limit_drain();
    }
    const Instant deadline = core_stopped_at_.value_or(runtime_.monotonic_now()) + drain_time_max(config_);
    auto start = [this, deadline, done = std::move(done)]() mutable {
        drain_->start(deadline, std::move(done));
        limit_drain();
    };
    // The application's tasks may wait for tells, and may start more work.
    shutdown_->after_other_tasks([this, start = std::move(start)]() mutable {
        stop_intake();
        after_io_loops(std::move(start));
    });
}

void Daemon::close_transport(UniqueFunction<void()> done) {
    transport_closes_ = true;
    removal_->on_transport_closing();
    if (ends_gracefully()) {
        stop_intake(); // the drain may not have begun
        drain_->stop();
    }
    messaging_.end_calls(); // while the failures of their asks can still be sent
    // A node that never was a member sends no farewell, and does not wait for silent seeds.
    const Duration timeout = ever_joined_
                                 ? config_.transport_shutdown_timeout
                                 : std::min(config_.transport_shutdown_timeout, stranger_shutdown_timeout);
    const Instant now = runtime_.monotonic_now();
    Instant end = now + timeout;
    // The tells have had their time already, and only a transport that closes in time counts the rest.
    if (leave_flush_ && shutdown_->phase())
        end = std::min(end, shutdown_->phase_ends_at() - leave_flush_phase_reserve);
    const Instant deadline =
        std::max(now, std::min(end, leave_waits_->latest_end(LeaveWaits::Wait::Transport, now)));
    const Duration patience = deadline - now;
    auto closed = [weak = weak_from_this(), end, done = std::move(done)]() mutable {
        const auto self = weak.lock();
        if (!self) return;
        // An application's transport may call this on any thread.
        self->post([end, finished = std::move(done)](Daemon& d) mutable {
            if (d.ended_) return;
            const Instant closed_at = d.runtime_.monotonic_now();
            const Instant last = std::min(std::max(end, closed_at + last_tells_time_min),
                                          d.leave_waits_->latest_end(LeaveWaits::Wait::LastTells, closed_at));
            d.messaging_.finish_mailboxes(d.runtime_, last, std::move(finished));
        });
    };
    // Waiting replies were answered Queued. The last third of the time is left for their confirmation.
    replies()->flush(patience - patience / 3, [this, deadline, done = std::move(closed)]() mutable {
        transport_->shutdown(deadline, std::move(done));
    });
}

/// The remaining phases are skipped, but the daemon must still end.
void Daemon::end_early() {
    if (!core_.is_stopped()) feed([&](const Now& now, Effects& out) { core_.stop(now, out); });
    if (transport_closes_) return finished_.notify();
    close_transport([weak = weak_from_this()] {
        if (const auto self = weak.lock()) self->finished_.notify();
    });
}

std::shared_ptr<const FormerCluster> Daemon::former_cluster() const {
    if (!may_rejoin_ || removal_->is_downed_by_operator() || !core_.former_cluster()) return nullptr;
    auto former = std::make_shared<FormerCluster>(*core_.former_cluster());
    former->downings = downings_.list();
    return former;
}

ShutdownReason Daemon::end_reason() const {
    return leave_->end_reason(shutdown_->reason().value_or(ShutdownReason::Requested));
}

} // namespace muster
