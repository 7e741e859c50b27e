// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ShutdownRunner: runs the tasks and timers of a CoordinatedShutdown (protocol.md §17).
#include "net/runtime_gate.hpp"
#include <functional>
#include <map>
#include <memory>
#include <muster/node/daemon.hpp>
#include <optional>
#include <set>
#include <string>
#include <string_view>

namespace muster {

/// The Runtime's thread. A task may finish on any thread.
class ShutdownRunner : public std::enable_shared_from_this<ShutdownRunner> {
public:
    struct Listener {
        /// The latest end of a phase that begins now, if more than its timeout limits it.
        std::function<std::optional<Instant>(ShutdownPhase)> latest_end;
        /// Also if a phase without `recover` has failed, and the rest were skipped.
        std::function<void()> on_finished;
    };

    ShutdownRunner(net::Runtime& runtime, std::shared_ptr<RuntimeGate> gate,
                   const CoordinatedShutdown::Phases& phases, Listener listener);

    void add_task(ShutdownPhase phase, std::string name, ShutdownTask task);
    /// Unless its phase has begun.
    void remove_task(ShutdownPhase phase, const std::string& name);
    /// Skips the phases before `first`.
    void start(ShutdownReason reason, ShutdownPhase first = ShutdownPhase::BeforeServiceUnbind);
    /// Empty until start().
    std::optional<ShutdownReason> reason() const noexcept { return shutdown_.reason(); }
    /// The phase under way, and when it times out. Empty before start() and after the last phase.
    std::optional<ShutdownPhase> phase() const noexcept { return shutdown_.current(); }
    Instant phase_ends_at() const noexcept { return phase_ends_at_; }
    /// If `phase` is under way, its timeout starts again, and Listener::latest_end is asked again.
    void restart_timeout(ShutdownPhase phase);
    /// For one running task per phase: calls `action` once no other task runs. The phase's timeout then
    /// applies only to those others, unless it cuts the shutdown short.
    void after_other_tasks(std::string task, UniqueFunction<void()> action);
    /// The sum of the timeouts of the enabled phases after `phase` that have a task whose name `counts`.
    Duration time_of_tasks_after(ShutdownPhase phase, bool (*counts)(std::string_view name)) const;

private:
    void resume_last_task();
    void on_timeout(ShutdownPhase phase);
    void log_timeout(const shutdown_step::PhaseTimedOut& late);
    void carry_out(ShutdownSteps steps);
    void carry_out(shutdown_step::RunTask& step);
    void carry_out(shutdown_step::SetTimeout& step);
    void carry_out(shutdown_step::CancelTimeout& step);
    void carry_out(shutdown_step::PhaseTimedOut& step);
    void carry_out(shutdown_step::TaskFailed& step);
    void carry_out(shutdown_step::Finished& step);

    net::Runtime& runtime_;
    const std::shared_ptr<RuntimeGate> gate_;
    const Listener listener_;
    CoordinatedShutdown shutdown_;
    std::map<std::pair<ShutdownPhase, std::string>, ShutdownTask> shutdown_tasks_;
    std::map<ShutdownPhase, net::TimerId> phase_timeouts_;
    Instant phase_ends_at_{};
    std::set<std::pair<ShutdownPhase, std::string>> running_;
    std::string last_task_; ///< of after_other_tasks()
    UniqueFunction<void()> after_other_tasks_;
};

} // namespace muster
