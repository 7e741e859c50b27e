// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The checks of a start that load() leaves out, because a program may still change its Config, or because
/// they depend on the machine.
#include <muster/config/config.hpp>

namespace muster::config {

/// Whether a Service tells its node to form a cluster. The program may have added seeds or discovery.
bool joins_itself(const Config& config);

/// For --check-config. Checks the log file, the entity store, the event loop, the socket directory, the
/// certificates, the congestion control and the lease. Binds no port. Blocks, for the lease at most its
/// operation timeout.
result<void> check_start(const Config& config);

} // namespace muster::config
