// SPDX-License-Identifier: Apache-2.0
#pragma once
/// LinkWithdrawal: decides when a host withdraws because of a broken link, and when it returns
/// (internals/sharding.md, Broken links). It has no clock: call check() at next_due().
///
/// The resolver downs one end of a broken link only after stable-after, and until then the other end
/// cannot reach its shards. A withdrawn host hands them over by ordinary moves, so a wrong decision costs
/// moves and never safety.
#include <algorithm>
#include <chrono>
#include <map>
#include <muster/cluster/state/membership.hpp>
#include <muster/time.hpp>
#include <vector>

namespace muster::sharding {

/// Whether the resolver may hold a recent fault against this node. It then downs this node for a broken link,
/// although the other end is younger.
///
/// That depends on the records that the deciding member has seen, and a short accusation does not reach every
/// member. So this counts all that any member may remember, and the younger end withdraws in either case.
class RecentFaults {
public:
    /// The resolver's memory, and the time until its decision.
    static constexpr std::chrono::minutes remembered{6};

    /// Takes each new membership state.
    void on_state(const MembershipState& state, Instant now);
    /// A stall, for which this node may have been accused without learning of it.
    void on_stall(Instant ended_at) noexcept { own_fault_at_ = std::max(own_fault_at_, ended_at); }

    /// Earlier records between this node and `peer` speak against both alike, and do not count.
    bool has_any_without(const UniqueAddress& peer, Instant now) const;

private:
    bool has_state_ = false;
    Instant own_fault_at_ = Instant::min();
    /// The nodes with which this one has shared a negative record, and until when. Instant::max() while it
    /// does.
    std::map<UniqueAddress, Instant> counterparts_;
};

/// The other ends of the broken links for which the resolver may blame this node: the voters of its data
/// center that accuse it, and that no third member accuses. Empty if that is one younger member, unless
/// `faults` has a fault. Sorted.
std::vector<UniqueAddress> accusers_across_links(const MembershipState& state, const RecentFaults& faults,
                                                 Instant now);

class LinkWithdrawal {
public:
    /// The records from a pause or a healed cut are withdrawn within this time.
    static constexpr std::chrono::seconds withdraw_after{1};
    /// A stall explains the accusations that follow it. An accuser may pause several times before it has
    /// withdrawn its record, while the members that would accuse it pause too.
    static constexpr std::chrono::seconds withdraw_after_stall{10};
    /// A link that loses packets comes and goes, and must not move the shards each time.
    static constexpr std::chrono::seconds return_after{20};
    /// While the host is accused or withdrawn. Otherwise nothing is due.
    static constexpr std::chrono::milliseconds check_interval{100};
    /// A check that is this late shows a stall, which the node may not have reported yet.
    static constexpr std::chrono::milliseconds check_lateness_max{350};

    /// Takes accusers_across_links() of each new membership state.
    void on_accusers(std::vector<UniqueAddress> accusers, Instant now);
    /// `has_taker`: this host reaches another one that could take its shards. `stalled_at`: the end of this
    /// node's latest stall.
    void check(bool has_taker, Instant stalled_at, Instant now);
    Instant next_due() const noexcept;

    bool is_withdrawn() const noexcept { return !peers_.empty(); }
    /// As on_accusers() has set them.
    const std::vector<UniqueAddress>& accusers() const noexcept { return accusers_; }
    /// The other ends of the links that were broken last. Empty unless the host is withdrawn.
    const std::vector<UniqueAddress>& peers() const noexcept { return peers_; }

private:
    bool is_accused() const noexcept { return !accusers_.empty(); }

    std::vector<UniqueAddress> accusers_;
    std::vector<UniqueAddress> peers_;
    Instant changed_at_{}; ///< when is_accused() last changed
    Instant checked_at_{};
    Instant late_at_ = Instant::min(); ///< of the latest check that was late
};

} // namespace muster::sharding
