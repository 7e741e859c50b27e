// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ExitReports brings to the leader which processes a member has seen exit (protocol.md §15.13). In a large
/// cluster the leader is rarely a witness itself, and a poll at every failure would ask all members in vain.
///
/// A report only starts the poll, in which the witnesses have to repeat it. So a stale one downs nobody, and
/// after a lost one the member is removed at its usual time.
#include "cluster/core/core.hpp"
#include <map>
#include <optional>
#include <vector>

namespace muster::removal {

class ExitReports {
public:
    static bool owns(const VoteRequest& request) noexcept;

    /// ClusterCore::has_exited() holds for `node`.
    void on_exit(const UniqueAddress& node);
    void on_request(const MembershipState& state, const VoteRequest& request);
    /// After each of those, and each change of the state. Reports to a leader that has not been told yet.
    /// Returns the members whose exit two voters have reported to this node, sorted.
    std::vector<UniqueAddress> advance(const ClusterCore& core, Effects& out);

private:
    std::vector<UniqueAddress> seen_;                               ///< by this node; sorted
    std::optional<UniqueAddress> told_;                             ///< the leader that has had all of seen_
    std::map<UniqueAddress, std::vector<UniqueAddress>> witnesses_; ///< by member; at most two, sorted
};

} // namespace muster::removal
