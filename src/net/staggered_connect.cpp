// SPDX-License-Identifier: Apache-2.0
#include "staggered_connect.hpp"

#include "base/ensure.hpp"
#include <algorithm>
#include <muster/net/task_group.hpp>
#include <new>
#include <span>
#include <utility>

namespace muster::net {
namespace {

class ConnectRace {
public:
    ConnectRace(Runtime& runtime, ConnectPlan plan, ConnectOptions options)
        : runtime_(runtime), plan_(std::move(plan)), options_(std::move(options)), attempts_(runtime),
          attempt_ended_(runtime) {
        result_.errors.resize(plan_.endpoints.size());
    }

    Task<ConnectAttempts> run() {
        Errc end = Errc::timed_out;
        try {
            // A single address needs no task of its own.
            if (plan_.endpoints.size() == 1 && plan_.fallbacks == 0)
                co_await attempt(0, options_.deadline);
            else
                end = co_await start_in_turn();
        } catch (const std::bad_alloc&) {
            end = Errc::no_memory;
        }
        attempts_.cancel();
        co_await attempts_.join();

        if (end == Errc::cancelled) result_.connection.reset();
        for (std::size_t i = 0; !result_.connection && i < result_.errors.size(); ++i)
            if (!result_.errors[i] || end == Errc::cancelled)
                result_.errors[i] = Error{end, plan_.endpoints[i].to_string(), {}, {}};
        co_return std::move(result_);
    }

private:
    /// Returns the error of the attempts that have not ended.
    Task<Errc> start_in_turn() {
        const std::size_t count = plan_.endpoints.size();
        Instant give_up = Instant::max(); // each attempt has its own deadline
        while (!result_.connection && ended_ < count) {
            const Instant now = runtime_.monotonic_now();
            if (now >= give_up) break;
            if (may_start() && now >= next_start_) start_next(now);
            if (started_ == count && are_only_fallbacks_left())
                give_up = std::min(give_up, now + plan_.fallback_wait + 2 * refusal_time_);

            const Instant until = may_start() ? next_start_ : give_up;
            const auto woken = co_await attempt_ended_.wait_until(until);
            if (!woken && woken.error() == Errc::cancelled) co_return Errc::cancelled;
        }
        co_return Errc::timed_out;
    }

    bool may_start() const noexcept {
        return started_ < plan_.endpoints.size() && started_ - ended_ < connect_attempts_max;
    }

    bool are_only_fallbacks_left() const {
        const auto likely = std::span{result_.errors}.first(result_.errors.size() - plan_.fallbacks);
        return std::ranges::all_of(likely,
                                   [](const auto& error) { return error && *error == Errc::refused; });
    }

    void start_next(Instant now) {
        const std::size_t waiting = plan_.endpoints.size() - started_;
        const std::size_t rounds = (waiting + connect_attempts_max - 1) / connect_attempts_max;
        const Duration left = options_.deadline - now;
        next_start_ = now + std::min(connect_attempt_delay, left / static_cast<Duration::rep>(waiting));
        attempts_.spawn(attempt(started_, now + left / static_cast<Duration::rep>(rounds)));
        ++started_;
    }

    Task<void> attempt(std::size_t index, Instant deadline) {
        const Instant began = runtime_.monotonic_now();
        try {
            ConnectOptions options = options_;
            options.deadline = deadline;
            auto connection = co_await runtime_.connect(plan_.endpoints[index], std::move(options));
            if (attempts_.stopping() || result_.connection) co_return;
            if (connection) {
                result_.connection = std::move(*connection);
                result_.winner = index;
                result_.round_trip = runtime_.monotonic_now() - began;
            } else {
                result_.errors[index] = std::move(connection).error();
                if (index + plan_.fallbacks < plan_.endpoints.size())
                    refusal_time_ = runtime_.monotonic_now() - began;
            }
        } catch (const std::bad_alloc&) {
            result_.errors[index] = Error{Errc::no_memory, {}, {}, {}};
        }
        ++ended_;
        next_start_ = Instant::min();
        attempt_ended_.notify();
    }

    Runtime& runtime_;
    const ConnectPlan plan_;
    const ConnectOptions options_;
    ConnectAttempts result_;
    std::size_t started_ = 0;
    std::size_t ended_ = 0;
    Instant next_start_ = Instant::min();
    Duration refusal_time_{}; ///< of the last failure that was no fallback's
    TaskGroup attempts_;
    Notifier attempt_ended_;
};

} // namespace

Task<ConnectAttempts> connect_staggered(Runtime& runtime, ConnectPlan plan, ConnectOptions options) {
    MUSTER_ENSURE(!plan.endpoints.empty() && plan.fallbacks <= plan.endpoints.size(),
                  "a plan has endpoints, and its fallbacks are among them");
    ConnectRace race{runtime, std::move(plan), std::move(options)};
    ConnectAttempts attempts = co_await race.run();
    co_return attempts;
}

} // namespace muster::net
