// SPDX-License-Identifier: Apache-2.0
#pragma once
/// PendingWatches: the watches of actors whose node this node has not heard of. No I/O and no clock.
///
/// The address of an actor can arrive before the gossip that its node has joined. So if the node may have
/// just joined, its watch waits until the node is a member or has a tombstone, and for at most `ticks_max`
/// ticks. A stall of this process counts as one tick, and so leaves time to read the gossip.
///
/// A node for which a watch has waited in vain is overdue, and further watches do not wait for it. Otherwise
/// a program that retries its watch would wait again at every attempt.
#include "actor_watches.hpp"
#include <list>
#include <muster/cluster/state/membership.hpp>

namespace muster {

/// The incarnation that `actor` names, or else the one at its address, if that is a member.
std::optional<UniqueAddress> member_hosting(const MembershipState& state, const ActorAddress& actor);

class PendingWatches {
public:
    static constexpr std::chrono::milliseconds tick_interval{500};
    static constexpr std::uint64_t ticks_max = 10;
    /// A node stays overdue for so long after a wait in vain, or until it connects.
    static constexpr std::uint64_t overdue_ticks = 60;
    static constexpr std::size_t connected_max = 4096;
    using Released = std::vector<std::shared_ptr<ActorWatch>>;

    explicit PendingWatches(std::size_t max = ActorWatches::watches_max) noexcept : max_(max) {}

    /// Whether the node of `actor` is no member, but may have just joined. That needs a sign of it: it has
    /// connected, or `actor` names an incarnation at an address that no member has.
    bool is_unknown(const MembershipState& state, const ActorAddress& actor) const;
    void on_connected(const MembershipState& state, const UniqueAddress& peer);
    /// The process of `peer` has ended, so its connection is no longer a sign of a join.
    void on_ended(const UniqueAddress& peer);

    bool is_overdue(const ActorAddress& actor) const {
        return overdue_.contains({actor.node(), actor.uid()});
    }
    /// False if too many wait. A cancelled watch counts until it is released.
    bool add(std::shared_ptr<ActorWatch> watch);
    /// Releases the watches whose node is no longer unknown.
    Released on_published(const MembershipState& state);
    /// Releases the watches whose time is over.
    Released tick();
    std::size_t size() const noexcept { return size_; }
    bool needs_ticks() const noexcept { return size_ != 0 || !overdue_.empty(); }

private:
    using NodeName = std::pair<Address, std::optional<Uid>>;
    struct Pending {
        std::shared_ptr<ActorWatch> watch;
        std::uint64_t last_tick = 0;
    };
    struct Connected {
        Uid uid;
        std::uint64_t order = 0;
    };

    std::size_t max_;
    std::size_t size_ = 0;
    std::uint64_t ticks_ = 0;
    std::map<NodeName, std::list<Pending>> by_node_; ///< none is empty
    /// With the last tick of each. Beyond `max_` nodes, every watch of a further one waits.
    std::map<NodeName, std::uint64_t> overdue_;
    /// The last node that has connected from each address, if it is neither a member nor tombstoned. At
    /// `connected_max`, a new one replaces the oldest.
    std::map<Address, Connected> connected_;
    std::uint64_t connections_ = 0;
};

} // namespace muster
