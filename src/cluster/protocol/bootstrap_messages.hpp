// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The optional last fields of the messages with which nodes agree on a bootstrap. Release 0.8.0 neither
/// sends nor reads them.
#include <muster/address.hpp>
#include <muster/hash.hpp>
#include <optional>
#include <vector>

namespace muster {

/// Ends the ClusterProbe of a node that is in no cluster, and asks for a ClusterInfoDetail.
struct ClusterProbeQuery {
    /// Of the sender and the voters that it waits for (protocol.md §5.11). Absent: it wants no list.
    std::optional<Hash128> voters_digest;
};

struct ClusterInfoDetail {
    /// The voters that the sender waits for, sorted. Empty if the query's digest shows that the asker waits
    /// for the same ones.
    std::vector<Address> voters;
};

} // namespace muster
