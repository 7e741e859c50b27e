// SPDX-License-Identifier: Apache-2.0
// What a received gossip means, apart from the core (protocol.md §6.3, §6.4, §6.5).
#include "cluster/core/gossip_exchange.hpp"

#include "cluster/state/gossip_check.hpp"
#include "subject_support.hpp"
#include <gtest/gtest.h>
#include <set>
#include <string>

namespace muster::testing {
namespace {

struct GossipExchangeTest : ::testing::Test {
    GossipExchange::Verdict judge(Gossip remote) {
        return exchange.judge(b, std::make_shared<const Gossip>(std::move(remote)), out);
    }
    GossipStatus status_of(const Gossip& g) const {
        return {b, a, g.version(), g.version_id(), g.seen_digest()};
    }
    void TearDown() override { exchange.check(); }

    CoreState core = core_of(a, all_up({a, b, c}));
    PeerBooks books;
    KnownVersions versions;
    GossipSender sender{core, books, versions};
    PeerLinks links{core};
    GossipExchange exchange{core, links, sender};
    Effects out;
};

TEST_F(GossipExchangeTest, ANewerGossipIsInstalledSeenAndAnotherNodes) {
    const auto verdict = judge(core.gossip().mark_down(c).increment(b));
    EXPECT_EQ(verdict.outcome, GossipOutcome::Newer);
    EXPECT_EQ(verdict.origin, Origin::Elsewhere);
    ASSERT_TRUE(verdict.gossip.has_value());
    EXPECT_TRUE(verdict.gossip->seen_by(a));
}

TEST_F(GossipExchangeTest, AnOlderGossipChangesNothing) {
    const Gossip older = core.gossip();
    core.local_change(older.mark_down(c));
    const auto verdict = judge(older);
    EXPECT_EQ(verdict.outcome, GossipOutcome::Older);
    EXPECT_FALSE(verdict.gossip.has_value());
}

TEST_F(GossipExchangeTest, TheSameVersionUnitesWhoHasSeenIt) {
    core.held().install(core.gossip().clear_seen().seen(a));
    const auto verdict = judge(core.gossip().clear_seen().seen(b));
    EXPECT_EQ(verdict.outcome, GossipOutcome::Same);
    ASSERT_TRUE(verdict.gossip.has_value());
    EXPECT_TRUE(verdict.gossip->seen_by(a) && verdict.gossip->seen_by(b));
    EXPECT_TRUE(verdict.wants_answer); // its sender did not know
    EXPECT_FALSE(judge(core.gossip()).gossip.has_value());
}

TEST_F(GossipExchangeTest, WhileExitingTasksRunNothingIsMarkedSeen) {
    core.begin_exiting_tasks();
    const auto verdict = judge(core.gossip().mark_down(c).increment(b).clear_seen());
    ASSERT_TRUE(verdict.gossip.has_value());
    EXPECT_FALSE(verdict.gossip->seen_by(a));
}

TEST_F(GossipExchangeTest, OwnWordsThatThisNodeNeverSaidAreSteppedOver) {
    const auto verdict = judge(core.gossip().increment(a).increment(a));
    EXPECT_TRUE(verdict.is_forged);
    EXPECT_TRUE(verdict.is_local_change);
    EXPECT_EQ(counted(out, "cluster.gossip.contradicts"), 1U);
}

TEST_F(GossipExchangeTest, AStatusIsAnsweredByWhatTheOtherLacks) {
    using Answer = GossipExchange::Answer;
    const Gossip older = core.gossip();
    EXPECT_EQ(exchange.judge(status_of(older)), Answer::None);
    EXPECT_EQ(exchange.judge(status_of(older.clear_seen())), Answer::Settled);
    core.local_change(older.mark_down(c));
    GossipStatus behind = status_of(older);
    behind.seen_digest.reset();
    EXPECT_EQ(exchange.judge(behind), Answer::Gossip);
    GossipStatus ahead = status_of(core.gossip().increment(b));
    ahead.seen_digest.reset();
    EXPECT_EQ(exchange.judge(ahead), Answer::Status);
}

TEST_F(GossipExchangeTest, ARoundSendsTheStateOnlyToWhoHasNotSeenItAndIsKnownToHoldAnother) {
    exchange.round(out);
    EXPECT_EQ(sent<GossipStatus>(out).size(), 1U);
    out.clear();
    core.held().install(core.gossip().clear_seen().seen(a));
    exchange.tick(out);
    EXPECT_EQ(sent<GossipStatus>(out).size(), 1U) << "a broadcast has most likely reached it";
    for (const UniqueAddress& peer : {b, c}) books.note_held(peer, Hash128{1, 1});
    exchange.tick(out);
    EXPECT_EQ(sent<GossipEnvelope>(out).size(), 1U);
}

TEST(GossipRounds, NineOfTenGoOverOpenLinks) {
    std::vector<UniqueAddress> nodes;
    for (int i = 10; i < 60; ++i) nodes.push_back(node("n" + std::to_string(i)));
    const UniqueAddress self = nodes[30];
    const CoreState core = core_of(self, all_up(nodes));
    PeerBooks books;
    KnownVersions versions;
    GossipSender sender{core, books, versions};
    PeerLinks links{core};
    GossipExchange exchange{core, links, sender};
    const std::set<UniqueAddress> linked{nodes[0], nodes[1], nodes[40], nodes[41]}; // who leads, and next
    for (const UniqueAddress& peer : linked) links.on_event(peer, LinkEvent::Established);
    links.on_event(nodes[2], LinkEvent::Accepted); // it has not proven where it lives
    std::size_t over_links = 0;
    constexpr std::size_t rounds = 5000;
    for (std::size_t i = 0; i < rounds; ++i) {
        Effects out;
        exchange.round(out);
        const auto told = sent<GossipStatus>(out);
        ASSERT_EQ(told.size(), 1U);
        over_links += linked.contains(told.front().to) ? 1 : 0;
    }
    const double others = 0.1 * 45 / 49;
    EXPECT_NEAR(static_cast<double>(over_links) / rounds, 1 - others, 0.015);
}

TEST(GossipRounds, TheOtherOneOpensALinkWithTheLeaderAndTheNextInLineFirst) {
    const CoreState core = core_of(d, all_up({a, b, c, d, node("e"), node("f")}));
    PeerBooks books;
    KnownVersions versions;
    GossipSender sender{core, books, versions};
    PeerLinks links{core};
    GossipExchange exchange{core, links, sender};
    links.on_event(node("f"), LinkEvent::Established);
    std::vector<UniqueAddress> met;
    while (met.size() < 2) {
        Effects out;
        exchange.round(out);
        const UniqueAddress to = sent<GossipStatus>(out).front().to;
        if (!links.is_linked(to)) met.push_back(to);
        links.on_event(to, LinkEvent::Established);
    }
    EXPECT_EQ(met, (std::vector{a, b}));
}

TEST_F(GossipExchangeTest, WhileLessThanHalfHaveSeenAMassFailureThereAreExtraRounds) {
    EXPECT_FALSE(exchange.is_speedup_needed());
    core.held().install(core.gossip().clear_seen());
    EXPECT_FALSE(exchange.is_speedup_needed()) << "the leader may only be late";
    core.held().install(core.gossip().with_reachability(Reachability{}.unreachable(a, b).unreachable(a, c)));
    EXPECT_TRUE(exchange.is_speedup_needed());
    core.held().install(core.gossip().seen(a));
    EXPECT_FALSE(exchange.is_speedup_needed());
}

TEST_F(GossipExchangeTest, AnIncarnationWhoseRowsPassTheLimitRetiresOnce) {
    const auto beyond = static_cast<std::int64_t>(incarnation_counter_max) + 1;
    core.held().install(core.gossip().with_reachability(Reachability{{}, {{a, beyond}}}));
    EXPECT_DEATH(exchange.check(), "counters exceed the limit");
    EXPECT_TRUE(exchange.retires(out));
    EXPECT_FALSE(exchange.retires(out));
    EXPECT_EQ(counted(out, "cluster.incarnation.spent"), 1U);
}

} // namespace
} // namespace muster::testing
