// SPDX-License-Identifier: Apache-2.0
#pragma once
/// GracefulLeave: the membership's tasks in a coordinated shutdown, and their deadlines (protocol.md §11.1).
#include "cluster/core/core.hpp"
#include "net/timer_slot.hpp"
#include "shutdown_runner.hpp"
#include <functional>
#include <memory>
#include <optional>
#include <vector>

namespace muster {

/// The least time of a leave between being Leaving and giving up.
std::chrono::milliseconds exiting_time_min(const DaemonConfig& config);
/// The timeouts of cluster-leave and cluster-exiting exceed the deadlines of the leave by this much.
inline constexpr std::chrono::seconds leave_phase_slack{1};
/// The name of its task in each phase.
inline constexpr std::string_view membership_task = "membership";

/// The Runtime's thread. Everything that it refers to must outlive it.
class GracefulLeave : public std::enable_shared_from_this<GracefulLeave> {
public:
    using Input = std::function<void(const Now&, Effects&)>;
    /// Calls an input of the core, and carries out its effects.
    using Feed = std::function<void(const Input&)>;

    GracefulLeave(net::Runtime& runtime, const DaemonConfig& config, ClusterCore& core, Feed feed)
        : runtime_(runtime), config_(config), core_(core), feed_(std::move(feed)) {}

    /// `on_exited` is called when the exit tasks are over, before the others learn of that. They
    /// learn it when its argument is called.
    void add_tasks(ShutdownRunner& shutdown, std::function<void(UniqueFunction<void()>)> on_exited);
    /// As ShutdownRunner::Listener::latest_end.
    std::optional<Instant> latest_end(ShutdownPhase phase) const;
    void on_published(const MembershipState& state);
    /// A leaver that was downed can hand nothing over, so cluster-exiting does not wait for the leave's time.
    void on_downed(ShutdownRunner& shutdown);
    /// Why the node has ended, if its shutdown began for this reason.
    ShutdownReason end_reason(ShutdownReason begun_for) const;
    void stop();

private:
    struct StatusWaiter {
        StatusSet statuses;
        UniqueFunction<void()> done;
        bool until_late = false; ///< also over when leave_is_late_
    };

    void leave_then(UniqueFunction<void()> done);
    void exit_then(UniqueFunction<void()> done);
    void confirm_exit_then(UniqueFunction<void()> done);
    /// When cluster-exiting, if it begins now, gives up. Empty if only the phase's timeout applies.
    std::optional<Instant> exiting_deadline() const;
    /// Calls `action` at `deadline`, unless stop() comes first.
    void at_leave_deadline(Instant deadline, void (*action)(GracefulLeave&));
    /// Calls `done` as soon as self has one of `statuses`, or is no member (any more), or, with `until_late`,
    /// the leave is late.
    void wait_for_status(StatusSet statuses, UniqueFunction<void()> done, bool until_late = false);
    void check_status_waiters();

    net::Runtime& runtime_;
    const DaemonConfig& config_;
    ClusterCore& core_;
    const Feed feed_;
    std::optional<Instant> leave_deadline_; ///< of a leave that was asked for
    net::TimerSlot leave_timer_;
    bool leave_is_late_ = false;
    bool was_downed_ = false; ///< has seen itself Down
    std::vector<StatusWaiter> status_waiters_;
};

/// The phases with the timeouts that follow from DaemonConfig::leave_timeout.
CoordinatedShutdown::Phases phases_of(const DaemonConfig& config);

} // namespace muster
