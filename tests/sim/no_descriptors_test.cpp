// SPDX-License-Identifier: Apache-2.0
/// A member without descriptors takes the blame (protocol.md §15.4, Shortages). The settings are the
/// defaults.
#include "../simulation/scenario.hpp"
#include "sim/firewall.hpp"
#include <algorithm>
#include <gtest/gtest.h>
#include <muster/sim/world.hpp>
#include <muster/sim/world/checker.hpp>

namespace muster::sim::no_descriptors_test {
namespace {

using namespace std::chrono_literals;
using Nodes = std::vector<std::size_t>;

/// Detection, stable-after and the join. It is too short for a second verdict.
constexpr Duration one_verdict = 39s;

struct Members {
    explicit Members(std::size_t count) {
        world.checker().expect_one_survivor();
        while (world.size() < count) world.add_node();
        for (std::size_t node = 0; node < count; ++node) world.start(node);
        EXPECT_TRUE(world.run_until_agreed(30s)) << world.disagreement();
        world.run_for(12s);
    }
    static WorldOptions options() {
        return {.seed_nodes = 3, .log_level = LogLevel::Info, .keep_events = false};
    }

    void set_shortage(const Nodes& nodes, bool lacks = true) {
        for (const std::size_t node : nodes) {
            world.checker().disturbed(node);
            set_lacks_descriptors(world.network(), world.host(node), lacks);
        }
    }
    void restart(std::size_t node) {
        world.leave(node);
        EXPECT_TRUE(world.run_until([&] { return !world[node].running(); }, 30s));
        world.start(node);
    }
    std::size_t add_joiner() {
        world.add_node();
        world.start(world.size() - 1);
        return world.size() - 1;
    }
    bool is_up(std::size_t node) const {
        return world[node].running() && world[node].snapshot().self_status() == MemberStatus::Up;
    }
    bool has_logged(std::size_t node, std::string_view code) const {
        return std::ranges::count(world[node].log->records(), code, &LogRecord::code) != 0;
    }
    void expect_all_up_but(const Nodes& downed) {
        for (std::size_t node = 0; node < world.size(); ++node) {
            EXPECT_EQ(is_up(node), std::ranges::count(downed, node) == 0) << "node " << node;
        }
        EXPECT_TRUE(world.run_until_agreed(10s)) << world.disagreement();
    }

    World world{options()};
};

TEST(WithoutDescriptors, AnyOfThreeMembersIsDownedInPlaceOfOneThatRestarts) {
    for (std::size_t sick = 0; sick < 3; ++sick) {
        for (const std::size_t restarted : {(sick + 1) % 3, (sick + 2) % 3}) {
            SCOPED_TRACE(testing::Message() << sick << " lacks them, " << restarted << " restarts");
            Members members(3);
            members.set_shortage({sick});
            members.restart(restarted);
            members.world.run_for(one_verdict);
            members.expect_all_up_but({sick});
        }
    }
}

TEST(WithoutDescriptors, AMemberStaysWhileItsLinksWork) {
    Members members(3);
    members.set_shortage({1});
    members.world.run_for(1min);
    members.expect_all_up_but({});
    EXPECT_TRUE(members.has_logged(1, "cluster.shortage.began"));
    EXPECT_TRUE(members.has_logged(0, "cluster.shortage.reported"));
}

TEST(WithoutDescriptors, AFirstSeedThatCannotAskTheOthersFormsNoSecondCluster) {
    Members members(3);
    members.set_shortage({0});
    members.restart(0);
    members.world.run_for(3min);
    ASSERT_FALSE(members.is_up(0));
    EXPECT_TRUE(members.has_logged(0, "cluster.join.founding_held"));

    members.set_shortage({0}, false);
    members.world.run_for(15s);
    members.expect_all_up_but({});
}

TEST(WithoutDescriptors, AFirstSeedFormsTheFirstClusterOnceItCanAsk) {
    World world{Members::options()};
    while (world.size() < 3) world.add_node();
    set_lacks_descriptors(world.network(), world.host(0), true);
    world.start(0);
    const auto has_joined = [&] { return world[0].snapshot().joined; };
    EXPECT_FALSE(world.run_until(has_joined, 20s));

    set_lacks_descriptors(world.network(), world.host(0), false);
    EXPECT_TRUE(world.run_until(has_joined, 15s));
}

TEST(WithoutDescriptors, AMajorityCostsNobodyAndStillRemovesTheDead) {
    Members members(6);
    members.set_shortage({1, 2, 3, 4});
    members.add_joiner();
    members.world.run_for(one_verdict);
    members.world.crash(5);
    members.world.run_for(one_verdict);
    ASSERT_EQ(members.world.running(), (Nodes{0, 1, 2, 3, 4, 6}));
    EXPECT_FALSE(members.world[0].snapshot().find(members.world[5].address));

    members.set_shortage({1, 2, 3, 4}, false);
    members.world.run_for(20s);
    members.expect_all_up_but({5});
}

/// The vote falls at about the time of the cut, and each of the two electors may be the one that wins a tie.
TEST(WithoutDescriptors, ACutAroundTheVerdictLeavesAtMostOneSide) {
    for (const std::size_t sick : {0U, 1U}) {
        for (Duration delay = 0us; delay <= 500us; delay += 100us) {
            Members members(3);
            World& world = members.world;
            members.set_shortage({sick});
            members.restart(2);
            const auto has_vote_begun = [&] {
                return world[1 - sick].runtime->metrics().value("cluster.sbr.votes.started") != 0;
            };
            ASSERT_TRUE(world.run_until(has_vote_begun, one_verdict));
            world.run_for(delay);
            world.partition_one_way({sick}, {1 - sick, 2});
            world.partition_one_way({1 - sick, 2}, {sick});
            world.run_for(1min);
            EXPECT_FALSE(world[0].running() && world[1].running());
        }
    }
}

TEST(WithoutDescriptors, IsDrawnInSomeRunsOfTheCombinedScenario) {
    std::ptrdiff_t drawn = 0;
    for (std::uint64_t seed = 1; seed <= 500; ++seed)
        drawn += std::ranges::count(Scenario::named("combined", 7, seed).value().faults,
                                    Fault::Kind::NoDescriptors, &Fault::kind);
    EXPECT_GE(drawn, 5);
    EXPECT_EQ(run(Scenario::named("combined:no-descriptors", 5, 1).value()).broken, std::nullopt);
}

/// Most of them do not monitor each other. The restarts begin with the leader or its successor.
TEST(WithoutDescriptors, ARollingRestartOfManyMembersCostsNoHealthyOne) {
    for (const std::size_t sick : {0U, 7U}) {
        Members members(24);
        members.set_shortage({sick});
        for (std::size_t node = 0; node < 24 && members.world[sick].running(); ++node) {
            if (node == sick) continue;
            members.restart(node);
            ASSERT_TRUE(members.world.run_until([&] { return members.is_up(node); }, one_verdict))
                << sick << " lacks them, " << node << " restarts";
            members.world.run_for(2s);
        }
        members.expect_all_up_but({sick});
    }
}

TEST(WithoutDescriptors, ALeaderHoldsUpNoJoinerThatItDoesNotMonitor) {
    Members members(24);
    members.set_shortage({0});
    members.world.run_for(8s);
    members.add_joiner();
    members.world.run_for(one_verdict);
    members.expect_all_up_but({0});
}

} // namespace
} // namespace muster::sim::no_descriptors_test
