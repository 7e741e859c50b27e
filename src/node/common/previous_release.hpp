// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Lets the simulator mix releases in one cluster.

namespace muster {

class ClusterDaemonHandle;

/// The node exchanges metadata as release 0.6.0 does: by tells only, and without offering the feature. Call
/// it on the Runtime's thread, before that has started the node.
void disable_metadata_gossip(const ClusterDaemonHandle& node);
/// The node sends and takes the grants of leases as tells, as release 0.6.0 does. Call it at the same time.
void disable_grant_frames(const ClusterDaemonHandle& node);

} // namespace muster
