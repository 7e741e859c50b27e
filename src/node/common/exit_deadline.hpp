// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Lets whoever runs a node as a process tell it when that process will exit.
#include <muster/node/daemon.hpp>

namespace muster::detail {

/// The waits of a stop then end in time for `deadline`, also if they have begun. Any thread.
void set_exit_deadline(const ClusterDaemonHandle& node, Instant deadline);
/// The budget of a leave that begins without such a deadline, in place of the sum of the phases. Any thread.
void set_leave_time(const ClusterDaemonHandle& node, Duration time);

} // namespace muster::detail
