// SPDX-License-Identifier: Apache-2.0
/// Starts a Service's node and application again after the cluster has downed them (configuration.md).
///
/// The log, the signal handlers and the reloaded settings belong to the process. Everything else belongs to
/// one incarnation, and ends in this order: the node, the threads and coroutines of its Runtime, the
/// application, the Runtime.
#include <muster/config/service.hpp>

#include "interim_management.hpp"
#include "net/haltable.hpp"
#include "node/common/restart_policy.hpp"
#include "service_impl.hpp"
#include <algorithm>
#include <muster/node/services.hpp>

namespace muster::config {
namespace {

constexpr std::chrono::hours rejoin_delay_max{1};

void apply_rejoin_defaults(Config& config) {
    if (config.management) config.management->alive_when_stopped = true;

    std::optional<SbrSettings>& sbr = config.node.daemon.sbr;
    if (!sbr || sbr->crash_after) return;
    // The setting works with role certificates, but programs of 0.8.0 that use them have it off by default.
    if (!config.node.transport.tls.role_uri.empty()) return;
    sbr->crash_after = RestartPolicy::default_crash_after;
    if (!config.node.validate()) sbr->crash_after.reset();
}

} // namespace

class Service::Supervisor {
public:
    Supervisor(Config config, ServiceOptions options)
        : service_(std::make_unique<Impl>(std::move(config), std::move(options))), impl_(*service_.impl_) {
        impl_.after_run = [this] { end_incarnation(); };
    }

    int run(const std::function<int(Service&)>& application) {
        result<void> started = start();
        for (; started; started = restart()) {
            started_at_ = impl_.runtime->monotonic_now();
            const int code = application(service_);
            if (!restart_ || code != static_cast<int>(ExitCode::Downed)) return code;
            finish_late_posts();
            if (impl_.wait_for_stop(restart_->delay)) return static_cast<int>(ExitCode::Stopped);
        }
        impl_.report_failed_start(started.error());
        return static_cast<int>(ExitCode::CannotStart);
    }

private:
    net::Haltable& loops() const { return dynamic_cast<net::Haltable&>(*impl_.runtime); }
    ExitWatchdog::Limit rejoin_limit() const {
        return {"worker-timeout", impl_.config.node.daemon.worker_timeout};
    }

    result<void> start() {
        const auto delay = impl_.options.rejoin_delay;
        if (delay.count() < 0 || delay > rejoin_delay_max)
            return Error{Errc::invalid_argument, "ServiceOptions::rejoin_delay", "use 0 to 1 hour"};
        if (auto ok = impl_.start(); !ok) return ok;
        return impl_.start_watchdog();
    }

    /// Runs inside Service::run(), while the application still exists.
    void end_incarnation() {
        const NodeServices node{*impl_.node};
        if (node.is_downed_by_operator() && impl_.exit_code == ExitCode::Stopped)
            impl_.exit_code = ExitCode::Downed;
        if (impl_.exit_code == ExitCode::Downed)
            restart_ = policy_.on_downed(node, impl_.runtime->monotonic_now() - started_at_);

        impl_.watchdog.proceed(impl_.running_calls(), restart_ ? rejoin_limit() : impl_.exit_limit());
        impl_.halt();
        loops().discard_late_posts();
        if (!restart_) return;

        serve_interim();
        impl_.runtime->log().warning("node.restarting", {},
                                     {{"delay_ms", std::to_string(restart_->delay.count())}});
    }

    void finish_late_posts() {
        const ExitWatchdog::Wait wait{impl_.watchdog, "a destructor of work that was posted after run()",
                                      rejoin_limit()};
        loops().halt();
    }

    void serve_interim() {
        const Config& config = impl_.config;
        ended_runtime_ = impl_.runtime;
        ended_node_ = impl_.node;
        if (!config.management) return;

        net::RuntimeOptions runtime = config.runtime;
        if (impl_.log_output) runtime.log_sink = impl_.log_output;
        auto started =
            InterimManagement::start(std::move(runtime), *config.management, *ended_node_,
                                     restart_->delay + config.node.daemon.worker_timeout, restarts_);
        if (started)
            interim_ = std::move(*started);
        else
            impl_.say("management is closed until the node starts again: " + started.error().message());
    }

    result<void> restart() {
        RemoteAdapterConfig& node = impl_.config.node;
        node.daemon.former_cluster = std::exchange(restart_, std::nullopt)->former_cluster;
        node.transport.uid.reset();
        if (auto ok = impl_.start_node(); !ok) return ok;
        impl_.runtime->metrics().counter("node.restarts").add(++restarts_);

        // Nothing comes between these two steps, during which the ports are closed.
        interim_.reset();
        if (auto ok = impl_.start_management(); !ok) return ok;

        const ExitWatchdog::Wait wait{impl_.watchdog, "a destructor of a callback of the downed node",
                                      rejoin_limit()};
        ended_node_.reset();
        ended_runtime_.reset();
        impl_.watch_credentials();
        return {};
    }

    Service service_;
    Impl& impl_;
    Instant started_at_{};
    RestartPolicy policy_{impl_.options.rejoin_delay};
    std::uint64_t restarts_ = 0;

    // Set between two incarnations.
    std::optional<RestartPolicy::Restart> restart_;
    std::shared_ptr<net::Runtime> ended_runtime_;
    std::shared_ptr<ClusterRemoteAdapter> ended_node_;
    std::unique_ptr<InterimManagement> interim_;
};

int run_service(Config config, const std::function<int(Service&)>& application, ServiceOptions options) {
    apply_rejoin_defaults(config);
    config.node.daemon.asks_expire = config.node.daemon.asks_expire.value_or(true);
    return Service::Supervisor{std::move(config), std::move(options)}.run(application);
}

} // namespace muster::config
