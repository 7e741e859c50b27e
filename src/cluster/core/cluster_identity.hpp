// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The identity of this node's cluster, and how a member learns it (protocol.md §5.7).
#include "core_state.hpp"
#include "seed_list.hpp"
#include <muster/cluster/protocol/effects.hpp>
#include <optional>
#include <string>

namespace muster {

/// "formed-at-ms/number", for logs.
std::string to_string(const ClusterId& id);

/// The identity is not part of the gossip, because members of older releases would drop it.
class ClusterIdentity {
public:
    /// `seeds` must live as long as this.
    ClusterIdentity(const CoreState& core, const SeedList& seeds) noexcept : core_(core), seeds_(seeds) {}

    const std::optional<ClusterId>& id() const noexcept { return id_; }
    ClusterClaim claim() const;

    void on_bootstrapped(const Now& now);
    /// From the node that was sent the Join. It applies if that incarnation sends the Welcome.
    void on_offer(const ClusterInfo& m) { offer_ = m; }
    void on_welcomed(const UniqueAddress& by);
    /// Takes the identity from `from` if that is a member and knows better.
    void learn(const UniqueAddress& from, const ClusterClaim& claim);
    /// While the identity is unknown: asks members, and in the end concludes that an older release formed the
    /// cluster.
    void ask(Instant now, Effects& out);

private:
    const CoreState& core_;
    const SeedList& seeds_;
    std::optional<ClusterId> id_;
    std::optional<ClusterInfo> offer_;
    unsigned rounds_ = 0;
    Instant next_round_{};
};

} // namespace muster
