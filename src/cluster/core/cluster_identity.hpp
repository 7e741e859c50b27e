// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ClusterIdentity holds the identity of this node's cluster (protocol.md §5.7), and the time at which this
/// node's side last went on without a quorum (§5.14). When two clusters or sides meet, these two values help
/// to decide which one yields. A joiner learns both values from the member that admits the joiner.
#include "core_state.hpp"
#include "seed_list.hpp"
#include <muster/cluster/protocol/effects.hpp>
#include <optional>
#include <string>

namespace muster {

/// "formed-at-ms/number", for logs.
std::string to_string(const ClusterId& id);

/// The identity is not part of the gossip, whose format has no place for it.
class ClusterIdentity {
public:
    /// `seeds` must live as long as this.
    ClusterIdentity(const CoreState& core, const SeedList& seeds) noexcept : core_(core), seeds_(seeds) {}

    const std::optional<ClusterId>& id() const noexcept { return id_; }
    ClusterClaim claim() const;
    /// As in SideReport.
    std::int64_t unanimous_at_ms() const noexcept { return unanimous_at_ms_; }

    /// `noted` is the cluster whose notes have permitted this bootstrap (§5.15).
    void on_bootstrapped(const Now& now, const std::optional<ClusterId>& noted = std::nullopt);
    /// From the node that was sent the Join. It applies if that incarnation sends the Welcome.
    void on_offer(const ClusterInfo& m) { offer_ = m; }
    void on_welcomed(const UniqueAddress& by);
    /// Takes the identity from `from` if that is a member and knows better.
    void learn(const UniqueAddress& from, const ClusterClaim& claim);
    void on_unanimous_decree(WallTime now) noexcept;
    /// Takes the time of a later unanimous decree from the side report of a member.
    void learn_unanimity(const ClusterInfo& m);
    /// While the identity is unknown: asks members, and in the end concludes that an older release formed the
    /// cluster.
    void ask(Instant now, Effects& out);

private:
    const CoreState& core_;
    const SeedList& seeds_;
    std::optional<ClusterId> id_;
    std::int64_t unanimous_at_ms_ = 0;
    std::optional<ClusterInfo> offer_;
    unsigned rounds_ = 0;
    Instant next_round_{};
};

} // namespace muster
