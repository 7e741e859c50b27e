// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ExitWatchdog: ends the process if one of a Service's own waits outlasts its limit. A thread that is stuck
/// can be neither joined nor left behind, since it uses the application's variables.
#include <chrono>
#include <condition_variable>
#include <functional>
#include <muster/error.hpp>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>

namespace muster::config {

/// Thread-safe.
class ExitWatchdog {
public:
    /// Added to each limit, so that a node that stops at its exit deadline can still return from run().
    static constexpr std::chrono::seconds grace{1};
    /// The stuck thread may hold a lock of the log.
    static constexpr std::chrono::seconds report_time_max{1};

    struct Limit {
        std::string_view setting;
        std::chrono::milliseconds time; ///< 0: no limit
    };
    /// Called on a thread of its own, just before the exit.
    using Report = std::function<void(const std::string& awaited, Limit limit)>;

    /// Nothing is limited outside a Wait. One at a time.
    class Wait {
    public:
        Wait(ExitWatchdog& watchdog, std::string awaited, Limit limit = {});
        ~Wait();
        Wait(const Wait&) = delete;
        Wait& operator=(const Wait&) = delete;

    private:
        ExitWatchdog& watchdog_;
    };

    ExitWatchdog() = default;
    ~ExitWatchdog();
    ExitWatchdog(const ExitWatchdog&) = delete;
    ExitWatchdog& operator=(const ExitWatchdog&) = delete;

    /// Nothing is limited before this call. A further one does nothing. Errors: a lack of threads.
    result<void> start(Report report);
    /// The current Wait goes on to something else, for at most `limit`. An earlier deadline stays.
    void proceed(std::string awaited, Limit limit);
    /// Applies to the current Wait from now on, and to each later one from its start.
    void limit_all(Limit limit);
    /// Replaces ExitCode::Deadline.
    void set_exit_code(int code);

private:
    using Clock = std::chrono::steady_clock;

    void tighten(Limit limit);
    void run(const Report& report);

    std::mutex mutex_;
    std::condition_variable changed_;
    std::string awaited_; ///< empty outside a Wait
    std::optional<Clock::time_point> deadline_;
    Limit deadline_limit_{}; ///< the one that has set deadline_
    Limit limit_of_all_{};
    std::optional<int> exit_code_;
    bool is_stopped_ = false;
    std::thread thread_;
};

} // namespace muster::config
