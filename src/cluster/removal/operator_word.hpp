// SPDX-License-Identifier: Apache-2.0
#pragma once
/// OperatorWord brings to the leader what an operator has said at any member (protocol.md §15.12): which
/// members it has downed, and that a data center may begin without all machines. The gossip has no place for
/// either. The member that took the command repeats it in a poll to the first voters in line to lead.
#include <muster/cluster/protocol/effects.hpp>
#include <muster/cluster/state/membership.hpp>
#include <span>
#include <vector>

namespace muster::removal {

class OperatorWord {
public:
    static bool owns(const VoteRequest& request) noexcept;

    /// Call it before the core gets the command, so that the word is ahead of the gossip.
    void on_down_command(const MembershipState& state, const Address& node, Effects& out);
    void on_release_command(const MembershipState& state, Effects& out);
    /// `has_begun`: this node's electorate has had a decree.
    void tick(const MembershipState& state, bool has_begun, Effects& out);
    void on_request(const MembershipState& state, const VoteRequest& request);

    /// The members that an operator has downed; sorted.
    std::span<const UniqueAddress> downed() const noexcept { return downed_; }
    bool is_site_released() const noexcept { return is_site_released_; }

private:
    void repeat(const MembershipState& state, Effects& out) const;

    std::vector<UniqueAddress> downed_;
    std::vector<UniqueAddress> downed_here_; ///< those of downed_ whose command this node took; sorted
    bool is_site_released_ = false;
    bool repeats_release_ = false;
};

} // namespace muster::removal
