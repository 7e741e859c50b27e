// SPDX-License-Identifier: Apache-2.0
#include "dependent_settings.hpp"

#include "restart_policy.hpp"
#include "strategy_objects.hpp"
#include <algorithm>
#include <string>

namespace muster {
namespace {

bool has_auto_failover(const DaemonConfig& config) {
    return config.sbr && config.sbr->failover_after == SbrSettings::auto_time &&
           !is_replaced_by_provider(config);
}

result<void> validate_with_default_failover(DaemonConfig config) {
    config.sbr->failover_after = RestartPolicy::default_failover_after;
    return config.validate();
}

bool needs_bootstrap_rule(const ClusterSettings& cluster) {
    const std::vector<Address>& seeds = cluster.seed_nodes;
    const bool has_several_seeds = std::ranges::adjacent_find(seeds, std::not_equal_to{}) != seeds.end();
    return has_several_seeds && cluster.voting && cluster.bootstrap && !cluster.bootstrap_expect_all;
}

} // namespace

bool choose_times_for_rejoining(DaemonConfig& config) {
    if (!adopt_strategy_objects(config)) return false; // the start reports the error
    if (is_replaced_by_provider(config)) config.sbr.reset();
    if (config.sbr && config.sbr->crash_after == SbrSettings::auto_time) {
        config.sbr->crash_after = RestartPolicy::default_crash_after;
        if (!config.validate()) config.sbr->crash_after.reset();
    }
    if (!has_auto_failover(config) || !validate_with_default_failover(config)) return false;
    config.sbr->failover_after = RestartPolicy::default_failover_after;
    return true;
}

void warn_of_raised_stable_after(const DaemonConfig& config, Logger& log) {
    if (!config.cluster.voting || config.sbr->stable_after <= SbrSettings{}.stable_after) return;
    log.warning("node.failover.before_stable_after", {},
                {{"stable_after_ms", std::to_string(config.sbr->stable_after.count())},
                 {"failover_after_ms", std::to_string(config.sbr->failover_after.count())},
                 {"advice", "stable-after protects no pause while failover-after is auto; set failover-after "
                            "above the longest pause, or to off, or to 3s to keep this behaviour"}});
}

result<void> resolve_dependent_settings(DaemonConfig& config) {
    if (auto ok = adopt_strategy_objects(config); !ok) return ok;
    if (is_replaced_by_provider(config)) config.sbr.reset();
    if (config.sbr && config.sbr->crash_after == SbrSettings::auto_time) config.sbr->crash_after.reset();
    if (has_auto_failover(config)) config.sbr->failover_after = {};

    ClusterSettings& cluster = config.cluster;
    if (cluster.bootstrap_expect != ClusterSettings::bootstrap_expect_required) return {};
    if (needs_bootstrap_rule(cluster))
        return Error{
            Errc::invalid_argument, "setting bootstrap-expect",
            "with several seeds, choose how the cluster forms: set bootstrap-expect to the number of "
            "all voters, or set no-bootstrap on a node that only joins; bootstrap-expect 0 lets the "
            "first seed form a cluster alone, which risks a second cluster"};
    cluster.bootstrap_expect = 0;
    return {};
}

void log_why_failover_is_off(const DaemonConfig& config, Logger& log) {
    if (!has_auto_failover(config)) return;
    const result<void> allowed = validate_with_default_failover(config);
    const std::string cause =
        allowed ? "this node does not rejoin after a downing: use run_service or --rejoin, or set "
                  "failover-after to 3s if a supervisor restarts the node, and otherwise to 0"
                : "the other settings rule out the automatic value: " + allowed.error().subject + ": " +
                      allowed.error().advice;
    log.warning("node.failover.off", {}, {{"cause", cause}});
}

} // namespace muster
