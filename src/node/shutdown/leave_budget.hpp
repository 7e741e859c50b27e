// SPDX-License-Identifier: Apache-2.0
#pragma once
/// LeaveBudget derives the end of every wait of a stopping node from one deadline (internals/leave.md, The
/// budget). Each wait leaves time for those that follow it, so a backlog alone never makes a stop miss the
/// deadline. It has no clock, and its functions are in the order of the steps.
#include <chrono>
#include <muster/node/daemon.hpp>
#include <muster/time.hpp>

namespace muster {

class LeaveBudget {
public:
    /// What the rounds leave for the exit from the cluster and the last phases.
    static constexpr std::chrono::seconds exit_reserve{5};
    /// What the drain leaves, or a quarter of the budget if that is less. The later reserves are parts of it.
    static constexpr std::chrono::milliseconds drain_reserve_max{500};
    /// The last calls and tells get this long, even if the step before has used all of its time.
    static constexpr std::chrono::milliseconds last_work_time{250};

    /// The budget without an exit deadline: the sum of the phases.
    LeaveBudget(const DaemonConfig& config, Instant now)
        : LeaveBudget(config, now, now + config.shutdown_time_max()) {}
    LeaveBudget(const DaemonConfig& config, Instant now, Instant deadline);

    /// Of the routing by a shard group without a host that stays. It needs the other half of its phase.
    Instant brief_routing_end(Instant began, Instant phase_end) const noexcept;
    /// Of both rounds, and of the flush. `later_tasks`: the timeouts of the later phases in which the
    /// application has tasks. The rounds get at least half of the budget.
    Instant rounds_end(Duration later_tasks) const noexcept;
    /// Of the routing for the work that the rounds have started.
    Instant follow_up_end(Instant began, Duration later_tasks) const noexcept;
    /// Of the last messages of a shard group, and the replays of topics.
    Instant last_messages_end(Instant began) const noexcept;
    /// Of the shards of a last host, and of the tells on workers.
    Instant last_work_end(Instant began) const noexcept;
    /// It leaves time for the transport's last messages before the peers quarantine the node.
    Instant drain_end(Instant removed_at) const noexcept;
    Instant transport_end(Instant began) const noexcept;
    /// Of the tells that the mailboxes have when the transport has closed.
    Instant last_tells_end(Instant began) const noexcept;

private:
    Duration drain_reserve() const noexcept;
    /// A wait that begins late still gets half of the time that is left.
    Instant leaving(int quarters_of_drain_reserve, Instant began) const noexcept;

    Instant start_;
    Instant deadline_;
    Duration drain_time_;   ///< from the node's removal
    Duration routing_time_; ///< the same, unless the drain's phase is shorter
};

} // namespace muster
