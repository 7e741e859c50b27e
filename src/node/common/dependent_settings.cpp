// SPDX-License-Identifier: Apache-2.0
#include "dependent_settings.hpp"

#include "restart_policy.hpp"
#include "strategy_objects.hpp"
#include <algorithm>
#include <string>
#include <utility>

namespace muster {
namespace {

result<void> resolve_bootstrap_rule(ClusterSettings& cluster) {
    if (cluster.bootstrap_expect) return {};
    const std::vector<Address>& seeds = cluster.seed_nodes;
    const bool has_several_seeds = std::ranges::adjacent_find(seeds, std::not_equal_to{}) != seeds.end();
    if (has_several_seeds && cluster.voting && cluster.bootstrap && !cluster.bootstrap_expect_all)
        return Error{
            Errc::invalid_argument, "setting bootstrap-expect",
            "with several seeds, choose how the cluster forms: set bootstrap-expect to the number of "
            "all voters, or set no-bootstrap on a node that only joins; bootstrap-expect 0 lets the "
            "first seed form a cluster alone, which risks a second cluster"};
    cluster.bootstrap_expect = 0;
    return {};
}

/// Turns on one of the resolver's times. If that is wrong for this node, it stays off, and the error says
/// why.
result<void> turn_on(DaemonConfig& config, std::optional<std::chrono::milliseconds>& time,
                     std::chrono::milliseconds value) {
    if (!config.restarts_when_downed)
        return Error{Errc::invalid_argument, "nothing restarts this node after a downing",
                     "use run_service, or set restarts_when_downed or failover-after if a supervisor does"};
    time = value;
    result<void> allowed = config.validate();
    if (!allowed) time = std::chrono::milliseconds{0};
    return allowed;
}

/// An operator who raises stable-after expects that a longer pause costs no member, but failover-after downs
/// the member first.
void report_failover(const DaemonConfig& config, const result<void>& is_on, Logger& log) {
    const SbrSettings& sbr = config.sbr.value();
    if (!is_on)
        log.info("node.failover.off", {}, {{"cause", is_on.error().subject + ": " + is_on.error().advice}});
    else if (config.cluster.voting && sbr.stable_after > SbrSettings{}.stable_after)
        log.warning(
            "node.failover.before_stable_after", {},
            {{"stable_after_ms", std::to_string(sbr.stable_after.count())},
             {"failover_after_ms", std::to_string(sbr.failover_after_or_zero().count())},
             {"advice", "stable-after protects no pause while failover-after is auto; set failover-after "
                        "above the longest pause, or to off, or to 3s to keep this behaviour"}});
}

} // namespace

DaemonConfig with_default_resolver(DaemonConfig config) {
    if (!config.sbr && !config.began_with_sbr) config.sbr.emplace();
    return config;
}

result<void> resolve_dependent_settings(DaemonConfig& config, Logger* log) {
    if (auto ok = adopt_strategy_objects(config); !ok) return ok;
    if (auto ok = resolve_bootstrap_rule(config.cluster); !ok) return ok;
    if (!config.sbr) return {};

    // validate() calls this function too, so both times need a value before turn_on() tries one.
    SbrSettings& sbr = *config.sbr;
    const bool has_crash_after = std::exchange(sbr.crash_after, sbr.crash_after_or_zero()).has_value();
    const bool has_failover = std::exchange(sbr.failover_after, sbr.failover_after_or_zero()).has_value();
    if (!has_crash_after)
        static_cast<void>(turn_on(config, sbr.crash_after, RestartPolicy::default_crash_after));
    if (has_failover) return {};
    const result<void> is_on = turn_on(config, sbr.failover_after, RestartPolicy::default_failover_after);
    if (log != nullptr) report_failover(config, is_on, *log);
    return {};
}

} // namespace muster
