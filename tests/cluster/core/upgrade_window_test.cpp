// SPDX-License-Identifier: Apache-2.0
/// One core beside nodes outside the upgrade window (protocol.md §5.9).
#include "../core_support.hpp"
#include <gtest/gtest.h>

namespace muster::testing {
namespace {

Effects connect_older(ClusterCore& core, const UniqueAddress& peer) {
    Effects out;
    core.note_older_release(peer);
    core.on_link(peer, LinkEvent::Established, at(), out);
    return out;
}

/// The node c, which the seed b has admitted beside a.
ClusterCore welcomed_beside(MemberStatus status_of_a) {
    ClusterCore core{c, ClusterSettings::classic(), random_source()};
    Effects out;
    core.join(b.address(), at(), out);
    const Gossip gossip =
        gossip_of({Member{a, status_of_a, {}, 1}, up(b, 2), member(c, MemberStatus::Joining)}, {b});
    tell(core, Welcome{b, c, std::make_shared<const Gossip>(gossip)});
    EXPECT_TRUE(core.is_joined());
    return core;
}

/// The gossip of b after it has admitted d.
GossipEnvelope admission_of_d(const ClusterCore& core) {
    ClusterCore seed = core_with(b, core.state()->latest());
    tell(seed, Join{d, {}, {}});
    return {b, c, seed.state()->gossip};
}

TEST(OutsideTheWindow, AJoinerIsRefusedByNameWithTheStepToTake) {
    ClusterCore core = core_with(b, gossip_of({up(b, 1)}, {b}));
    connect_older(core, d);
    const Effects out = tell(core, Join{d, {}, {}});
    const std::string reason = sent<JoinRefused>(out).at(0).reason;
    EXPECT_TRUE(reason.starts_with("the node d:2551 runs muster 0.13.0 or earlier")) << reason;
    EXPECT_NE(reason.find("to 0.14.0 first"), std::string::npos) << reason;
    EXPECT_TRUE(logged(out, "cluster.join.outside_window"));
    EXPECT_EQ(status_in(core, d), MemberStatus::Removed);
}

TEST(OutsideTheWindow, ASeedGetsNoJoinAndNoSecondClusterForms) {
    ClusterCore core{a, ClusterSettings::classic(), random_source()};
    Effects out;
    core.join_seed_nodes({a.address(), b.address()}, at(), out);
    connect_older(core, b);
    out = tell(core, InitJoinAck{b.address(), ConfigCheck::Unchecked, {}});
    core.tick_join(at(std::chrono::minutes{10}), out);
    EXPECT_TRUE(sent<Join>(out).empty());
    EXPECT_TRUE(logged(out, "cluster.join.refused"));
    EXPECT_EQ(shutdown_of(out), ShutdownReason::JoinUnsuccessful);
    EXPECT_FALSE(core.is_joined());
}

TEST(OutsideTheWindow, AMemberThatWasThereFirstStaysAndThisNodeGoes) {
    ClusterCore core = welcomed_beside(MemberStatus::Up);
    const Effects out = connect_older(core, a);
    EXPECT_EQ(shutdown_of(out), ShutdownReason::JoinUnsuccessful);
    EXPECT_TRUE(logged(out, "cluster.join.refused"));
    EXPECT_EQ(status_in(core, a), MemberStatus::Up);

    tell(core, admission_of_d(core));
    EXPECT_FALSE(shutdown_of(connect_older(core, d)));
    EXPECT_EQ(status_in(core, d), MemberStatus::Joining) << "that cluster may have such members";
}

TEST(OutsideTheWindow, AMemberThatHasAlreadyExitedIsNoObstacle) {
    ClusterCore core = welcomed_beside(MemberStatus::Exiting);
    EXPECT_FALSE(shutdown_of(connect_older(core, a)));
}

TEST(OutsideTheWindow, AMemberThatCameLaterLeavesWhicheverIsKnownFirst) {
    for (const bool connects_first : {false, true}) {
        ClusterCore core = welcomed_beside(MemberStatus::Up);
        if (connects_first) connect_older(core, d);
        Effects out = tell(core, admission_of_d(core));
        if (!connects_first) out = connect_older(core, d);
        EXPECT_EQ(status_in(core, d), MemberStatus::Leaving);
        EXPECT_TRUE(logged(out, "cluster.join.outside_window"));
        EXPECT_FALSE(shutdown_of(out));
        EXPECT_FALSE(logged(connect_older(core, d), "cluster.join.outside_window")) << "only once";
    }
}

} // namespace
} // namespace muster::testing
