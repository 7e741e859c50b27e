// SPDX-License-Identifier: Apache-2.0
// The two rounds in which all nodes confirm that they are in no cluster (protocol.md §5.12, §5.13).
#include "cluster/core/unanimity.hpp"

#include "subject_support.hpp"
#include <gtest/gtest.h>

namespace muster::testing {
namespace {

/// Node a needs the confirmation of b.
struct UnanimityTest : ::testing::Test {
    void TearDown() override { rounds->check(); }

    void begin(BootstrapRule rule) {
        rule == BootstrapRule::Forced ? quorum.force({}) : quorum.propose(rule);
        rounds.emplace(core, quorum, true);
        rounds->require(std::vector{b.address()});
        rounds->excuse({}, now + seconds{3});
        rounds->advance({}, now, out);
    }
    std::uint64_t attempt() const { return sent<BootstrapRequest>(out).back().attempt; }
    std::uint64_t nonce() const { return sent<ClusterProbe>(out).back().nonce; }
    void commit(const UniqueAddress& from, std::uint64_t to_attempt) {
        if (quorum.on_commit({from, a, to_attempt}, now, out)) rounds->on_commit(from);
        rounds->advance({}, now, out);
    }
    void reply(std::optional<JoinStanding> standing, std::uint64_t to_nonce) {
        ClusterInfo info{b, a, to_nonce, {}};
        if (standing)
            info.detail = std::make_shared<const ClusterInfoDetail>(ClusterInfoDetail{{}, *standing});
        rounds->on_info(info);
        rounds->advance({}, now, out);
    }
    void end_lookups(int count) {
        for (int i = 0; i < count; ++i) rounds->on_lookup_ended();
        rounds->advance({}, now, out);
    }

    CoreState core{a, ClusterSettings{}, random_source()};
    BootstrapQuorum quorum{core};
    std::optional<Unanimity> rounds;
    Effects out;
    Instant now = at().monotonic;
};

TEST_F(UnanimityTest, NeedsALookupThatBeganAfterTheFirstRound) {
    begin(BootstrapRule::AllListed);
    commit(b, attempt());
    for (const bool is_whole_lookup : {false, true}) {
        end_lookups(1);
        commit(b, attempt());
        EXPECT_EQ(rounds->is_reached(now), is_whole_lookup);
    }
    EXPECT_FALSE(rounds->is_reached(now + seconds{5}));
}

TEST_F(UnanimityTest, ACommitFromBeforeTheLookupDoesNotCountAgain) {
    begin(BootstrapRule::AllListed);
    const std::uint64_t first = attempt();
    commit(b, first);
    end_lookups(2);
    commit(b, first);
    EXPECT_FALSE(rounds->is_reached(now));
}

TEST_F(UnanimityTest, AReplyFromBeforeTheLookupDoesNotCountAgain) {
    begin(BootstrapRule::AllListed);
    const std::uint64_t first = nonce();
    reply(JoinStanding::NonVoting, first);
    end_lookups(2);
    reply(JoinStanding::NonVoting, first);
    EXPECT_FALSE(rounds->is_reached(now));
    reply(JoinStanding::NonVoting, nonce());
    EXPECT_TRUE(rounds->is_reached(now));
}

TEST_F(UnanimityTest, AnotherUidOrAnotherListNeedsAnotherLookup) {
    begin(BootstrapRule::AllListed);
    commit(b, attempt());
    end_lookups(2);
    commit(node("b", 2), attempt());
    commit(node("b", 2), attempt());
    EXPECT_FALSE(rounds->is_reached(now));
    end_lookups(2);
    commit(node("b", 2), attempt());
    EXPECT_TRUE(rounds->is_reached(now));
    rounds->require({});
    EXPECT_FALSE(rounds->is_reached(now));
}

TEST_F(UnanimityTest, AForcedAttemptCountsACommitOnlyAfterTheReplyThatNamesVoters) {
    begin(BootstrapRule::Forced);
    commit(b, attempt());
    EXPECT_FALSE(rounds->awaits_lookup());
    reply(JoinStanding::Waiting, nonce());
    commit(b, attempt());
    EXPECT_TRUE(rounds->awaits_lookup());
}

TEST_F(UnanimityTest, AReplyWithoutAStandingConfirmsNothing) {
    begin(BootstrapRule::Forced);
    reply(std::nullopt, nonce());
    commit(b, attempt());
    EXPECT_EQ(rounds->missing().size(), 1U);
}

} // namespace
} // namespace muster::testing
