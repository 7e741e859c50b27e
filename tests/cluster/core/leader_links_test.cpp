// SPDX-License-Identifier: Apache-2.0
// Which links stay though nobody uses them, apart from the core (protocol.md §7).
#include "cluster/core/leader_links.hpp"

#include "subject_support.hpp"
#include <gtest/gtest.h>

namespace muster::testing {
namespace {

/// For a node in a cluster of a to d, which a leads and b would lead next.
struct LeaderLinksTest : ::testing::Test {
    explicit LeaderLinksTest(const UniqueAddress& self = d) : core(core_of(self, all_up({a, b, c, d}))) {}
    CoreState core;
    PeerLinks links{core};
    LeaderLinks leaders{core, links};
};
struct LinksOfTheLeader : LeaderLinksTest {
    LinksOfTheLeader() : LeaderLinksTest(a) {}
};

TEST_F(LeaderLinksTest, AreKeptWithTheLeaderAndTheNextInLine) {
    EXPECT_TRUE(leaders.keeps(a));
    EXPECT_TRUE(leaders.keeps(b));
    EXPECT_FALSE(leaders.keeps(c));
    EXPECT_FALSE(leaders.keeps(node("e"))) << "a stranger";
    core.local_change(core.gossip().mark_down(a));
    EXPECT_FALSE(leaders.keeps(a));
    EXPECT_TRUE(leaders.keeps(c));
}

TEST_F(LinksOfTheLeader, AreKeptWithEverybody) {
    for (const UniqueAddress& peer : {b, c, d}) EXPECT_TRUE(leaders.keeps(peer));
    EXPECT_EQ(leaders.missing(), b) << "the others come by themselves";
}

TEST_F(LeaderLinksTest, AreMissedUntilTheyAreThere) {
    EXPECT_EQ(leaders.missing(), a);
    links.on_event(a, LinkEvent::Established);
    EXPECT_EQ(leaders.missing(), b);
    links.on_event(b, LinkEvent::Established);
    EXPECT_EQ(leaders.missing(), std::nullopt);
}

TEST(LeaderLinksOff, AreKeptWithNobody) {
    ClusterSettings settings;
    settings.gossip_open_link_probability = 0;
    const CoreState core = core_of(d, all_up({a, b, c, d}), settings);
    const PeerLinks links{core};
    EXPECT_FALSE(LeaderLinks(core, links).keeps(a));
}

} // namespace
} // namespace muster::testing
