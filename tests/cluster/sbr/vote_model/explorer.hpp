// SPDX-License-Identifier: Apache-2.0
#pragma once
/// An explicit-state model of the resolver's vote (src/doc/internals/protocol/properties.md).
///
/// The network is not part of the state. Any request or reply may be lost, and before each of its steps a
/// node may merge any views that were ever gossiped. That covers every sequence of topologies.
#include "rules.hpp"
#include <map>
#include <string>
#include <vector>

namespace muster::vote_model {

inline constexpr unsigned decisions_max = 3;

struct Scenario {
    /// One letter per node. U: stays Up. J: joins and L: leaves, of which the others may learn at any time.
    /// If all are u, they stay Up and decide without a vote.
    std::string members = {};
    /// Votes, and decisions of the nodes that cannot vote.
    unsigned decisions = 2;
    /// Nodes that down themselves or restart.
    unsigned stops = 0;
    /// Whether other steps can happen during a vote. Its messages can be lost in either case.
    bool interleaved = false;
    /// The most members that a proposer wants to down.
    unsigned victims_max = nodes_max;
    /// The topologies on which a node that cannot vote may base a verdict.
    std::vector<Topology> topologies = {};
    /// Whether the search ends at the first two survivors.
    bool until_two_survive = false;
    /// Whether proposers want only what an early verdict allows.
    bool only_early = false;
};

/// Each finding maps groups, such as "ab|cde", to the steps that lead there.
using Findings = std::map<std::string, std::string>;

struct Outcome {
    std::uint64_t states = 0;
    std::uint64_t votes_won = 0;
    std::uint64_t won_without_voting = 0; ///< by a non-voting proposer
    int fewest_left = nodes_max;          ///< members after a vote
    /// Two disjoint groups of voting members that run and agree that they are the only members.
    Findings two_survivors;
    /// The same where one group has only joiners left, and either the other group has never heard of them or
    /// a restart has been proven without a vote. The vote does not cover this.
    Findings orphaned_joiners;
    /// Two running nodes, members from the start, that have downed each other. Further stops would make
    /// them two survivors.
    Findings mutual_downs;
};

/// Visits every state of `scenario` and adds to `outcome`.
void explore(Rules& rules, const Scenario& scenario, Outcome& outcome);

} // namespace muster::vote_model
