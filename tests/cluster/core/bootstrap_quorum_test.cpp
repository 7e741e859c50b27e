// SPDX-License-Identifier: Apache-2.0
// The commitments of bootstrap-expect (protocol.md §5.3).
#include "cluster/core/bootstrap_quorum.hpp"

#include "subject_support.hpp"
#include <gtest/gtest.h>

namespace muster::testing {
namespace {

struct BootstrapQuorumTest : ::testing::Test {
    /// To whom this node commits when it gets `request`.
    std::vector<Address> commits_on(const BootstrapRequest& request) {
        out.clear();
        quorum.on_request(request, now, out);
        return targets<BootstrapCommit>(out);
    }

    CoreState core{b, ClusterSettings{}, random_source()};
    BootstrapQuorum quorum{core};
    Effects out;
    Instant now = at().monotonic;
};

TEST_F(BootstrapQuorumTest, SupportsOneProposerUntilThatOneReleasesIt) {
    EXPECT_EQ(commits_on({c, 2}), std::vector{c.address()});
    EXPECT_EQ(commits_on({a, 1}), std::vector{c.address()});
    quorum.on_release({c, c, 1}, out);
    quorum.on_release({a, c, 2}, out);
    EXPECT_EQ(counted(out, "cluster.bootstrap.ignored"), 2U);
    EXPECT_EQ(commits_on({a, 1}), std::vector{c.address()});
    quorum.on_release({c, c, 2}, out);
    EXPECT_EQ(commits_on({a, 1}), std::vector{a.address()});
}

TEST_F(BootstrapQuorumTest, ProposesAgainOnlyWhenItsProposerIsGone) {
    commits_on({a, 1});
    quorum.propose();
    EXPECT_EQ(quorum.supporters(now), 0U);
    quorum.on_gone(a.address());
    quorum.propose();
    EXPECT_EQ(quorum.supporters(now), 1U);
}

TEST_F(BootstrapQuorumTest, AbandonsItsAttemptOnlyForALowerAddress) {
    quorum.propose();
    quorum.on_commit({d, b, 1}, now, out);
    EXPECT_TRUE(commits_on({c, 1}).empty());
    EXPECT_EQ(quorum.supporters(now), 2U);
    EXPECT_EQ(commits_on({a, 1}), std::vector{a.address()});
    EXPECT_EQ(quorum.supporters(now), 0U);
    quorum.on_commit({d, b, 1}, now, out);
    EXPECT_EQ(targets<BootstrapRelease>(out), std::vector{d.address()});
}

TEST_F(BootstrapQuorumTest, CountsAnAddressOnceAndOnlyRecentCommitsToThisAttempt) {
    quorum.propose();
    quorum.on_commit({c, b, 1}, now, out);
    quorum.on_commit({node("c", 2), b, 1}, now, out);
    quorum.on_commit({d, b, 7}, now, out);
    quorum.on_commit({a, node("b", 2), 1}, now, out);
    EXPECT_EQ(quorum.supporters(now), 2U);
    EXPECT_EQ(quorum.supporters(now + seconds{3}), 1U);
}

TEST_F(BootstrapQuorumTest, AMemberReleasesNobody) {
    core.enter(CorePhase::Initialized);
    quorum.on_commit({c, b, 1}, now, out);
    EXPECT_TRUE(sent<BootstrapRelease>(out).empty());
}

} // namespace
} // namespace muster::testing
