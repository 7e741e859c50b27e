// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The option of a ClusterEventBus that only a daemon sets.

namespace muster {

class ClusterEventBus;

/// Makes the unreachable members in events and snapshots follow the credible records (protocol.md §4.6). Call
/// it before the bus is used.
void follow_credible_records(ClusterEventBus& bus);

} // namespace muster
