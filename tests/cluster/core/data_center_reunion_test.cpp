// SPDX-License-Identifier: Apache-2.0
// Whose gossip is merged although it is no member, and who is sent a Join (protocol.md §13).
#include "cluster/core/data_center_reunion.hpp"

#include "subject_support.hpp"
#include <gtest/gtest.h>
#include <muster/cluster/state/changes.hpp>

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
    /// The receivers of a Join, while `peer` replies to a probe every second.
    std::vector<Address> joins_within(seconds time, const UniqueAddress& peer) {
        Effects out;
        for (seconds elapsed{0}; elapsed <= time; ++elapsed) {
            reunion.on_verified(peer, at(elapsed).monotonic);
            reunion.tick(at(elapsed).monotonic, out);
        }
        EXPECT_EQ(std::ssize(sent<GossipEnvelope>(out)), time.count() + 1);
        return targets<Join>(out);
    }

    const UniqueAddress new_b{b.address(), Uid{77}};
    const UniqueAddress new_c{c.address(), Uid{78}};
    const Gossip western = gossip_from(new_c, {member_in("west", new_c)});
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

TEST_F(ReunionTest, NeitherMergesNorJoinsAnotherGroupOfItsOwnDataCenter) {
    reunion.on_verified(new_b, at().monotonic);
    EXPECT_FALSE(reunion.accepts(new_b, gossip_from(new_b, {member_in("default", new_b)}), at().monotonic));
    EXPECT_TRUE(joins_within(seconds{10}, new_b).empty());
}

TEST_F(ReunionTest, SendsNoJoinWhileTheGossipMayStillBeMerged) {
    EXPECT_TRUE(joins_within(seconds{4}, new_c).empty());
}

TEST_F(ReunionTest, SendsAJoinToANodeThatIgnoresItsGossip) {
    EXPECT_EQ(joins_within(seconds{5}, new_c), std::vector{c.address()});
}

} // namespace
} // namespace muster::testing
