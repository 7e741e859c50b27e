// SPDX-License-Identifier: Apache-2.0
#include "exit_watchdog.hpp"

#include "base/own_thread.hpp"
#include <cstdlib>
#include <future>
#include <muster/config/config.hpp>
#include <utility>

namespace muster::config {
namespace {

/// Static destructors do not run, because the stuck thread may still use their objects.
[[noreturn]] void exit_after(std::packaged_task<void()> report, int code) noexcept try {
    const std::future<void> reported = report.get_future();
    expendable_thread("muster-exit", std::move(report)).detach();
    reported.wait_for(ExitWatchdog::report_time_max);
    std::_Exit(code);
} catch (const std::exception&) {
    std::_Exit(code);
}

} // namespace

ExitWatchdog::Wait::Wait(ExitWatchdog& watchdog, std::string awaited, Limit limit) : watchdog_(watchdog) {
    watchdog.proceed(std::move(awaited), limit);
}

ExitWatchdog::Wait::~Wait() {
    const std::scoped_lock lock{watchdog_.mutex_};
    watchdog_.awaited_.clear();
    watchdog_.deadline_.reset();
}

ExitWatchdog::~ExitWatchdog() {
    {
        const std::scoped_lock lock{mutex_};
        is_stopped_ = true;
    }
    changed_.notify_one();
    if (thread_.joinable()) thread_.join();
}

result<void> ExitWatchdog::start(Report report) try {
    const std::scoped_lock lock{mutex_};
    if (!thread_.joinable())
        thread_ = own_thread("muster-watchdog", [this, report = std::move(report)] { run(report); });
    return {};
} catch (const std::system_error& why) {
    return no_thread(why, "muster-watchdog");
}

void ExitWatchdog::proceed(std::string awaited, Limit limit) {
    const std::scoped_lock lock{mutex_};
    awaited_ = std::move(awaited);
    tighten(limit_of_all_);
    tighten(limit);
}

void ExitWatchdog::limit_all(Limit limit) {
    const std::scoped_lock lock{mutex_};
    limit_of_all_ = limit;
    if (!awaited_.empty()) tighten(limit);
}

void ExitWatchdog::set_exit_code(int code) {
    const std::scoped_lock lock{mutex_};
    exit_code_ = code;
}

void ExitWatchdog::tighten(Limit limit) {
    const Clock::time_point deadline = Clock::now() + limit.time + grace;
    if (limit.time.count() == 0 || (deadline_ && *deadline_ <= deadline)) return;
    deadline_ = deadline;
    deadline_limit_ = limit;
    changed_.notify_one();
}

void ExitWatchdog::run(const Report& report) {
    std::unique_lock lock{mutex_};
    while (!is_stopped_) {
        if (const std::optional<Clock::time_point> deadline = deadline_; !deadline)
            changed_.wait(lock);
        else if (Clock::now() < *deadline)
            changed_.wait_until(lock, *deadline);
        else // The lock stays held, so the application does not go on if the wait ends now.
            exit_after(std::packaged_task<void()>{[&] { report(awaited_, deadline_limit_); }},
                       exit_code_.value_or(static_cast<int>(ExitCode::Deadline)));
    }
}

} // namespace muster::config
