// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Keeps a node that an operator has downed from rejoining (protocol.md §5.11).
///
/// The gossip does not say who has downed a member. So the node that takes the command sends that member a
/// DownNotice. That incarnation may be cut off, so the next one at its address gets the notice too. A new
/// process does not know the uid in it, and ignores it.
#include "rejoin.hpp"
#include <cstddef>
#include <muster/cluster/state/membership.hpp>
#include <vector>

namespace muster {

struct DownNotice {
    UniqueAddress to;
    Uid downed; ///< an incarnation at that address

    bool operator==(const DownNotice&) const = default;
};

class OperatorDowns {
public:
    /// Beyond it the oldest is forgotten, and counted.
    static constexpr std::size_t remembered_max = 256;

    /// `former` is null unless this node follows a downed incarnation.
    explicit OperatorDowns(const FormerCluster* former);

    /// Call it before the core gets the command to down `node`. Returns the notices to send.
    std::vector<DownNotice> on_command(const MembershipState& state, const Address& node, Effects& out);
    /// Returns the notices to send.
    std::vector<DownNotice> on_published(const MembershipState& state);
    /// This node has given up the uid `former` before it has joined, so that is a predecessor too.
    void on_new_incarnation(Uid former, Effects& out);
    /// Has this node leave if `downed` is its predecessor.
    void on_notice(const MembershipState& state, const UniqueAddress& from, Uid downed, Effects& out);
    /// Whether an operator has downed this incarnation or its predecessor.
    bool includes_self() const noexcept { return includes_self_; }

private:
    std::vector<Uid> predecessors_;     ///< in this process, since it was last a member; oldest first
    std::vector<UniqueAddress> downed_; ///< by commands to this node, until a successor is Up; oldest first
    bool includes_self_ = false;
};

} // namespace muster
