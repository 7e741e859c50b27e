// SPDX-License-Identifier: Apache-2.0
/// The quorums of one version intersect, and no gossip adds to them.
#include "cluster/sbr/electorate.hpp"
#include "deployment.hpp"
#include <array>
#include <gtest/gtest.h>

namespace muster::electorate_model {
namespace {

/// Every assignment of statuses to `nodes`, in which any but `self` may also be unknown.
std::vector<SbrModel> views_of(std::size_t self, NodeSet nodes) {
    constexpr std::array statuses{MemberStatus::Joining, MemberStatus::Up, MemberStatus::Leaving,
                                  MemberStatus::Exiting, MemberStatus::Down};
    std::vector<SbrModel> views{{address_of(self), "default"}};
    views.front().count_downed();
    for (const std::size_t node : each_of(nodes)) {
        std::vector<SbrModel> longer = node == self ? std::vector<SbrModel>{} : views;
        for (const MemberStatus status : statuses) {
            const std::int32_t age = status == MemberStatus::Joining ? Member::never_up : 1;
            const Member member{address_of(node), status, roles_of(node), age};
            for (const SbrModel& view : views) longer.emplace_back(view).add(member);
        }
        views = std::move(longer);
    }
    return views;
}

using ElectorateQuorums = ::testing::TestWithParam<Deployment>;

TEST_P(ElectorateQuorums, ShareAnElector) {
    constexpr NodeSet nodes = first_nodes(6);
    std::size_t found = 0;
    for (const NodeSet electors : subsets_of(nodes)) {
        for (const std::size_t oldest : each_of(nodes)) {
            const SbrElectoratePtr electorate = electorate_of(electors, oldest);
            std::vector<NodeSet> quorums = subsets_of(nodes);
            std::erase_if(quorums,
                          [&](NodeSet voters) { return !is_quorum_of(electorate, voters, GetParam()); });
            found += quorums.size();

            for (const NodeSet a : quorums)
                for (const NodeSet b : quorums)
                    ASSERT_NE(a & b & electors, 0U)
                        << names_of(a) << " and " << names_of(b) << " of " << names_of(electors);
        }
    }
    EXPECT_GT(found, 0U);
}

TEST_P(ElectorateQuorums, AreNoSmallerInAnyView) {
    constexpr NodeSet nodes = first_nodes(4);
    for (const std::size_t self : each_of(nodes)) {
        std::vector<SbrModel> views = views_of(self, nodes);
        for (const NodeSet electors : {first_nodes(2), first_nodes(3), nodes}) {
            const SbrElectoratePtr electorate = electorate_of(electors, 1);
            for (SbrModel& view : views) view.set_electorate(electorate);

            for (const NodeSet voters : subsets_of(nodes)) {
                if (!has(voters, self) || is_quorum_of(electorate, voters, GetParam())) continue;
                for (const SbrModel& view : views)
                    ASSERT_FALSE(is_quorum(*GetParam().strategy, view, addresses_of(voters)))
                        << names_of(voters) << " of " << names_of(electors);
            }
        }
    }
}

INSTANTIATE_TEST_SUITE_P(, ElectorateQuorums, ::testing::ValuesIn(deployments()),
                         ::testing::PrintToStringParamName());

} // namespace
} // namespace muster::electorate_model
