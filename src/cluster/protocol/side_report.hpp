// SPDX-License-Identifier: Apache-2.0
#pragma once
/// SideReport is the summary by which two sides of a split cluster decide which side remains (protocol.md
/// §5.14). A report covers one data center.
///
/// The sides exchange no gossip, and one side may have quarantined nodes of the other. So the report is small
/// enough for a handshake, which passes a quarantine.
#include "electorate.hpp"
#include <cstdint>
#include <muster/cluster/protocol/messages.hpp>
#include <optional>
#include <string>

namespace muster {

struct SideReport {
    /// What the sender's gossip says about the receiver. The numbers are on the wire.
    enum class Receiver : std::uint8_t { UnknownOrDown = 0, Member = 1, Removed = 2 };

    std::optional<ClusterId> cluster{};
    std::string data_center{};
    bool is_up_voter = false; ///< the sender
    Receiver receiver = Receiver::UnknownOrDown;
    std::uint64_t answering = 0; ///< Up voters
    /// No elector has ended, and a majority answers.
    bool serves = false;
    ElectorateId electorate{};
    /// The wall-clock time at which unanimity last stood in for ended electors; 0: never.
    std::int64_t unanimous_at_ms = 0;
    std::optional<UniqueAddress> leader{}; ///< the first reachable Up voter
    /// The sender compares sides by the rule for those that have removed each other (§5.7).
    bool counts_rival = false;
    /// The sender leads, has counted `answering` by a census, and is not about to yield.
    bool is_confirmed = false;

    bool operator==(const SideReport&) const = default;
};

/// Whether both reports are about one data center of one cluster.
bool are_comparable_sides(const SideReport& one, const SideReport& other) noexcept;

/// Whether `one` remains, and `other` yields. Never true in both directions.
bool is_side_ahead(const SideReport& one, const SideReport& other) noexcept;

} // namespace muster
