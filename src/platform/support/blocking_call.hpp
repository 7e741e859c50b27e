// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Awaits a blocking function without blocking the loop.
#include "base/own_thread.hpp"
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <muster/net/task_group.hpp>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

namespace muster::platform {

/// What becomes of the outcome of a function that ends after its run() has timed out.
enum class LateOutcome : std::uint8_t {
    Drop,
    /// The next run() returns it, so a function that is always too slow still has an effect. After
    /// late_outcome_age_max, as after a pause of this process, it is dropped as out of date.
    Keep,
};
inline constexpr std::chrono::seconds late_outcome_age_max{30};

/// Runs a function on a short-lived thread. A function that hangs occupies one thread at most, and the
/// destructor does not wait for it. Runtime's thread only; one run() at a time.
template <class T>
class BlockingCall {
public:
    /// Must own what it uses.
    using Function = std::function<result<T>()>;

    /// `subject` names the work in errors.
    BlockingCall(net::Runtime& runtime, std::string thread_name, std::string subject,
                 LateOutcome late = LateOutcome::Drop)
        : runtime_(runtime), thread_name_(std::move(thread_name)), subject_(std::move(subject)), late_(late) {
    }

    /// Awaits the previous function instead if that still runs. Errors: the function's, timed_out, cancelled.
    net::Task<result<T>> run(Function function, Instant deadline) {
        const Instant given_up_at = std::exchange(last_deadline_, deadline);
        const bool keeps =
            late_ == LateOutcome::Keep && runtime_.monotonic_now() - late_outcome_age_max <= given_up_at;
        if (!job_ || (!keeps && !job_->is_running())) {
            const auto started = start(std::move(function));
            if (!started) co_return started.error();
        }
        const std::shared_ptr<Job> job = job_;
        net::Notifier finished{runtime_};
        const Waiting waiting{job, runtime_, finished};
        while (job->is_running()) {
            const auto woken = co_await finished.wait_until(deadline);
            if (!woken) co_return Error{woken.error().code, subject_, {}, {}};
        }
        job_.reset();
        co_return std::move(*job->outcome);
    }

private:
    /// Shared with the thread.
    struct Job {
        bool is_running() {
            const std::lock_guard lock{mutex};
            return !outcome;
        }

        std::mutex mutex;
        std::optional<result<T>> outcome;  ///< set once, under the mutex
        net::Runtime* runtime = nullptr;   ///< under the mutex
        net::Notifier* finished = nullptr; ///< Runtime's thread only
    };

    /// Connects a job to a waiting coroutine. The thread uses the Runtime only while this exists.
    class Waiting {
    public:
        Waiting(std::shared_ptr<Job> job, net::Runtime& runtime, net::Notifier& finished)
            : job_(std::move(job)) {
            const std::lock_guard lock{job_->mutex};
            job_->runtime = &runtime;
            job_->finished = &finished;
        }
        ~Waiting() {
            const std::lock_guard lock{job_->mutex};
            job_->runtime = nullptr;
            job_->finished = nullptr;
        }
        Waiting(const Waiting&) = delete;
        Waiting& operator=(const Waiting&) = delete;

    private:
        std::shared_ptr<Job> job_;
    };

    result<void> start(Function function) {
        auto job = std::make_shared<Job>();
        try {
            // The thread may hang in a system call, so nothing can join it.
            own_thread(thread_name_, [job, function = std::move(function)] {
                finish(job, function());
            }).detach();
        } catch (const std::system_error& error) {
            return no_thread(error, thread_name_);
        }
        job_ = std::move(job);
        return {};
    }

    static void finish(const std::shared_ptr<Job>& job, result<T> outcome) {
        const std::lock_guard lock{job->mutex};
        job->outcome.emplace(std::move(outcome));
        if (job->runtime == nullptr) return;
        job->runtime->post([job] {
            if (job->finished != nullptr) job->finished->notify();
        });
    }

    net::Runtime& runtime_;
    std::string thread_name_;
    std::string subject_;
    LateOutcome late_;
    Instant last_deadline_{};
    std::shared_ptr<Job> job_; ///< the latest, until its outcome is returned
};

} // namespace muster::platform
