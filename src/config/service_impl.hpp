// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Service::Impl holds the state of a Service. A rejoin replaces the node, its Runtime and the management
/// server, while the log, the signal handlers and the stop requests last as long as the Service. Use the
/// state on the Runtime's thread, unless a member's comment says otherwise.
#include "base/fork.hpp"
#include "base/thread_starter.hpp"
#include "chosen_host.hpp"
#include "credential_reloader.hpp"
#include "exit_watchdog.hpp"
#include "log_output.hpp"
#include "signal_thread.hpp"
#include "systemd_notifier.hpp"
#include <atomic>
#include <condition_variable>
#include <muster/config/service.hpp>
#include <mutex>
#include <optional>
#include <stop_token>

namespace muster::config {

struct Service::Impl {
    Impl(Config loaded, ServiceOptions given);
    ~Impl();
    Impl(const Impl&) = delete;
    Impl& operator=(const Impl&) = delete;

    result<void> start();
    result<void> start_runtime();
    /// With a new Runtime. Both replace the previous ones, which must have been halted or never have run.
    result<void> start_node();
    result<void> start_management();
    void watch_credentials();
    void watch_liveness();
    void report_failed_start(const Error& why) const;
    /// Ends all threads and work of the Runtime, and closes management. `config` gets the ports and tokens in
    /// use, for the next start.
    void halt();
    result<void> start_watchdog();
    ExitWatchdog::Limit exit_limit() const { return {"exit-deadline", config.exit_deadline}; } ///< any thread
    /// What a halt or the destruction of the Runtime may have to wait for, in words for the log.
    std::string running_calls() const;
    void request_stop(); ///< any thread
    /// False if no stop is requested within that time.
    bool wait_for_stop(Duration time);
    void on_started(const result<void>& started) const;
    void stop_gracefully();
    /// Until the node has stopped, explains the wait when an unreachable member first blocks the leave, and
    /// after each further SIGINT.
    void watch_stop();
    void explain_stop(const ConvergenceReport& report);
    std::shared_ptr<LogSink> log_sink() const { return log_output ? log_output : config.runtime.log_sink; }
    bool logs_to_stderr() const;
    /// Writes to stderr, in order with the log and without waiting for a reader. Any thread.
    void say(const std::string& message, LogLevel level = LogLevel::Error) const;

    void reload(); ///< signal thread; blocks
    void take_over(const Loaded& loaded);
    /// False if the setting needs a restart.
    bool take_over_setting(const EffectiveSetting& setting, const Config& now);

    const ForkStamp fork_stamp{};
    Config config;
    const ServiceOptions options;
    const std::shared_ptr<const Sources> sources; ///< null if the Config was not loaded
    std::optional<ChosenHost> chosen_host;        ///< empty if the address was given, or set by the program
    std::shared_ptr<LogOutput> log_output;        ///< null if the program has its own sink
    std::shared_ptr<net::Runtime> runtime;        ///< replaced under stop_mutex
    std::shared_ptr<ClusterRemoteAdapter> node;
    std::optional<management::ManagementServer> server;
    std::optional<CredentialReloader> credentials; ///< under reload_mutex; empty after halt()
    SignalThread signals;
    ExitWatchdog watchdog;
    SystemdNotifier systemd;
    std::unique_ptr<ThreadStarter> thread_starter; ///< null outside run_service()
    ExitCode exit_code = ExitCode::Stopped;
    ExitCode failed_start_code = ExitCode::CannotStart; ///< Usage if no further attempt can succeed
    bool stopping = false;
    bool is_blocked_stop_explained = false;
    Instant stop_ends_by{};          ///< set while stopping
    bool has_down_code = false;      ///< run() has returned a Config::down_exit_code that is not the default
    bool rejoins = false;            ///< under run_service(), with Config::rejoin
    std::function<void()> after_run; ///< the last step of Service::run(); may be empty

    std::mutex stop_mutex;
    std::condition_variable stop_requested;
    bool is_stop_requested = false; ///< under stop_mutex
    std::atomic<bool> is_stop_signalled{false};
    std::atomic<bool> is_interrupt_repeated{false}; ///< until explain_stop() has answered it
    std::optional<std::stop_callback<std::function<void()>>> on_stop_token;
    std::mutex reload_mutex;
    std::atomic<unsigned> unfinished_reloads{0}; ///< the next node makes up for those that a halt cuts off
};

} // namespace muster::config
