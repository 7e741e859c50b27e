// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Lets whoever runs a node as a process tell it when that process will exit.
#include <muster/node/daemon.hpp>

namespace muster::detail {

/// The waits of a stop then end in time for `deadline`, also if they have begun. Any thread.
void set_exit_deadline(const ClusterDaemonHandle& node, Instant deadline);

} // namespace muster::detail
