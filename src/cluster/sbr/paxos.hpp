// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The rules of single-decree Paxos over a set of members to down (protocol.md §15.10).
///
/// Without an electorate, a vote ends when its members are Down, and the same acceptor state then serves the
/// next one. A new value repeats the previous one and the members that are Down but still counted, so it
/// carries the earlier values.
#include "cluster/protocol/electorate.hpp"
#include <muster/cluster/protocol/messages.hpp>
#include <muster/cluster/sbr/model.hpp>
#include <span>
#include <vector>

namespace muster {

/// A longer value is not repeated, so that values do not grow with every decree.
inline constexpr std::size_t repeated_members_max = 64;

/// One member's promises. They need no storage: a restarted process is another member.
struct Acceptor {
    Ballot promised;
    Ballot accepted;
    std::vector<UniqueAddress> value;          ///< sorted; accepted in `accepted`
    std::shared_ptr<const SbrDecree> decree{}; ///< accepted with it, or null (protocol.md §15.12)

    /// Both return false, and change nothing, after a promise to a higher ballot.
    bool prepare(const Ballot& ballot) noexcept;
    bool accept(const Ballot& ballot, std::span<const UniqueAddress> nodes,
                std::shared_ptr<const SbrDecree> proposed = nullptr);
};

/// The members of `value` (sorted) that `model` has yet to down. The vote is complete when there are none.
std::vector<UniqueAddress> not_yet_downed(const SbrModel& model, std::span<const UniqueAddress> value);

/// The value of phase 2. `found` is the value with the highest ballot among a quorum's promises. It may have
/// been chosen, so it replaces `wanted` until it is complete. All lists are sorted.
std::vector<UniqueAddress> value_to_propose(const SbrModel& model, std::span<const UniqueAddress> found,
                                            std::span<const UniqueAddress> wanted);

} // namespace muster
