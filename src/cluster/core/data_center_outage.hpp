// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A data center that no other one can reach, and the wait of the nodes that join it (protocol.md §13).
///
/// Its old members, those that have been Up, may only be cut off, so nothing here downs them. Its joiners
/// have no quorum and own nothing, so they may keep running until an operator decides.
#include <muster/cluster/protocol/effects.hpp>
#include <muster/cluster/protocol/settings.hpp>
#include <muster/cluster/state/membership.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace muster {

struct DataCenterOutage {
    std::string data_center;
    std::vector<UniqueAddress> old_members; ///< in member order

    /// Names the old members, and the command that removes them.
    std::string advice() const;
};

/// Whether `member` votes and has been Up.
bool is_old_member(const Member& member) noexcept;

/// An old member of `data_center` that runs as far as `state` shows, and is neither Down nor Exiting.
/// Null if there is none.
const Member* running_old_member(const MembershipState& state, std::string_view data_center);

/// In the order of their names.
std::vector<DataCenterOutage> data_center_outages(const MembershipState& state);

/// The outage of this node's data center, if this node has never been Up and is not Down.
std::optional<DataCenterOutage> outage_of_joiner(const MembershipState& state);

/// Whether this node has never been Up, and its data center, one of several, has an old member that is
/// neither Down nor Exiting. That member may not know this node, if another data center has admitted it.
bool may_be_unknown_to_old_member(const MembershipState& state);

/// Decides whether a joiner's resolver pauses, and logs why.
class OutageWait {
public:
    /// Call it before each tick of the resolver, and skip that tick if it returns true.
    bool tick(const MembershipState& state, const MultiDcSettings& settings, Instant now, Effects& out);
    bool is_waiting(const MembershipState& state, Instant now) const;

private:
    Instant waits_until_ = Instant::min();
    Instant next_log_at_ = Instant::min();
};

} // namespace muster
