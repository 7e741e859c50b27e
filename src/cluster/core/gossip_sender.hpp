// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The installed state as it goes to one peer (protocol.md §6.1), for all subjects that send it.
#include "core_state.hpp"
#include "known_versions.hpp"
#include "peer_books.hpp"
#include <muster/cluster/protocol/effects.hpp>

namespace muster {

/// Sends only to valid targets (§7), and notes in the peer's book what it was sent.
class GossipSender {
public:
    GossipSender(const CoreState& core, PeerBooks& books, KnownVersions& versions) noexcept
        : core_(core), books_(books), versions_(versions) {}

    /// Not self, a member, no negative row (self, node).
    bool is_valid_target(const UniqueAddress& node) const noexcept;
    void send_gossip(const UniqueAddress& to, Effects& out);
    /// To who has said that it lacks what a delta would begin from.
    void send_whole_gossip(const UniqueAddress& to, Effects& out);
    void send_status(const UniqueAddress& to, Effects& out) const;
    /// To who has seen this version.
    void send_brief_status(const UniqueAddress& to, Effects& out) const;
    void send_welcome(const UniqueAddress& to, Effects& out);
    /// As the leader, after it has sent the installed version to everybody: deltas can begin from that one
    /// until it is the next one's turn, whatever only some are sent meanwhile.
    void note_relayed() { versions_.remember_leaders(core_.membership()->gossip); }
    /// Up to five full gossips at random, for what a node says for the last time (§6.5). Answers how many.
    std::size_t burst(Effects& out);

    /// Whether send_gossip() would send the whole gossip, because no version of `to` is known.
    bool lacks_base_for(const UniqueAddress& to) const;

private:
    GossipStatus status_for(const UniqueAddress& to) const;
    void note_sent(const UniqueAddress& to);
    /// From the version that it showed or was sent, or from the settled one; null: only the whole gossip
    /// helps.
    GossipDeltaPtr delta_for(const UniqueAddress& to);

    const CoreState& core_;
    PeerBooks& books_;
    KnownVersions& versions_;
};

/// What every message about versions must pass: it is for exactly this incarnation, from a member that this
/// node can reach (§6.2).
bool may_tell(const CoreState& core, const UniqueAddress& from, const UniqueAddress& to) noexcept;

} // namespace muster
