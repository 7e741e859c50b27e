// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The links that a member keeps with the leader and with who would succeed it (protocol.md §7).
#include "core_state.hpp"
#include "peer_links.hpp"
#include <optional>
#include <vector>

namespace muster {

/// A change travels through the leader. With these links it opens none, and neither does the first change
/// after the leader's death.
class LeaderLinks {
public:
    LeaderLinks(const CoreState& core, const PeerLinks& links) noexcept : core_(core), links_(links) {}

    /// Whether the link with `peer` stays for gossip alone: one of the two leads or would lead next.
    bool keeps(const UniqueAddress& peer) const;
    /// Whom of them this node has no link with. nullopt: it has both.
    std::optional<UniqueAddress> missing() const;
    /// The leader and the next in line, computed once per version.
    const std::vector<UniqueAddress>& first_two() const;

private:
    const CoreState& core_;
    const PeerLinks& links_;
    mutable std::vector<UniqueAddress> first_two_;
    mutable Hash128 of_version_;
};

} // namespace muster
