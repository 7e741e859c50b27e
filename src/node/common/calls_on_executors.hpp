// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Lets whoever runs a node as a process wait for the coroutine handlers that outlive the node's loops.
#include <muster/node/daemon.hpp>

namespace muster::detail {

/// After the node has ended: blocks until the cancelled calls on the application's executors have ended.
void wait_for_calls_on_executors(const ClusterDaemonHandle& node);

} // namespace muster::detail
