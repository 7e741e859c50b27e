// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Settings whose value follows from others unless it is set: failover_after, crash_after and
/// bootstrap_expect. A program may change its configuration until the start, so they are resolved only then.
#include <muster/log.hpp>
#include <muster/node/daemon.hpp>

namespace muster {

/// For RemoteAdapterConfig::daemon: adds the default resolver, unless the program has chosen one or none.
DaemonConfig with_default_resolver(DaemonConfig config);

/// Sets each of them, after adopt_strategy_objects(). `log`, if given, is told of a result that an operator
/// may not expect. Errors: invalid_argument if a rule for the bootstrap is required, and none is chosen;
/// those of adopt_strategy_objects().
result<void> resolve_dependent_settings(DaemonConfig& config, Logger* log = nullptr);

} // namespace muster
