// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Settings whose value depends on other settings, or on whether a downed node rejoins:
/// SbrSettings::auto_time, SbrSettings::yields_to_provider and ClusterSettings::bootstrap_expect_required.
/// A program may change its configuration until the start, so they are resolved only then. A daemon never
/// sees them.
#include <muster/log.hpp>
#include <muster/node/daemon.hpp>

namespace muster {

/// For a node that is started again after a downing: turns on each automatic time that the other settings
/// allow. Comes before resolve_dependent_settings(). Returns whether it has turned failover-after on.
bool choose_times_for_rejoining(DaemonConfig& config);

/// Warns if stable-after was raised on a node whose failover-after was turned on automatically. The operator
/// then expects that a longer pause costs no member, but failover-after downs the member first.
void warn_of_raised_stable_after(const DaemonConfig& config, Logger& log);

/// Gives every dependent setting a plain value. A time that is still automatic becomes off.
/// Errors: invalid_argument if a rule for the bootstrap is required, and none is chosen; those of
/// adopt_strategy_objects(), which comes first.
result<void> resolve_dependent_settings(DaemonConfig& config);

/// Logs why resolve_dependent_settings() will turn failover-after off, if it will.
void log_why_failover_is_off(const DaemonConfig& config, Logger& log);

} // namespace muster
