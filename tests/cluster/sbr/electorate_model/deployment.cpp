// SPDX-License-Identifier: Apache-2.0
#include "deployment.hpp"

#include "cluster/sbr/electorate.hpp"
#include <algorithm>
#include <cstdlib>

namespace muster::electorate_model {
namespace {

Deployment deployment_with(std::string name, const SbrSettings& settings) {
    return {std::move(name), settings, settings.make_strategy().value()};
}

} // namespace

const std::vector<std::size_t>& each_of(NodeSet nodes) {
    static const auto lists = [] {
        std::vector<std::vector<std::size_t>> made(only(nodes_max));
        for (NodeSet set = 0; set < made.size(); ++set)
            for (std::size_t node = 0; node < nodes_max; ++node)
                if (has(set, node)) made[set].push_back(node);
        return made;
    }();
    return lists.at(nodes);
}

const std::vector<NodeSet>& subsets_of(NodeSet nodes) {
    static const auto lists = [] {
        std::vector<std::vector<NodeSet>> made(only(nodes_max));
        for (NodeSet set = 0; set < made.size(); ++set)
            for (NodeSet subset = 0; subset <= set; ++subset)
                if ((subset & ~set) == 0) made[set].push_back(subset);
        return made;
    }();
    return lists.at(nodes);
}

std::string names_of(NodeSet nodes) {
    std::string names;
    for (const std::size_t node : each_of(nodes)) names += static_cast<char>('a' + node);
    return names;
}

NodeSet nodes_named(std::string_view names) {
    NodeSet nodes = 0;
    for (const char name : names) nodes |= only(static_cast<std::size_t>(name - 'a'));
    return nodes;
}

const UniqueAddress& address_of(std::size_t node) {
    static const auto addresses = [] {
        std::vector<UniqueAddress> made;
        made.reserve(nodes_max);
        for (std::size_t i = 0; i < nodes_max; ++i)
            made.emplace_back(Address::remote("akka.tcp", "sys",
                                              names_of(only(i == successor_of_b ? std::size_t{B} : i)), 1),
                              Uid{static_cast<std::int64_t>(i) + 1});
        return made;
    }();
    return addresses.at(node);
}

std::size_t node_at(const UniqueAddress& address) {
    return static_cast<std::size_t>(address.uid().value - 1);
}

std::vector<UniqueAddress> addresses_of(NodeSet nodes) {
    std::vector<UniqueAddress> addresses;
    for (const std::size_t node : each_of(nodes)) addresses.push_back(address_of(node));
    if (has(nodes, successor_of_b)) std::ranges::sort(addresses);
    return addresses;
}

NodeSet nodes_at(std::span<const UniqueAddress> addresses) {
    NodeSet nodes = 0;
    for (const UniqueAddress& address : addresses) nodes |= only(node_at(address));
    return nodes;
}

std::vector<std::string> roles_of(std::size_t node) { return {node % 3 == 2 ? "y" : "x"}; }

std::ostream& operator<<(std::ostream& out, const Deployment& deployment) { return out << deployment.name; }

const std::vector<Deployment>& deployments() {
    static const std::vector all{
        deployment_with("KeepMajority", {}),
        deployment_with("KeepMajorityOfRole", {.role = "x"}),
        deployment_with("StaticQuorum", {.strategy = "static-quorum", .quorum_size = 2}),
        deployment_with("WeightedMajority", {.strategy = "role-weighted-quorum", .weights = {{"y", 2}}}),
        deployment_with("WeightedQuorum",
                        {.strategy = "role-weighted-quorum", .weights = {{"y", 2}}, .quorum_size = 3}),
        deployment_with("KeepOldest", {.strategy = "keep-oldest"}),
        deployment_with("KeepOldestEvenAlone", {.strategy = "keep-oldest", .down_if_alone = false}),
        deployment_with("KeepReferee", {.strategy = "keep-referee", .referee = address_of(1).address()})};
    return all;
}

SbrElectoratePtr electorate_of(NodeSet electors, std::size_t oldest) {
    SbrElectorate electorate{.id = {1, 0}, .is_in_force = true};
    for (const std::size_t node : each_of(electors))
        electorate.entries.push_back(
            {address_of(node), ElectorStatus::Voting, node == oldest ? 1U : 2U, roles_of(node)});
    return std::make_shared<const SbrElectorate>(std::move(electorate));
}

bool is_quorum_of(const SbrElectoratePtr& electorate, NodeSet voters, const Deployment& deployment) {
    if (voters == 0) return false;
    SbrModel model{address_of(each_of(voters).front()), "default"};
    model.count_downed();
    for (const std::size_t node : each_of(voters))
        model.add({address_of(node), MemberStatus::Up, roles_of(node), 1});
    model.set_electorate(electorate);
    return is_quorum(*deployment.strategy, model, addresses_of(voters));
}

bool is_full_run() { return std::getenv("MUSTER_ENUMERATION_FULL") != nullptr; }

} // namespace muster::electorate_model
