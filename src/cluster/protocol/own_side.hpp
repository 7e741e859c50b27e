// SPDX-License-Identifier: Apache-2.0
#pragma once
/// OwnSide is a snapshot of the state from which a node makes its side reports. A side report describes this
/// node's part of a split cluster to the other part (protocol.md §5.14).
///
/// The transport puts a report into a handshake on any I/O loop, where the core cannot be read. So the core
/// hands the transport this immutable value, and the members are counted only when a report is needed.
#include "side_report.hpp"
#include <memory>
#include <muster/cluster/state/membership.hpp>
#include <muster/time.hpp>
#include <vector>

namespace muster {

struct OwnSide {
    /// The result of the leader's census.
    struct Count {
        std::uint64_t answering = 0; ///< Up voters
        Instant expires{};

        bool operator==(const Count&) const = default;
    };

    std::shared_ptr<const MembershipState> state; ///< never null
    SbrElectoratePtr electorate{};                ///< null if this node keeps none
    std::optional<ClusterId> cluster{};
    std::int64_t unanimous_at_ms = 0; ///< as in SideReport
    bool counts_rival = false;        ///< likewise
    /// If true, diallers that are not members get a report, because they may have quarantined this node.
    bool has_met_other_side = false;
    std::optional<Count> confirmed{};

    /// The voters of this data center that are neither Down nor Exiting, and are reachable or this node.
    std::vector<const Member*> present_voters() const;
    /// This side's report for the comparison with another side. The report counts every reachable Up voter,
    /// and so never fewer than report_for() does.
    SideReport at_best() const;
    SideReport report_for(const UniqueAddress& receiver, Instant now) const;

    bool operator==(const OwnSide&) const = default;
};

} // namespace muster
