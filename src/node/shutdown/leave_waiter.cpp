// SPDX-License-Identifier: Apache-2.0
#include "leave_waiter.hpp"

#include <algorithm>
#include <utility>

namespace muster {
namespace {

/// The interval grows with the wait, so that a short wait ends promptly and a long one costs little.
constexpr std::chrono::milliseconds leave_poll_interval_min{1};
constexpr std::chrono::milliseconds leave_poll_interval_max{10};

} // namespace

net::Task<bool> LeaveWaiter::work_off(std::shared_ptr<detail::LeaveBacklog> backlog, End end) {
    return poll(std::move(backlog), std::move(end), std::make_shared<net::Notifier>(runtime_));
}

net::Task<bool> LeaveWaiter::pass_token(Start start, End end, std::string description) {
    auto wake = std::make_shared<net::Notifier>(runtime_);
    const auto is_released = std::make_shared<bool>(false);
    start(mail::make_token([gate = gate_, weak = std::weak_ptr{wake}, is_released] {
        gate->pass([&](net::Runtime& runtime) {
            runtime.post([weak, is_released] {
                *is_released = true;
                if (const auto waiter = weak.lock()) waiter->notify();
            });
        });
    }));

    const auto awaited_until = [is_released](Instant /*now*/) {
        return *is_released ? detail::LeaveBacklog::finished : detail::LeaveBacklog::as_long_as_possible;
    };
    return poll(detail::backlog_of(std::move(description), awaited_until), std::move(end), std::move(wake));
}

net::Task<bool> LeaveWaiter::poll(std::shared_ptr<detail::LeaveBacklog> backlog, End end,
                                  std::shared_ptr<net::Notifier> wake) {
    const Instant began = runtime_.monotonic_now();
    while (true) {
        const Instant now = runtime_.monotonic_now();
        const Instant awaited_until = backlog->awaited_until(now);
        if (awaited_until == detail::LeaveBacklog::finished) co_return true;
        const Instant last = end(began);
        const Instant until = std::min(awaited_until, last);
        if (now >= until) co_return false;
        if (now >= std::max(began + log_after, next_log_at_)) explain(*backlog, now, last);

        const Instant next =
            now + std::clamp<Duration>((now - began) / 8, leave_poll_interval_min, leave_poll_interval_max);
        const Instant due = std::min(next, until);
        const result<void> woken = co_await wake->wait_until(due);
        if (!woken && woken.error() != Errc::timed_out) co_return false;
    }
}

void LeaveWaiter::explain(const detail::LeaveBacklog& backlog, Instant now, Instant end) {
    std::string awaited = backlog.describe();
    if (awaited.empty()) return;
    next_log_at_ = now + log_interval;
    runtime_.log().warning(
        "node.stop.waiting", {},
        {{"waits_for", std::move(awaited)},
         {"at_most_s", std::to_string(std::chrono::ceil<std::chrono::seconds>(end - now).count())},
         {"advice", "the node finishes the work that it has accepted; end an endless handler with "
                    "`|| node.async_stopping(use_awaitable)`, and set exit-deadline below the time after "
                    "which the process is killed"}});
}

} // namespace muster
