// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The tree of all versions that a search has proposed. A version's number also stands for its decree.
#include "deployment.hpp"
#include <bitset>
#include <deque>
#include <map>

namespace muster::electorate_model {

inline constexpr std::size_t chain_nodes_max = 5;

/// 0 is the root, to which no decree leads.
using VersionNumber = std::uint32_t;

struct Change {
    std::size_t author = 0;
    ElectorStatus status{};
    NodeSet nodes = 0; ///< get that status
    NodeSet erased = 0;

    auto operator<=>(const Change&) const = default;
};

struct Version {
    SbrElectoratePtr electorate;
    VersionNumber parent = 0;
    std::size_t author = 0;
    NodeSet voting = 0;
    NodeSet leaving = 0;
    NodeSet down = 0;
    std::bitset<only(chain_nodes_max)> quorums{}; ///< by NodeSet
    std::map<Change, VersionNumber> children{};
};

class Versions {
public:
    Versions(const Deployment& deployment, NodeSet electors);

    /// The reference stays valid.
    const Version& operator[](VersionNumber number) const { return versions_[number]; }
    VersionNumber after(VersionNumber parent, const Change& change);
    bool are_on_one_chain(VersionNumber a, VersionNumber b) const;
    std::string describe(VersionNumber number) const;

private:
    void add(const SbrElectorate& before, VersionNumber parent, const Change& change);

    const Deployment& deployment_;
    std::deque<Version> versions_;
    /// By the electors. A node's age and roles are the same in every version.
    std::map<NodeSet, std::bitset<only(chain_nodes_max)>> quorums_;
};

} // namespace muster::electorate_model
