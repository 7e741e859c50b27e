// SPDX-License-Identifier: Apache-2.0
// How often the periodic gossip round runs, and what a late leader changes about it (protocol.md §6.5).
#include "cluster/core/gossip_exchange.hpp"

#include "cluster/core/repeated_join.hpp"
#include "subject_support.hpp"
#include <gtest/gtest.h>

namespace muster::testing::round_paces {
namespace {

std::vector<UniqueAddress> numbered_nodes(int count) {
    std::vector<UniqueAddress> nodes;
    nodes.reserve(count);
    for (int i = 0; i < count; ++i) nodes.push_back(node("n" + std::to_string(1000 + i)));
    return nodes;
}

/// The last of `size` members.
struct Follower {
    explicit Follower(int size, const ClusterSettings& settings = {})
        : nodes(numbered_nodes(size)), core(core_of(nodes.back(), all_up(nodes), settings)) {}

    /// It holds a version that nobody else is known to have seen, with the first `accused` unreachable.
    void hold_news(std::size_t accused = 0) {
        Reachability table;
        for (std::size_t i = 0; i < accused; ++i) table = table.unreachable(core.self(), nodes[i]);
        core.local_change(core.gossip().with_reachability(table));
    }
    Effects run(int ticks, GossipExchange::Reach reach = GossipExchange::Reach::Paced) {
        Effects out;
        for (int i = 0; i < ticks; ++i) exchange.tick(out, reach);
        return out;
    }

    std::vector<UniqueAddress> nodes;
    CoreState core;
    PeerBooks books;
    KnownVersions versions;
    GossipSender sender{core, books, versions};
    PeerLinks links{core};
    GossipExchange exchange{core, links, sender};
};

std::size_t rounds_in_100_ticks(int size, const ClusterSettings& settings = {}) {
    Follower follower{size, settings};
    follower.hold_news();
    const Effects out = follower.run(100);
    return sent<GossipStatus>(out).size() + sent<GossipEnvelope>(out).size();
}

TEST(RoundPace, GivesEachMemberTenMillisecondsAboveAHundredMembers) {
    EXPECT_EQ(rounds_in_100_ticks(100), 100U);
    EXPECT_EQ(rounds_in_100_ticks(250), 40U);
    EXPECT_EQ(rounds_in_100_ticks(1000), 10U);
}

TEST(RoundPace, GivesALateNodeAQuarterOfThat) {
    Follower follower{250};
    follower.hold_news();
    Effects out;
    for (int i = 0; i < 100; ++i) follower.exchange.tick(out, GossipExchange::Reach::Paced, milliseconds{10});
    EXPECT_EQ(sent<GossipStatus>(out).size(), 10U);
}

TEST(RoundPace, NeedsTheDefaultInterval) {
    ClusterSettings settings;
    settings.gossip_interval = milliseconds{900};
    EXPECT_EQ(rounds_in_100_ticks(250, settings), 100U);
}

TEST(RoundPace, KeepsTheLinksWithTheLeaderAndItsSuccessorInUse) {
    Follower follower{1000};
    const auto statuses = sent<GossipStatus>(follower.run(50));
    for (const std::size_t first : {0, 1})
        EXPECT_GE(std::ranges::count(statuses, follower.nodes[first], &GossipStatus::to), 2);
}

TEST(RoundPace, DoesNotHoldBackNewsThatNoLeaderSpreads) {
    Follower follower{250};
    follower.hold_news(3);
    EXPECT_FALSE(may_have_lost_leaders(*follower.core.membership()));
    follower.hold_news(16);
    EXPECT_TRUE(may_have_lost_leaders(*follower.core.membership()));
    EXPECT_EQ(sent<GossipStatus>(follower.run(10, GossipExchange::Reach::All)).size(), 10U);
}

/// One of 500 members, with news that the leader has not seen.
struct AwaitingLeader : ::testing::Test {
    AwaitingLeader() { follower.hold_news(); }
    std::size_t rounds_in(int ticks, Duration lag = {}) {
        Effects out;
        for (int i = 0; i < ticks; ++i)
            follower.exchange.tick(out, GossipExchange::Reach::AwaitingLeader, lag);
        return sent<GossipStatus>(out).size();
    }

    Follower follower{500};
};

TEST_F(AwaitingLeader, ReturnsToTheFullRateAfterTenMillisecondsPerMember) {
    EXPECT_EQ(rounds_in(5), 1U);
    EXPECT_EQ(rounds_in(10), 10U);
}

TEST_F(AwaitingLeader, ALateNodeReturnsOnlyToTheSlowRate) {
    EXPECT_LE(rounds_in(5, milliseconds{10}), 1U);
    EXPECT_EQ(rounds_in(40, milliseconds{10}), 8U);
}

TEST_F(AwaitingLeader, WaitsAnewOnceTheLeaderHasBeenHeard) {
    ASSERT_EQ(rounds_in(10), 6U);
    follower.run(1, GossipExchange::Reach::Paced);
    EXPECT_EQ(rounds_in(5), 1U);
    EXPECT_EQ(rounds_in(5), 5U);
}

TEST(LateLeader, CausesNoExtraRoundNoDialAndNoWholeState) {
    ClusterSettings settings;
    settings.gossip_open_link_probability = 1;
    Follower follower{50, settings};
    follower.hold_news();
    const UniqueAddress& monitor = follower.nodes[20];
    follower.links.on_event(monitor, LinkEvent::Established);
    EXPECT_FALSE(follower.exchange.is_speedup_needed());
    EXPECT_TRUE(sent<GossipEnvelope>(follower.run(20)).empty());

    follower.core.held().install(follower.core.gossip().seen(monitor));
    EXPECT_EQ(std::ranges::count(sent<GossipStatus>(follower.run(20)), monitor, &GossipStatus::to), 20);
}

TEST(LateLeader, CausesNoSecondJoinUnlessTheJoinerStaysUnknown) {
    EXPECT_TRUE(RepeatedJoin{}.is_due(all_up(numbered_nodes(100)), at().monotonic));

    const Gossip large = all_up(numbered_nodes(200));
    RepeatedJoin join;
    const auto is_due_at = [&](int second) { return join.is_due(large, at(seconds{second}).monotonic); };
    EXPECT_FALSE(is_due_at(0));
    join.on_known();
    EXPECT_FALSE(is_due_at(6));
    EXPECT_TRUE(is_due_at(12));
    EXPECT_FALSE(is_due_at(13));
}

TEST(LateLeader, IsToldFromTheLossOfManyMembersWhichStillSpeedsUpTheRounds) {
    Follower follower{50};
    follower.hold_news(10);
    EXPECT_TRUE(follower.exchange.is_speedup_needed());
}

} // namespace
} // namespace muster::testing::round_paces
