// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The checks of a start that depend on the machine, for --check-config.
#include <muster/config/config.hpp>

namespace muster::config {

/// Checks the log file, the event loop, the socket directory, the certificates, the congestion control
/// and the lease. Binds no port. Blocks, for the lease at most its operation timeout.
result<void> check_start(const Config& config);

} // namespace muster::config
