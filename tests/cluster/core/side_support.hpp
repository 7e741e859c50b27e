// SPDX-License-Identifier: Apache-2.0
#pragma once
/// One node of a side, for the tests of protocol.md §5.14.
#include "cluster/core/cluster_identity.hpp"
#include "cluster/protocol/bootstrap_messages.hpp"
#include "cluster/protocol/own_side.hpp"
#include "subject_support.hpp"

namespace muster::testing {

inline constexpr ClusterId identity_of_sides{5, 9};

/// Sorted.
inline std::vector<UniqueAddress> nodes_named(const std::string& prefix, int count) {
    std::vector<UniqueAddress> nodes(static_cast<std::size_t>(count), a);
    std::ranges::generate(nodes,
                          [&, number = 100]() mutable { return node(prefix + std::to_string(number++)); });
    return nodes;
}

/// The first member of `gossip`. All members are electors of version 7.
struct SideNode {
    explicit SideNode(const Gossip& gossip, ClusterSettings settings = {})
        : core(core_of(gossip.members().front().unique_address(), gossip, std::move(settings))) {
        identity.learn(core.self(), {.cluster = identity_of_sides});
        SbrElectorate electors{{7, 0}, true};
        for (const Member& member : gossip.members())
            electors.entries.push_back({member.unique_address(), ElectorStatus::Voting});
        side = {core.membership(), std::make_shared<const SbrElectorate>(electors), identity_of_sides};
    }

    ClusterInfo reply_of(const UniqueAddress& from, std::uint64_t nonce,
                         std::optional<SideReport> report) const {
        const ClusterInfoDetail detail{{}, JoinStanding::InCluster, std::move(report)};
        return {from,
                core.self(),
                nonce,
                {{}, true, identity_of_sides, true},
                std::make_shared<const ClusterInfoDetail>(detail)};
    }

    CoreState core;
    SeedList seeds;
    ClusterIdentity identity{core, seeds};
    OwnSide side;
};

} // namespace muster::testing
