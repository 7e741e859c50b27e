// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How the successor of a downed incarnation finds its cluster again (protocol.md §5.11).
///
/// It probes the voters that its predecessor knew. One that is a member is asked like a seed. Each of the
/// others holds back a bootstrap until it has recently confirmed that it is in no cluster. Silence and a
/// refused connection confirm nothing, because a partition or a firewall causes them too.
#include "core_state.hpp"
#include <cstddef>
#include <cstdint>
#include <muster/cluster/core/report.hpp>
#include <muster/cluster/protocol/effects.hpp>
#include <optional>
#include <vector>

namespace muster {

/// What a downed incarnation knew last.
struct FormerCluster {
    UniqueAddress self;
    std::optional<ClusterId> id;
    std::vector<Address> voters; ///< of all data centers; sorted, and without this node
};

class Rejoin {
public:
    Rejoin(CoreState& core, const FormerCluster& former);

    /// Probes the next voters if a round is due.
    void tick(const Hash128& deployment, Instant now, Effects& out);
    /// True if the sender is a member that this node should join.
    bool on_info(const ClusterInfo& m, const Hash128& deployment);
    /// Whether every voter has recently confirmed that it is in no cluster.
    bool is_cluster_gone(Instant now) const;
    /// The voters that have not.
    std::vector<BootstrapHold> holds(Instant now) const;
    /// Logs what this node waits for, once per seed-node-timeout.
    void report_wait(Instant now, Effects& out);

private:
    enum class Reply : std::uint8_t { None, InNoCluster, Stopping, Member, OtherDeployment };
    struct Voter {
        Address address;
        std::uint64_t nonce = 0; ///< of the unanswered probes; 0 if there is none
        Instant asked_at{};      ///< when the first of them was sent
        Reply reply = Reply::None;
        Instant reply_expires{}; ///< counted from the probe, so that a delayed reply confirms nothing

        Reply recent_reply(Instant now) const noexcept { return now < reply_expires ? reply : Reply::None; }
    };
    static const char* describe(Reply reply) noexcept;

    CoreState& core_;
    std::optional<ClusterId> former_id_;
    std::vector<Voter> voters_; ///< sorted by address
    std::size_t next_voter_ = 0;
    Instant next_round_{};
    std::optional<Instant> next_report_;
};

} // namespace muster
