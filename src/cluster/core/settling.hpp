// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Which version is settled (protocol.md §6.6): its leader has seen convergence and has nothing left to
/// change, so nobody talks about it any more.
#include "core_state.hpp"
#include "gossip_sender.hpp"
#include <muster/cluster/protocol/effects.hpp>
#include <optional>
#include <utility>

namespace muster {

/// What Converged tells, and who is told. Without it a lost ack would keep the periodic rounds talking.
class Settling {
public:
    Settling(const CoreState& core, const GossipSender& sender) noexcept : core_(core), sender_(sender) {}

    /// With the seen set of the last Converged, if that was about exactly this version.
    Gossip with_known_seen(Gossip g) const;
    /// Another version is installed. A Converged may have overtaken it.
    void on_new_version() noexcept;
    /// For the leader under convergence, or when only unreachable members keep it from that: tells every
    /// valid member once a version, and again when the last member has seen it that convergence did not wait
    /// for. Returns whether it has sent anything.
    bool announce(Effects& out);

    /// The installed gossip with what `m` knows of its seen set; nullopt: `m` says nothing about it.
    std::optional<Gossip> on_converged(const Converged& m, Effects& out);
    /// Whether the installed version is known to be settled.
    bool is_settled() const { return settled_ == gossip().version_id(); }
    /// After that gossip was installed: the sender of `m` may lack somebody.
    void answer_converged(const Converged& m, Effects& out) const;
    /// True when the installed version is known to be settled; a peer with another seen set is told so.
    bool answer(const UniqueAddress& to, const Hash128& their_seen, Effects& out) const;

private:
    const Gossip& gossip() const noexcept { return core_.gossip(); }
    void send_converged(const UniqueAddress& to, Effects& out) const;

    const CoreState& core_;
    const GossipSender& sender_;
    std::optional<Converged> last_;  ///< it may overtake its state
    std::optional<Hash128> settled_; ///< the version that this node knows to be settled
    /// The version and the seen set that this leader announced.
    std::optional<std::pair<Hash128, Hash128>> announced_;
};

} // namespace muster
