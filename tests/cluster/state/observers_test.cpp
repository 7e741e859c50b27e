// SPDX-License-Identifier: Apache-2.0
/// The views that leave out some observers' records, for small and large tables.
#include "../sbr_support.hpp"
#include "cluster/state/credibility.hpp"
#include <gtest/gtest.h>

namespace muster::test::observers_test {
namespace {

TEST(Observers, OneThatIsDownOrJoiningIsFoundInATableOfAnySize) {
    std::vector<Member> members{member("a"),
                                member("d", MemberStatus::Down),
                                member("j", MemberStatus::Joining),
                                member("x"),
                                member("y"),
                                member("z")};
    for (int i = 0; i < 200; ++i) members.push_back(member("m" + std::to_string(i)));

    Reachability table = rows({{"d", "x"}, {"j", "y"}});
    for (int i = 0; i < 20; ++i) {
        table = table.unreachable(node("m" + std::to_string(i)), node("z"));
        const auto gossip = std::make_shared<const Gossip>(Gossip{}.update(members).with_reachability(table));
        const MembershipState state{node("a"), "default", gossip};
        EXPECT_EQ(hosts(state.dc_reach_excl_downed().all_unreachable()), "yz") << i;
        EXPECT_EQ(hosts(credible_records(state, table).all_unreachable()), "xz") << i;
    }
}

} // namespace
} // namespace muster::test::observers_test
