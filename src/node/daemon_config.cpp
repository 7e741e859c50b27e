// SPDX-License-Identifier: Apache-2.0
/// DaemonConfig: its ranges, and the time that a leave needs.
#include "base/setting_limits.hpp"
#include "cluster/failure/heartbeat_monitor.hpp"
#include "daemon_impl.hpp"
#include "metadata/pairs.hpp"
#include "node/common/dependent_settings.hpp"
#include "node/common/downing.hpp"
#include "node/common/strategy_objects.hpp"
#include <algorithm>
#include <array>

namespace muster {
namespace {

/// Phases with work of the membership's own, without which the node would not leave, or not end.
constexpr std::array membership_phases = {ShutdownPhase::ClusterLeave, ShutdownPhase::ClusterExiting,
                                          ShutdownPhase::ClusterExitingDone, ShutdownPhase::ClusterShutdown,
                                          ShutdownPhase::ActorSystemTerminate};

result<void> validate_phases(const DaemonConfig& config) {
    const auto defaults = default_shutdown_phases();
    for (std::size_t i = 0; i < shutdown_phase_count; ++i) {
        const auto phase = static_cast<ShutdownPhase>(i);
        const ShutdownPhaseSettings& settings = config.shutdown_phases[i];
        const auto bad = [&](std::string_view what, std::string advice) {
            return Error{Errc::invalid_argument,
                         "setting coordinated-shutdown.phases." + std::string(to_string(phase)) + '.' +
                             std::string(what),
                         std::move(advice),
                         {}};
        };
        if (settings.timeout.count() <= 0) return bad("timeout", "use more than 0 ms");
        if (settings.timeout > setting_duration_max) return bad("timeout", "use at most 8760 hours");
        if (!settings.enabled && std::ranges::find(membership_phases, phase) != membership_phases.end())
            return bad("enabled", "leave it enabled: the node ends its membership in this phase");
        const bool leaves = phase == ShutdownPhase::ClusterLeave;
        if (leaves && settings.timeout != defaults[i].timeout)
            return bad("timeout", "set leave-timeout instead: it determines this phase's timeout");
        if (phase == ShutdownPhase::ActorSystemTerminate &&
            settings.timeout < config.transport_shutdown_timeout)
            return bad("timeout", "use at least transport-shutdown-timeout (" +
                                      std::to_string(config.transport_shutdown_timeout.count()) + " ms)");
    }
    return {};
}

} // namespace

result<void> DaemonConfig::validate() const {
    DaemonConfig resolved = *this;
    if (auto ok = resolve_dependent_settings(resolved); !ok) return ok;
    ClusterSettings fitted = resolved.cluster;
    fit_mutual_monitoring(fitted.failure_detector);
    if (auto ok = fitted.validate(); !ok) return ok;
    if (transport_shutdown_timeout.count() <= 0)
        return Error{Errc::invalid_argument, "setting transport-shutdown-timeout", "use more than 0 ms", {}};
    if (transport_shutdown_timeout > setting_duration_max)
        return Error{
            Errc::invalid_argument, "setting transport-shutdown-timeout", "use at most 8760 hours", {}};
    if (reply_timeout.count() <= 0 || reply_timeout > setting_duration_max)
        return Error{Errc::invalid_argument, "setting reply-timeout", "use 1 ms to 8760 hours", {}};
    if (workers > net::Runtime::workers_max)
        return Error{Errc::invalid_argument, "setting workers",
                     "use at most " + std::to_string(net::Runtime::workers_max)};
    if (worker_timeout < LoopMonitor::stalled_after || worker_timeout > setting_duration_max)
        return Error{Errc::invalid_argument, "setting worker-timeout", "use 1 s to 8760 hours"};
    if (const auto ok = muster::metadata::check(metadata); !ok)
        return Error{Errc::invalid_argument, "setting metadata",
                     ok.error().subject + ": " + ok.error().advice};
    if (auto ok = validate_phases(*this); !ok) return ok;
    if (auto ok = validate_downing(resolved); !ok) return ok;
    if (auto ok = validate_discovery(resolved); !ok) return ok;
    if (expect_app_version && cluster.app_version != AppVersion())
        return Error{Errc::invalid_argument,
                     "setting app-version",
                     "set either this or DaemonConfig::expect_app_version, not both",
                     {}};
    if (leave_timeout && *leave_timeout > setting_duration_max)
        return Error{Errc::invalid_argument, "setting leave-timeout", "use at most 8760 hours", {}};
    if (leave_timeout && *leave_timeout < leave_timeout_min())
        return Error{
            Errc::invalid_argument,
            "setting leave-timeout",
            "use at least " + std::to_string(leave_timeout_min().count()) +
                " ms, the time that failure detection and split-brain-resolver.stable-after (plus the lease, "
                "with lease-majority) may need to remove a crashed member, or leave it out",
            {}};
    return {};
}

std::chrono::milliseconds DaemonConfig::leave_timeout_min() const {
    using std::chrono::milliseconds;
    const milliseconds detection = detection_max(cluster);
    DaemonConfig adopted = *this;
    static_cast<void>(adopt_strategy_objects(adopted)); // validate() reports an error
    const auto resolver = resolver_settings(adopted);
    if (!resolver) return detection + milliseconds(10'000);
    const milliseconds stable = resolver->stable_after;
    const milliseconds unstable = resolver->down_all_when_unstable.limit(stable).value_or(milliseconds(0));
    // A check, the minority's delay, an acquisition. Watching an old grant for up to a time to live is left
    // out: it is rare, and a node that leaves meanwhile marks itself Down, which costs others nothing.
    const milliseconds asking = asks_lease(adopted) ? resolver->acquire_lease_delay_for_minority +
                                                          2 * resolver->lease_operation_timeout
                                                    : milliseconds(0);
    return detection + std::max(2 * stable, stable + unstable) + 2 * SbrSettings::tick_interval + asking;
}

} // namespace muster
