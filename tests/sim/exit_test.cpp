// SPDX-License-Identifier: Apache-2.0
/// A process that has exited is removed at once, and nothing else is taken for an exit (protocol.md §15.13).
#include "sim/firewall.hpp"
#include <algorithm>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <muster/sim/world.hpp>
#include <muster/sim/world/checker.hpp>
#include <muster/tls/credentials.hpp>

namespace muster::sim::exit_test {
namespace {

using namespace std::chrono_literals;
using Nodes = std::vector<std::size_t>;

constexpr Duration at_once = 200ms;
/// Of a member that stays until failover-after.
constexpr Duration not_early = 2900ms;

class Exits : public testing::Test {
protected:
    void form(std::size_t nodes, const Nodes& behind_proxy = {}) {
        options.nodes = nodes;
        world.emplace(options);
        world->checker().expect_one_survivor();
        for (const std::size_t node : behind_proxy)
            world->network().set_proxy(world->host(node), Proxy::Transparent);
        world->start_all();
        settle();
    }
    void settle() {
        ASSERT_TRUE(world->run_until_agreed(30s)) << world->disagreement();
        world->run_for(2500ms);
    }
    /// On all nodes.
    bool are_removed_within(const Nodes& nodes, Duration limit) {
        return world->run_until(
            [&] { return std::ranges::all_of(nodes, [this](std::size_t node) { return !is_member(node); }); },
            limit);
    }
    bool is_member(std::size_t node) {
        return std::ranges::any_of(world->running(), [&](std::size_t viewer) {
            return viewer != node && at(viewer).snapshot().state->latest().has_member(*at(node).identity);
        });
    }
    void expect_all_to_stay() {
        world->run_for(10s);
        EXPECT_EQ(world->running().size(), world->size());
        EXPECT_TRUE(world->agreed()) << world->disagreement();
    }
    World::Node& at(std::size_t node) { return (*world)[node]; }
    std::int64_t metric(std::size_t node, std::string_view name) {
        return at(node).runtime->metrics().value(name);
    }
    std::int64_t silent(std::size_t node) { return metric(node, "transport.connections.silent"); }

    WorldOptions options{.seed_nodes = 2, .keep_events = false};
    std::optional<World> world;
};

TEST_F(Exits, AreActedOnAtOnceAlsoForTheLeaderAndWhereItIsNoWitness) {
    for (const std::size_t nodes : {3U, 5U, 24U})
        for (const std::size_t victim : {0U, 2U}) {
            SCOPED_TRACE(testing::Message() << victim << " of " << nodes);
            form(nodes);
            world->crash(victim);
            ASSERT_TRUE(are_removed_within({victim}, at_once));
            const std::size_t leader = world->find(at(1).snapshot().leader.value().address()).value();
            const auto decisions = at(leader).daemon().decisions();
            ASSERT_EQ(decisions.size(), 1U);
            EXPECT_THAT(decisions.front()->to_line(), testing::HasSubstr("have exited"));
        }
}

TEST_F(Exits, AreNoticedAlthoughUnreadBytesResetAllLinks) {
    form(5);
    world->pause(4, 1s);
    for (const std::size_t sender : {0U, 1U, 2U, 3U})
        ASSERT_EQ(at(sender).node->tell(at(4).node->actor("/user/any"), text("unread")), TellResult::Queued);
    world->run_for(10ms);
    world->crash(4);
    EXPECT_TRUE(are_removed_within({4}, at_once));
}

TEST_F(Exits, AreNoticedWithTlsAndIoLoops) {
    options.config.transport.io_loops = 2;
    options.config.transport.tls.mode = Tls::Require;
    options.config.transport.tls.credentials =
        tls::Credentials::of_secrets("1 " + std::string(64, 'a')).value();
    form(4);
    world->crash(3);
    EXPECT_TRUE(are_removed_within({3}, at_once));
}

TEST_F(Exits, OfAnyTwoOfFiveAtOnceLeaveEachTwoWitnesses) {
    for (const Nodes& victims : {Nodes{0, 1}, Nodes{1, 4}, Nodes{3, 4}}) {
        form(5);
        for (const std::size_t victim : victims) world->crash(victim);
        EXPECT_TRUE(are_removed_within(victims, at_once)) << victims.front();
    }
}

TEST_F(Exits, RightAfterARemovalAndSoonAfterARestartAreActedOnAtOnce) {
    form(5);
    for (const std::size_t victim : {4U, 3U}) {
        world->crash(victim);
        ASSERT_TRUE(are_removed_within({victim}, at_once));
    }
    for (const std::size_t node : {3U, 4U}) world->start(node);
    settle();
    world->crash(4);
    EXPECT_TRUE(are_removed_within({4}, at_once));
}

TEST_F(Exits, OfTwoOfThreeASecondApartStopNobodyIfBothRestart) {
    options.seed_nodes = 3;
    for (const Nodes& order : {Nodes{2, 0}, Nodes{2, 1}, Nodes{0, 1}}) {
        SCOPED_TRACE(testing::PrintToString(order));
        form(3);
        for (const std::size_t victim : order) {
            world->restart(victim, 2s);
            world->run_for(1100ms);
        }
        world->run_for(2s);
        ASSERT_TRUE(world->run_until_agreed(10s)) << world->disagreement();
        EXPECT_EQ(world->running().size(), 3U);
    }
}

TEST_F(Exits, EndNoElectorOfTwo) {
    form(3);
    world->crash(2);
    ASSERT_TRUE(are_removed_within({2}, at_once));
    world->crash(1);
    EXPECT_FALSE(are_removed_within({1}, 19s));
    EXPECT_EQ(silent(0), 0);
}

TEST_F(Exits, NeedTwoWitnesses) {
    form(3, {1});
    ASSERT_EQ(silent(2), 1);
    world->crash(2);
    EXPECT_FALSE(are_removed_within({2}, not_early));
    EXPECT_TRUE(are_removed_within({2}, 500ms));
}

TEST_F(Exits, AreNoticedByANewMonitorAlthoughDialsToAnotherOneKeepFailing) {
    form(4, {1});
    world->run_for(3min);
    world->crash(3);
    ASSERT_TRUE(are_removed_within({3}, at_once));
    world->start(3);
    settle();
    world->crash(2);
    EXPECT_TRUE(are_removed_within({2}, at_once));
}

TEST_F(Exits, AreNotInferredForAMemberWhoseCrashAfterIsRaisedOrOff) {
    for (const std::chrono::seconds after : {0s, 5s}) {
        options.configure = [after](std::size_t node, RemoteAdapterConfig& config) {
            if (node == 4) config.daemon.sbr.value().crash_after = after;
        };
        form(5);
        world->crash(4);
        EXPECT_FALSE(are_removed_within({4}, not_early));
        EXPECT_TRUE(are_removed_within({4}, 500ms));
    }
}

TEST_F(Exits, AreNotInferredFromARestartingProxy) {
    form(5, {4});
    EXPECT_EQ(silent(4), 0);
    world->set_proxy(4, Proxy::Refuses);
    world->run_for(2s);
    world->set_proxy(4, Proxy::Transparent);
    expect_all_to_stay();
}

TEST_F(Exits, AreNotInferredFromARejectingFirewallAndAreNoticedAgainAfterIt) {
    form(4);
    world->links().reject(std::vector{world->host(3)},
                          std::vector{world->host(0), world->host(1), world->host(2)});
    for (const std::size_t other : {0U, 1U, 2U}) world->reset_connections(3, other);
    world->run_for(1500ms);
    world->heal();
    expect_all_to_stay();
    world->crash(3);
    EXPECT_TRUE(are_removed_within({3}, at_once));
}

TEST_F(Exits, CostEachNodeThreeConnectionsThatAreOpenedOnceAndClosedAtALeave) {
    form(5);
    const std::int64_t dials = metric(4, "net.connect.opened");
    world->run_for(3min);
    EXPECT_EQ(metric(4, "net.connect.opened"), dials);
    for (const std::size_t node : world->running()) EXPECT_EQ(silent(node), 3);

    for (const std::size_t leaver : {4U, 3U}) {
        world->leave(leaver);
        ASSERT_TRUE(world->run_until([&] { return !at(leaver).running(); }, 30s));
        EXPECT_EQ(at(leaver).log->count("transport.shutdown.late"), 0U);
    }
    settle();
    for (const std::size_t node : world->running()) EXPECT_EQ(silent(node), 2);
}

TEST_F(Exits, CostNoDescriptorOfAMonitorThatLacksThem) {
    for (const unsigned io_loops : {0U, 2U}) {
        SCOPED_TRACE(io_loops);
        options.config.transport.io_loops = io_loops;
        form(3);
        world->reset_connections(0, 2);
        world->run_for(50ms); // for the link
        ASSERT_EQ(silent(2), 1);

        // The shortage begins between the accept and the Hello, because the simulator has no spares.
        const std::int64_t accepted = metric(0, "net.accept.opened");
        ASSERT_TRUE(world->run_until([&] { return metric(0, "net.accept.opened") > accepted; }, 2s));
        set_lacks_descriptors(world->network(), world->host(0), true);
        world->run_for(500ms);
        EXPECT_EQ(silent(2), 1);

        set_lacks_descriptors(world->network(), world->host(0), false);
        world->run_for(3s);
        EXPECT_EQ(silent(2), 2);
    }
}

TEST_F(Exits, CostANodeBehindAProxyFewerAndFewerDials) {
    form(4, {3});
    world->run_for(3min);
    const std::int64_t dials = metric(3, "net.connect.opened");
    world->run_for(2min);
    EXPECT_LE(metric(3, "net.connect.opened") - dials, 3);
}

} // namespace
} // namespace muster::sim::exit_test
