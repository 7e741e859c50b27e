// SPDX-License-Identifier: Apache-2.0
#include "shutdown_runner.hpp"

#include "base/ensure.hpp"
#include "base/what_of.hpp"
#include <algorithm>

namespace muster {

ShutdownRunner::ShutdownRunner(net::Runtime& runtime, std::shared_ptr<RuntimeGate> gate,
                               const CoordinatedShutdown::Phases& phases, Listener listener)
    : runtime_(runtime), gate_(std::move(gate)), listener_(std::move(listener)), shutdown_(phases) {}

void ShutdownRunner::add_task(ShutdownPhase phase, std::string name, ShutdownTask task) {
    if (auto added = shutdown_.add_task(phase, name); !added) {
        runtime_.log().error(
            "node.shutdown.task_refused", {},
            {{"phase", std::string(to_string(phase))}, {"task", name}, {"cause", added.error().message()}});
        return;
    }
    shutdown_tasks_.insert_or_assign({phase, std::move(name)}, std::move(task));
}

void ShutdownRunner::remove_task(ShutdownPhase phase, const std::string& name) {
    if (shutdown_.cancel_task(phase, name)) shutdown_tasks_.erase({phase, name});
}

void ShutdownRunner::start(ShutdownReason reason, ShutdownPhase first) {
    ShutdownSteps steps;
    shutdown_.start(reason, steps, first);
    carry_out(std::move(steps));
}

void ShutdownRunner::restart_timeout(ShutdownPhase phase) {
    if (shutdown_.current() != phase) return;
    carry_out({shutdown_step::CancelTimeout{phase},
               shutdown_step::SetTimeout{phase, shutdown_.settings_of(phase).timeout}});
}

void ShutdownRunner::after_other_tasks(std::string task, UniqueFunction<void()> action) {
    last_task_ = std::move(task);
    after_other_tasks_ = std::move(action);
    resume_last_task();
}

Duration ShutdownRunner::time_of_tasks_after(ShutdownPhase phase,
                                             bool (*counts)(std::string_view name)) const {
    Duration time{};
    for (std::size_t index = static_cast<std::size_t>(phase) + 1; index < shutdown_phase_count; ++index) {
        const auto later = static_cast<ShutdownPhase>(index);
        const ShutdownPhaseSettings& settings = shutdown_.settings_of(later);
        if (settings.enabled && std::ranges::any_of(shutdown_.tasks_of(later), counts))
            time += settings.timeout;
    }
    return time;
}

void ShutdownRunner::resume_last_task() {
    if (!after_other_tasks_ || running_.size() != 1) return;
    shutdown_step::CancelTimeout cancel{running_.begin()->first};
    carry_out(cancel);
    std::exchange(after_other_tasks_, {})();
}

void ShutdownRunner::on_timeout(ShutdownPhase phase) {
    phase_timeouts_.erase(phase);
    ShutdownSteps steps;
    if (!after_other_tasks_ || !shutdown_.settings_of(phase).recover) {
        shutdown_.on_timeout(phase, steps);
        return carry_out(std::move(steps));
    }

    shutdown_step::PhaseTimedOut late{phase, {}};
    for (const std::string& name : shutdown_.tasks_of(phase)) {
        if (name == last_task_ || running_.erase({phase, name}) == 0) continue;
        late.unfinished.push_back(name);
        shutdown_.task_done(phase, name, steps); // it adds no step while the last task runs
    }
    log_timeout(late);
    resume_last_task();
}

void ShutdownRunner::carry_out(ShutdownSteps steps) {
    // The first task of a phase must already see the later ones as running.
    for (const auto& step : steps)
        if (const auto* const task = std::get_if<shutdown_step::RunTask>(&step))
            running_.emplace(task->phase, task->name);
    for (auto& step : steps) std::visit([this](auto& s) { carry_out(s); }, step);
}

void ShutdownRunner::carry_out(shutdown_step::RunTask& step) {
    const auto found = shutdown_tasks_.find({step.phase, step.name});
    MUSTER_ENSURE(found != shutdown_tasks_.end(), "every task of the shutdown was added with its function");
    const auto task = std::move(found->second);
    shutdown_tasks_.erase(found);
    const auto end = [gate = gate_, weak = weak_from_this(), phase = step.phase,
                      name = step.name](const std::optional<Error>& failure) {
        gate->pass([&](net::Runtime& runtime) {
            runtime.post([weak, phase, name, failure] {
                const auto self = weak.lock();
                if (!self) return;
                self->running_.erase({phase, name});
                self->resume_last_task();
                ShutdownSteps steps;
                self->shutdown_.task_done(phase, name, steps, failure);
                self->carry_out(std::move(steps));
            });
        });
    };
    try {
        task([end] { end({}); });
    } catch (...) {
        end(Error{Errc::closed, step.name, "it threw: " + what_of(std::current_exception()), {}});
    }
}

void ShutdownRunner::carry_out(shutdown_step::SetTimeout& step) {
    Instant due = runtime_.monotonic_now() + step.delay;
    if (const auto last = listener_.latest_end(step.phase)) due = std::min(due, *last);
    phase_ends_at_ = due;
    phase_timeouts_[step.phase] = runtime_.schedule(due, [weak = weak_from_this(), phase = step.phase] {
        if (const auto self = weak.lock()) self->on_timeout(phase);
    });
}

void ShutdownRunner::carry_out(shutdown_step::CancelTimeout& step) {
    const auto found = phase_timeouts_.find(step.phase);
    if (found == phase_timeouts_.end()) return;
    runtime_.cancel(found->second);
    phase_timeouts_.erase(found);
}

void ShutdownRunner::carry_out(shutdown_step::PhaseTimedOut& step) {
    after_other_tasks_ = {};
    for (const auto& name : step.unfinished) running_.erase({step.phase, name});
    log_timeout(step);
}

void ShutdownRunner::log_timeout(const shutdown_step::PhaseTimedOut& late) {
    std::string names;
    for (const auto& name : late.unfinished) names += (names.empty() ? "" : ", ") + name;
    runtime_.log().warning("node.shutdown.phase_timeout", {},
                           {{"phase", std::string(to_string(late.phase))}, {"unfinished", names}});
}

void ShutdownRunner::carry_out(shutdown_step::TaskFailed& step) {
    runtime_.log().warning("node.shutdown.task_failed", {},
                           {{"phase", std::string(to_string(step.phase))},
                            {"task", step.name},
                            {"cause", step.error.message()}});
}

void ShutdownRunner::carry_out(shutdown_step::Finished& step) {
    if (!step.completed) runtime_.log().error("node.shutdown.cut_short", {}, {});
    listener_.on_finished();
}

} // namespace muster
