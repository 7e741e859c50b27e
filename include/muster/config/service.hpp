// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Runs a configured node as a process: event loop, log, management and signals. Part of libmuster-config.
///
///     int main(int argc, char** argv) {
///         namespace config = muster::config;
///         const auto settings = config::load_or_exit(argc, argv);
///         return config::run_service(settings, [](config::Service& service) {
///             // Build the application on service.node(), in local variables.
///             return service.run();
///         });
///     }
#include <muster/language.hpp> // first

#include <chrono>
#include <functional>
#include <memory>
#include <muster/config/config.hpp>
#include <muster/management/server.hpp>
#include <muster/sync_function.hpp>
#include <stop_token>
#include <string>

namespace muster::config {

struct ServiceOptions {
    /// Receives the tells for which no handler is registered.
    std::shared_ptr<RemoteMessageSink> sink{};
    /// SIGTERM and SIGINT call stop(), and SIGHUP calls reload(). Only one Service at a time can handle
    /// signals. The previous handlers are restored when it is destroyed.
    bool handles_signals = true;
    /// Called on the Runtime's thread after a reload has stored a new value in one of the program's settings.
    SyncFunction<void(const std::string& setting)> on_reloaded{};
    /// How long run_service() waits before it starts a downed node again. The wait doubles each time, up to
    /// 32 times this value, and starts over once a node has run for a minute. From 0 to an hour.
    std::chrono::milliseconds rejoin_delay{250};
    /// A stop request has the effect of Service::stop(). Any thread may make it at any time: before the
    /// start, between two incarnations, or after the Service has been destroyed.
    std::stop_token stop_token{};
};

class Service;

/// Runs a node and its application, and starts both again whenever the cluster downs the node
/// (configuration.md). Returns the exit code for main(), and prints why if a node cannot start.
/// The program's own LogSink gets that cause too. The calling thread need not be the main thread.
/// After a downing, a missing address or a port in use is tried again for five minutes.
/// It also restarts a node that has not joined, if its chosen address turns out to be wrong (settings.md).
/// Service::run() then returns ExitCode::CannotStart.
///
/// The new node has the same ports, and joins through its seeds, its discovery or any voter of its last
/// cluster. It supports a new cluster only when every such voter replies that it is in none. The log,
/// reloaded settings and renewed credentials carry over. Metrics start from zero, except node.restarts.
///
/// `application` is called on this thread, once for each incarnation. It builds the application in local
/// variables, and returns the result of Service::run(). When run() returns, the workers have stopped and
/// the coroutines of all loops are destroyed, so none of them outlives those variables. If `application`
/// returns another code or throws, run_service() does the same. After a change of the address, a 0 counts as
/// the result of run().
/// Callbacks that the node still holds are never called after run(), but are destroyed after `application`
/// has returned. A thread that muster starts from `application` or during run() inherits this thread's
/// affinity and priority. Those of the next incarnation do not.
///
/// A coroutine that awaits a thread of the application outlives run(). It is destroyed on another thread,
/// when that call ends or is dropped. So join your threads before you touch the loop's data:
///
///     const int code = service.run();
///     pool.join();         // until here, destructors of coroutines may change open_requests
///     save(open_requests);
///     return code;
///
/// Work that is posted to a loop that has ended is destroyed. Its future becomes ready and throws, so a
/// thread must expect that, even if it waits with a timeout:
///
///     auto count = co_spawn(service.runtime().executor(), count_requests(), use_future);
///     try {
///         if (count.wait_for(1s) == std::future_status::ready) report(count.get());
///     } catch (const std::future_error&) {
///         return; // the node has ended
///     }
///
/// If a handler or a coroutine's destructor blocks the end of the node, the process exits with
/// ExitCode::Deadline, without running destructors. The limit is DaemonConfig::worker_timeout before a
/// restart and Config::exit_deadline on a final stop, plus a second. The application's own code after run()
/// has no limit.
///
/// A signal, a leave, a down command and a failed join are final, and without Config::rejoin so is a downing.
/// With it, this sets DaemonConfig::restarts_when_downed. Every call gets the same Service. Its node and
/// Runtime last for one call, and its management() until run() returns. The Service is destroyed after the
/// last call, before run_service() returns, so a thread that outlives `application` must use
/// ServiceOptions::stop_token.
MUSTER_SAME_FLAGS
int run_service(Config config, const std::function<int(Service&)>& application, ServiceOptions options = {});

class Service {
public:
    /// Opens the log and the ports. The node joins once run() is called. May block for 0.8 s while a
    /// previous process releases a port. Errors: those of the log file, make_runtime(),
    /// ClusterRemoteAdapter::start() and ManagementServer::start(); limit_reached if another Service handles
    /// signals.
    MUSTER_SAME_FLAGS
    static result<Service> start(Config config, ServiceOptions options = {});
    /// Not during run(). Does not leave the cluster. In a forked child it does nothing.
    /// After SIGTERM or SIGINT it waits for a stuck worker only for Config::exit_deadline, and then
    /// ends the process as run_service() does.
    ~Service();
    Service(Service&&) noexcept;
    Service& operator=(Service&&) noexcept;

    net::Runtime& runtime() const noexcept;
    ClusterRemoteAdapter& node() const noexcept;
    /// Null if management is off and there is no probe port.
    management::ManagementServer* management() const noexcept;
    /// Runtime's thread, or while it does not run.
    const Config& config() const noexcept;

    /// Runs the event loop on this thread until the node has stopped, and returns an ExitCode or
    /// Config::down_exit_code. Call it once. systemd gets READY=1 when the loop first runs, here or
    /// elsewhere. What a handler throws is logged, as with Runtime::start_thread(). Outside run_service(),
    /// the workers go on until the Service is destroyed, so declare what their coroutines use before the
    /// Service.
    int run();
    /// Leaves gracefully; run() returns within Config::exit_deadline. Any thread, while the Service
    /// exists; ServiceOptions::stop_token has no such condition.
    void stop();
    /// Reopens the log file, reads the configuration again off the loop, and applies the settings that
    /// reload. An invalid configuration changes nothing. The log has the outcome. Any thread.
    void reload();

private:
    friend int run_service(Config, const std::function<int(Service&)>&, ServiceOptions);
    struct Impl;
    class Supervisor;
    explicit Service(std::unique_ptr<Impl> impl) noexcept;
    std::unique_ptr<Impl> impl_;
};

} // namespace muster::config
