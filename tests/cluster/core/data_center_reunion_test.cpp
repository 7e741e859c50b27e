// SPDX-License-Identifier: Apache-2.0
// Whose gossip is merged although it is no member, and who is sent the gossip (protocol.md §13).
#include "cluster/core/data_center_reunion.hpp"

#include "cluster/core/core.hpp"
#include "cluster/state/changes.hpp"
#include "subject_support.hpp"
#include <gtest/gtest.h>

namespace muster::testing {
namespace {

/// Node a knows b in its own data center, and c in the data center west. Both have restarted since.
struct ReunionTest : ::testing::Test {
    static Member member_in(const std::string& data_center, const UniqueAddress& node) {
        return {node, MemberStatus::Up, {dc_role(data_center)}, 1};
    }
    static Gossip gossip_from(const UniqueAddress& author, const std::vector<Member>& members) {
        return changed_by(author, Gossip{}.update(members));
    }

    const UniqueAddress new_b{b.address(), Uid{77}};
    const UniqueAddress new_c{c.address(), Uid{78}};
    const Gossip western = gossip_from(new_c, {member_in("west", c), member_in("west", new_c)})
                               .remove(std::vector{c}, at().wall);
    CoreState core =
        core_of(a, gossip_from(a, {member_in("default", a), member_in("default", b), member_in("west", c)}));
    DataCenterReunion reunion{core};
};

TEST_F(ReunionTest, AcceptsGossipOnlyWhileItsSenderIsVerified) {
    EXPECT_FALSE(reunion.accepts(new_c, western, at().monotonic));
    reunion.on_verified(new_c, at().monotonic);
    EXPECT_TRUE(reunion.accepts(new_c, western, at().monotonic));
    EXPECT_FALSE(reunion.accepts(new_c, western, at(seconds{5}).monotonic));
}

TEST_F(ReunionTest, RefusesAnotherGroupOfItsOwnDataCenter) {
    reunion.on_verified(new_b, at().monotonic);
    EXPECT_FALSE(reunion.accepts(new_b, gossip_from(new_b, {member_in("default", new_b)}), at().monotonic));
}

TEST_F(ReunionTest, RefusesADataCenterThatHasBeenRebuiltBesideTheSender) {
    reunion.on_verified(new_c, at().monotonic);
    EXPECT_FALSE(reunion.accepts(new_c, gossip_from(new_c, {member_in("west", new_c)}), at().monotonic));
}

TEST_F(ReunionTest, RefusesASenderThatKnowsAnotherGroupOfThisDataCenter) {
    reunion.on_verified(new_c, at().monotonic);
    const std::vector<Member> rebuilt{member_in("default", d)};
    EXPECT_FALSE(reunion.accepts(new_c, western.update(rebuilt), at().monotonic));
}

TEST_F(ReunionTest, RefusesASenderThatHasRemovedThisNode) {
    reunion.on_verified(new_c, at().monotonic);
    const std::vector<Member> self{member_in("default", a)};
    EXPECT_FALSE(
        reunion.accepts(new_c, western.update(self).remove(std::vector{a}, at().wall), at().monotonic));
}

TEST_F(ReunionTest, TheCoreMergesTheGossipOfANodeThatItsProbeHasVerified) {
    ClusterCore whole{a, ClusterSettings{}, random_source(), {.watches_for_other_clusters = true}};
    Effects out;
    const auto receive = [&](const ClusterMessage& message) {
        whole.on_message(message, at().monotonic, at(), out);
    };
    whole.join(a.address(), at(), out);
    receive(Join{c, {dc_role("west")}, {}});

    const ClusterClaim claim{.is_member = true, .cluster = whole.cluster_id()};
    receive(ClusterProbe{new_c, 1, claim});
    ASSERT_EQ(targets<ClusterProbe>(out), std::vector{c.address()});
    receive(ClusterInfo{new_c, a, sent<ClusterProbe>(out).front().nonce, claim});
    receive(GossipEnvelope{new_c, a, std::make_shared<const Gossip>(western)});
    EXPECT_TRUE(whole.state()->latest().has_member(new_c));
}

TEST_F(ReunionTest, SendsAVerifiedNodeItsGossipEverySecondAndNoJoin) {
    Effects out;
    for (seconds elapsed{0}; elapsed < seconds{10}; ++elapsed) {
        reunion.on_verified(new_c, at(elapsed).monotonic);
        reunion.tick(at(elapsed).monotonic, out);
    }
    EXPECT_EQ(targets<GossipEnvelope>(out), std::vector(10, c.address()));
    EXPECT_TRUE(sent<Join>(out).empty());
}

} // namespace
} // namespace muster::testing
