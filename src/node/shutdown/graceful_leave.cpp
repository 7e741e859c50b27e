// SPDX-License-Identifier: Apache-2.0
#include "graceful_leave.hpp"

#include <algorithm>
#include <utility>

namespace muster {

std::chrono::milliseconds exiting_time_min(const DaemonConfig& config) {
    return config.shutdown_phases[static_cast<std::size_t>(ShutdownPhase::ClusterExiting)].timeout;
}

/// Leave and exit are bounded by their own deadline (leave_then); these longer timeouts only catch a stuck
/// phase.
CoordinatedShutdown::Phases phases_of(const DaemonConfig& config) {
    CoordinatedShutdown::Phases phases = config.shutdown_phases;
    const auto timeout = config.leave_timeout.value_or(config.leave_timeout_min());
    const auto at = [&](ShutdownPhase phase) -> auto& {
        return phases[static_cast<std::size_t>(phase)].timeout;
    };
    at(ShutdownPhase::ClusterLeave) = timeout + leave_phase_slack;
    at(ShutdownPhase::ClusterExiting) = timeout + exiting_time_min(config) + leave_phase_slack;
    return phases;
}

std::chrono::milliseconds DaemonConfig::shutdown_time_max() const {
    CoordinatedShutdown::Phases phases = phases_of(*this);
    // Beyond this, cluster-exiting gets only the time that cluster-leave has left (exiting_deadline).
    phases[static_cast<std::size_t>(ShutdownPhase::ClusterExiting)].timeout =
        exiting_time_min(*this) + leave_phase_slack;
    std::chrono::milliseconds total{0};
    for (const ShutdownPhaseSettings& phase : phases)
        if (phase.enabled) total += phase.timeout;
    return total;
}

void GracefulLeave::add_tasks(ShutdownRunner& shutdown,
                              std::function<void(UniqueFunction<void()>)> on_exited) {
    using TaskDone = UniqueFunction<void()>;
    const std::string name{membership_task};
    shutdown.add_task(ShutdownPhase::ClusterLeave, name,
                      [this](TaskDone done) { leave_then(std::move(done)); });
    shutdown.add_task(ShutdownPhase::ClusterExiting, name,
                      [this](TaskDone done) { exit_then(std::move(done)); });
    shutdown.add_task(
        ShutdownPhase::ClusterExitingDone, name, [this, on_exited = std::move(on_exited)](TaskDone done) {
            on_exited([this, done = std::move(done)]() mutable { confirm_exit_then(std::move(done)); });
        });
    shutdown.add_task(ShutdownPhase::ClusterShutdown, name, [this](TaskDone done) {
        if (!core_.is_stopped()) feed_([&](const Now& now, Effects& out) { core_.stop(now, out); });
        done();
    });
}

void GracefulLeave::leave_then(UniqueFunction<void()> done) {
    const auto status = core_.state()->self_status();
    if (core_.is_stopped() || !core_.is_joined() || status == MemberStatus::Down) return done();
    const Instant now = runtime_.monotonic_now();
    leave_deadline_ = now + config_.leave_timeout.value_or(config_.leave_timeout_min());
    feed_([&](const Now& at, Effects& out) { core_.leave(core_.self().address(), at, out); });
    if (core_.is_leave_held())
        at_leave_deadline(*leave_deadline_, [](GracefulLeave& d) {
            if (d.core_.is_leave_held())
                d.feed_([&](const Now& at, Effects& out) { d.core_.leave_now(at, out); });
        });
    wait_for_status(
        status_set(MemberStatus::Leaving, MemberStatus::Exiting, MemberStatus::Down, MemberStatus::Removed),
        std::move(done));
}

void GracefulLeave::exit_then(UniqueFunction<void()> done) {
    constexpr StatusSet over = status_set(MemberStatus::Exiting, MemberStatus::Down, MemberStatus::Removed);
    if (core_.exiting_tasks_in_progress()) return done(); // whatever a merge made of its status (§1.5)
    if (const auto last = exiting_deadline())
        at_leave_deadline(*last, [](GracefulLeave& d) {
            d.leave_is_late_ = true;
            d.check_status_waiters();
        });
    wait_for_status(over, std::move(done), true);
}

void GracefulLeave::confirm_exit_then(UniqueFunction<void()> done) {
    const bool is_member = !core_.is_stopped() && core_.is_joined();
    const MemberStatus status = core_.state()->self_status();
    const bool gives_up = !core_.exiting_tasks_in_progress();
    if (is_member && status != MemberStatus::Down)
        feed_([&](const Now& now, Effects& out) {
            gives_up ? core_.give_up_leaving(now, out) : core_.exiting_completed(now, out);
        });
    // The node goes on answering until the others know of its Down; then the core stops itself.
    if (core_.is_stopped() || !core_.is_joined() || status == MemberStatus::Down) return done();
    wait_for_status(status_set(MemberStatus::Removed), std::move(done));
}

std::optional<Instant> GracefulLeave::exiting_deadline() const {
    if (!leave_deadline_) return std::nullopt;
    // By then a crash is noticed, decided on and removed; a leave that has not ended now never will.
    return std::max(*leave_deadline_, runtime_.monotonic_now()) + exiting_time_min(config_);
}

std::optional<Instant> GracefulLeave::latest_end(ShutdownPhase phase) const {
    const auto last = phase == ShutdownPhase::ClusterExiting ? exiting_deadline() : std::nullopt;
    return last ? std::optional<Instant>{*last + leave_phase_slack} : std::nullopt;
}

void GracefulLeave::on_published(const MembershipState& state) {
    was_downed_ = was_downed_ || state.self_status() == MemberStatus::Down;
    check_status_waiters();
}

void GracefulLeave::on_downed(ShutdownRunner& shutdown) {
    const Instant now = runtime_.monotonic_now();
    if (leave_deadline_ && *leave_deadline_ <= now) return;
    leave_deadline_ = std::optional{now};
    shutdown.restart_timeout(ShutdownPhase::ClusterExiting);
}

void GracefulLeave::stop() { leave_timer_.cancel(runtime_); }

void GracefulLeave::at_leave_deadline(Instant deadline, void (*action)(GracefulLeave&)) {
    leave_timer_.set(runtime_, deadline, weak_from_this(), action);
}

ShutdownReason GracefulLeave::end_reason(ShutdownReason begun_for) const {
    if (core_.has_given_up_leaving()) return ShutdownReason::LeaveUnfinished;
    const bool was_to_leave = begun_for == ShutdownReason::Requested || begun_for == ShutdownReason::Leaving;
    // A leave may be held back until the resolver downs this side.
    return was_to_leave && was_downed_ ? ShutdownReason::Downed : begun_for;
}

void GracefulLeave::wait_for_status(StatusSet statuses, UniqueFunction<void()> done, bool until_late) {
    status_waiters_.push_back({statuses, std::move(done), until_late});
    check_status_waiters();
}

void GracefulLeave::check_status_waiters() {
    // A callback may add or satisfy further waiters, so each pass starts from the current list.
    for (std::size_t i = 0; i < status_waiters_.size();) {
        const auto status = core_.state()->self_status();
        const bool late = status_waiters_[i].until_late && leave_is_late_;
        const bool reached =
            late || core_.is_stopped() || !core_.is_joined() || status_waiters_[i].statuses.contains(status);
        if (!reached) {
            ++i;
            continue;
        }
        auto done = std::move(status_waiters_[i].done);
        status_waiters_.erase(status_waiters_.begin() + static_cast<std::ptrdiff_t>(i));
        done();
    }
}

} // namespace muster
