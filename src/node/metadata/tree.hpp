// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The spanning tree along which metadata travels (protocol.md §25.2). Every node computes it from the
/// membership, so nodes with the same view have the same tree, and building it takes no message.
#include <cstddef>
#include <muster/cluster/protocol/settings.hpp>
#include <muster/cluster/state/gossip.hpp>
#include <span>
#include <vector>

namespace muster::metadata {

struct TreeInput {
    const UniqueAddress& self;
    const Gossip& gossip;
    const FailureDetectorSettings& detector;
    std::span<const UniqueAddress> monitored; ///< by self
};

/// What one member needs to know of the tree.
struct TreePlace {
    std::vector<UniqueAddress> neighbours; ///< sorted
    /// False for a member that is unreachable, Exiting or Down. It has one neighbour of its own choice.
    bool is_in_tree = false;
    std::size_t members = 0; ///< in the tree that `neighbours` lead to, self included if it is in it
};

/// Whether updates are sent to a member in this status.
inline bool is_staying(const Member& member) noexcept {
    return member.status() != MemberStatus::Exiting && member.status() != MemberStatus::Down;
}

/// `input.self` is a member. Takes O(N) on average, and O(log N) for each non-voting member.
TreePlace place_in_tree(const TreeInput& input);

} // namespace muster::metadata
