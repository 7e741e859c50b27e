// SPDX-License-Identifier: Apache-2.0
#pragma once
/// MembershipWatch compares the views of all nodes, and records revivals, sides and the end of the
/// cluster in an Outcome. The simulator's checker would end the run at the first split, before the sides can
/// meet.
#include "journal.hpp"
#include "outcome.hpp"
#include <map>

namespace muster::histories {

class MembershipWatch {
public:
    /// `east` are the machines of the second data center.
    MembershipWatch(sim::World& world, Journal& journal, Outcome& outcome, Machines east)
        : world_(world), journal_(journal), outcome_(outcome), east_(std::move(east)) {}

    /// Call it when a node starts, and keep the handle until that node ends.
    SubscriptionHandle follow(sim::World::Node& node);
    void sample();
    /// Whether two Up nodes of a data center do not have each other as members.
    bool is_split() const;
    /// The members of each node. A question mark follows an unreachable one.
    std::string views() const;

private:
    void on_event(const sim::World::Node& observer, const ClusterEvent& event);

    sim::World& world_;
    Journal& journal_;
    Outcome& outcome_;
    Machines east_;
    Millis calm_sides_for_{}; ///< without a break, until now
    std::map<UniqueAddress, Instant> started_at_;
    std::map<UniqueAddress, Instant> removed_at_; ///< without graceful leaves
};

} // namespace muster::histories
