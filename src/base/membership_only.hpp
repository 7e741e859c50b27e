// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The advice for everything that needs tells on a node whose transport has none.

namespace muster::detail {

inline constexpr const char* membership_only_advice =
    "a GossipTransportAdapter carries membership only: use TcpClusterTransport or InProcessClusterTransport "
    "for tells, metadata, topics, leases and entities";

} // namespace muster::detail
