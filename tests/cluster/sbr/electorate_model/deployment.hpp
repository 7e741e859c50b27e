// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The nodes and strategies of the model of the electorate (protocol.md §19.1).
#include "cluster/protocol/electorate.hpp"
#include <muster/cluster/sbr/settings.hpp>
#include <ostream>
#include <span>
#include <string>
#include <vector>

namespace muster::electorate_model {

/// Node 0 is called a, and has the lowest address.
inline constexpr std::size_t nodes_max = 10;

/// The last node is the next incarnation of b, the referee, and has its address.
inline constexpr std::size_t successor_of_b = nodes_max - 1;

enum NodeName : std::uint8_t { A, B, C, D, E, F, G };

/// One bit per node.
using NodeSet = unsigned;
constexpr NodeSet only(std::size_t node) noexcept { return 1U << node; }
constexpr NodeSet first_nodes(std::size_t count) noexcept { return only(count) - 1; }
constexpr bool has(NodeSet nodes, std::size_t node) noexcept { return (nodes & only(node)) != 0; }

const std::vector<std::size_t>& each_of(NodeSet nodes);
/// Including the empty set, and `nodes` itself.
const std::vector<NodeSet>& subsets_of(NodeSet nodes);
std::string names_of(NodeSet nodes);
NodeSet nodes_named(std::string_view names);

const UniqueAddress& address_of(std::size_t node);
std::size_t node_at(const UniqueAddress& address);
/// Sorted.
std::vector<UniqueAddress> addresses_of(NodeSet nodes);
NodeSet nodes_at(std::span<const UniqueAddress> addresses);
/// Every third node, from c on, has the role y. The others have x.
std::vector<std::string> roles_of(std::size_t node);

struct Deployment {
    std::string name;
    SbrSettings settings;
    std::shared_ptr<const DowningStrategy> strategy;
};
std::ostream& operator<<(std::ostream& out, const Deployment& deployment);

/// Every strategy that votes, with each setting that changes its quorums. Plain keep-majority is the first.
const std::vector<Deployment>& deployments();

/// All electors but `oldest` are of one age.
SbrElectoratePtr electorate_of(NodeSet electors, std::size_t oldest);

/// The production rule, for a node whose gossip has just the `voters`, all Up.
bool is_quorum_of(const SbrElectoratePtr& electorate, NodeSet voters, const Deployment& deployment);

/// Whether MUSTER_ENUMERATION_FULL asks for larger bounds.
bool is_full_run();

} // namespace muster::electorate_model
