// SPDX-License-Identifier: Apache-2.0
#include "versions.hpp"

namespace muster::electorate_model {

Versions::Versions(const Deployment& deployment, NodeSet electors) : deployment_(deployment) {
    add({}, 0, {.status = ElectorStatus::Voting, .nodes = electors});
}

VersionNumber Versions::after(VersionNumber parent, const Change& change) {
    Version& before = versions_[parent];
    const auto [child, is_new] =
        before.children.try_emplace(change, static_cast<VersionNumber>(versions_.size()));
    if (is_new) add(*before.electorate, parent, change);
    return child->second;
}

void Versions::add(const SbrElectorate& before, VersionNumber parent, const Change& change) {
    SbrDecree decree{.author = address_of(change.author), .erased = addresses_of(change.erased)};
    for (const std::size_t node : each_of(change.nodes))
        decree.entries.push_back(
            {address_of(node), change.status, static_cast<std::uint32_t>(node + 1), roles_of(node)});

    Version version{std::make_shared<const SbrElectorate>(before.after(decree)), parent, change.author};
    version.voting = nodes_at(version.electorate->nodes_with(ElectorStatus::Voting));
    version.leaving = nodes_at(version.electorate->nodes_with(ElectorStatus::Leaving));
    version.down = nodes_at(version.electorate->nodes_with(ElectorStatus::Down));

    const auto [known, is_new] = quorums_.try_emplace(version.voting);
    if (is_new) {
        for (const NodeSet voters : subsets_of(first_nodes(chain_nodes_max)))
            known->second[voters] = is_quorum_of(version.electorate, voters, deployment_);
    }
    version.quorums = known->second;
    versions_.push_back(std::move(version));
}

/// A parent has a lower number than its children.
bool Versions::are_on_one_chain(VersionNumber a, VersionNumber b) const {
    if (a > b) std::swap(a, b);
    while (b > a) b = versions_[b].parent;
    return a == b;
}

std::string Versions::describe(VersionNumber number) const {
    const Version& version = versions_[number];
    return "v" + std::to_string(version.electorate->id.version) + "(by " + names_of(only(version.author)) +
           ", voting=" + names_of(version.voting) + ", down=" + names_of(version.down) + ")";
}

} // namespace muster::electorate_model
