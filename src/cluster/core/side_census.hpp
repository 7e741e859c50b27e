// SPDX-License-Identifier: Apache-2.0
#pragma once
/// SideCensus counts the voters of a leader's side by their replies to probes. When two sides of a split
/// cluster meet, the side with the lower count yields (protocol.md §5.14, When two sides meet).
///
/// The gossip alone would not do: a node that wakes from a long pause sees all its former members as
/// reachable, and a healthy cluster would yield to that one node.
#include "cluster/protocol/own_side.hpp"
#include "cluster_identity.hpp"
#include "core_state.hpp"
#include <map>
#include <optional>

namespace muster {

class SideCensus {
public:
    /// How long a reply counts. The time runs from the probe, so that a delayed reply confirms nothing.
    static constexpr Duration reply_counts_for = std::chrono::seconds{3};

    /// Both arguments must live as long as this.
    SideCensus(const CoreState& core, const ClusterIdentity& identity) noexcept
        : core_(core), identity_(identity) {}

    void probe_voters(const OwnSide& own, Instant now, Effects& out);
    /// False if `m` is no reply to a probe of this census.
    bool on_info(const ClusterInfo& m);
    void clear() noexcept { voters_.clear(); }

    /// The count. Absent unless every reachable voter has recently replied that this node is its leader, and
    /// that the voter counts no rival side (§5.7).
    std::optional<OwnSide::Count> result(const OwnSide& own, Instant now) const;
    /// Whether this node and all probed voters have yield-to-older-cluster on.
    bool may_yield() const;

private:
    struct Voter {
        std::uint64_t nonce = 0; ///< of the unanswered probes; 0 if there is none
        Instant asked_at{};      ///< when the first of them was sent
        Instant follows_until = Instant::min();
        bool yields = false;
    };

    const CoreState& core_;
    const ClusterIdentity& identity_;
    std::map<UniqueAddress, Voter> voters_; ///< those that were probed last
};

} // namespace muster
