// SPDX-License-Identifier: Apache-2.0
#pragma once
/// BacklogMonitor: names the queues of a node that stay full, in the log, in metrics and for management.
///
/// A queue that becomes full hands over a *probe*, which the monitor calls once a second until the queue has
/// room. So queues with room cost nothing, and a node without a full queue has no timer.
#include "backlog_table.hpp"
#include "base/failed_asks.hpp"
#include "net/runtime_gate.hpp"
#include <functional>
#include <memory>
#include <mutex>

namespace muster::detail::mail {

class BacklogMonitor : public std::enable_shared_from_this<BacklogMonitor> {
public:
    static constexpr std::chrono::seconds tick_interval{1};
    /// Of each kind, in problems_json(). One more problem counts the rest.
    static constexpr std::size_t shown_max = 5;

    /// Returns nothing once its queue has room or is gone, and is then forgotten. It runs on the node's loop
    /// without a lock, and must not own the queue.
    using Probe = std::function<std::optional<Backlog>()>;
    /// Calls back on the node's loop, unless the node has ended. Any thread.
    using Schedule = std::function<void(Duration, std::function<void()>)>;

    /// `address` names the node in its problems.
    BacklogMonitor(std::shared_ptr<RuntimeGate> node, Schedule schedule, std::string address) noexcept
        : node_(std::move(node)), schedule_(std::move(schedule)), address_(std::move(address)) {}

    /// A queue has at most one probe at a time. Any thread.
    void watch(Probe probe);

    // The node's loop.
    /// For a queue whose owner has a timer, and samples it at least once in a tick_interval.
    void add(Backlog sample);
    /// Why tells to members without a connection wait, for problems_json(). Empty: new connections work.
    void set_dial_problem(std::string text) noexcept { dial_problem_ = std::move(text); }
    /// Why bootstrap-expect is too low, for problems_json(). Empty: it is not.
    void set_bootstrap_problem(std::string text) noexcept { bootstrap_problem_ = std::move(text); }
    /// This node's report for /cluster/activity: an object with the table "problems".
    std::string problems_json(FailedAsks& asks) const;
    /// Takes this node's share out of the gauges.
    void stop();

private:
    void ensure_timer();
    void tick(net::Runtime& runtime);
    void set_gauges(Metrics& metrics);

    const std::shared_ptr<RuntimeGate> node_;
    const Schedule schedule_;
    const std::string address_;

    std::mutex mutex_; ///< of the next two
    std::vector<Probe> added_;
    bool has_timer_ = false;

    // The node's loop.
    std::vector<Probe> probes_;
    BacklogTable table_;
    std::string dial_problem_;
    std::string bootstrap_problem_;
    /// The nodes of a Runtime share its gauges, so each adds its own changes.
    std::int64_t gauged_queues_ = 0;
    std::int64_t gauged_bytes_ = 0;
};

} // namespace muster::detail::mail
