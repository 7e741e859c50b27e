// SPDX-License-Identifier: Apache-2.0
// The successor of a downed node (protocol.md §5.11).
#include "bootstrap_support.hpp"

#include "node/node_internals.hpp"
#include <array>
#include <muster/node/discovery.hpp>
#include <muster/sim/world/checker.hpp>

namespace muster::test {
namespace {

struct FixedDiscovery final : Discovery {
    std::string name() const override { return "fixed"; }
    net::Task<Nodes> lookup(net::Runtime&, Address, Instant) override { co_return nodes; }
    std::vector<DiscoveredNode> nodes;
};

struct Rejoining : Bootstrap {
    void launch(std::size_t host, const std::shared_ptr<const FormerCluster>& former = nullptr) {
        at[host] = &start(host, [&](RemoteAdapterConfig& config) {
            config.daemon.former_cluster = former;
            config.daemon.discovery = discovery;
            if (discovery || has_no_seeds) config.daemon.cluster.seed_nodes.clear();
        });
    }
    void form(std::size_t count) {
        for (std::size_t host = 0; host < count; ++host) launch(host);
        ASSERT_TRUE(agree(world.all()));
    }
    std::shared_ptr<const FormerCluster> await_stop(std::size_t host) {
        EXPECT_TRUE(world.run_until([&] { return at[host]->stopped.has_value(); }));
        return NodeInternals{*at[host]->node}.former_cluster();
    }
    /// As run_service() does.
    void restart_when_downed(const std::vector<std::size_t>& hosts) {
        for (const std::size_t host : hosts) {
            const auto former = await_stop(host);
            ASSERT_NE(former, nullptr);
            at[host]->kill();
            launch(host, former);
        }
    }
    bool stays_outside(std::size_t host) {
        return !world.run_until([&] { return at[host]->snapshot().joined; }, 90s);
    }
    bool has_logged(std::size_t host, const std::string& text) const {
        return std::ranges::any_of(at[host]->log->records(), [&](const LogRecord& record) {
            return record.code == "cluster.rejoin.waiting" &&
                   record.to_line().find(text) != std::string::npos;
        });
    }
    /// All three stop, and then two of them, which are enough for bootstrap-expect, meet first.
    void expect_one_cluster_after_all_were_downed() {
        form(3);
        cut({0});
        cut({1});
        restart_when_downed({0, 1, 2});
        world.heal();
        cut({2});
        EXPECT_TRUE(stays_outside(0));

        world.heal();
        EXPECT_TRUE(agree({at[0], at[1], at[2]}, 30s));
        for (const std::size_t host : {0, 1, 2})
            EXPECT_EQ(metric(*at[host], "cluster.join.self"), host == 0 ? 1 : 0);
    }

    std::array<SimNode*, 5> at{};
    std::shared_ptr<FixedDiscovery> discovery;
    bool has_no_seeds = false;
};

TEST_F(Rejoining, AMinorityWithAllSeedsFormsNoSecondCluster) {
    form(5);
    cut({0, 1});
    restart_when_downed({0, 1});
    EXPECT_TRUE(stays_outside(0));
    world.heal();
    EXPECT_TRUE(agree({at.begin(), at.end()}, 30s));
}

TEST_F(Rejoining, ARefusedConnectionConfirmsNothingAndTheNodeSaysWhomItWaitsFor) {
    seeds = {world.address_of(0)};
    form(3);
    at[1]->kill();
    at[2]->kill();
    restart_when_downed({0});
    launch(1);
    at[0]->daemon().join(world.address_of(0));
    EXPECT_TRUE(stays_outside(0));
    EXPECT_TRUE(has_logged(0, world.address_of(2).host_port()));
    EXPECT_FALSE(has_logged(0, world.address_of(1).host_port()));

    std::vector<BootstrapHold> holds;
    at[0]->daemon().not_converged_report([&](const ConvergenceReport& why) { holds = why.bootstrap_holds; });
    run_for(1s);
    ASSERT_EQ(holds.size(), 1U);
    EXPECT_EQ(holds[0].node, world.address_of(2));

    launch(2);
    EXPECT_TRUE(agree({at[0], at[1], at[2]}));
}

TEST_F(Rejoining, AnOldConfirmationDoesNotCount) {
    form(3);
    at[1]->kill();
    at[2]->kill();
    restart_when_downed({0});
    launch(2);
    run_for(5s);
    cut({2});
    run_for(5s);
    launch(1);
    EXPECT_TRUE(stays_outside(0));
}

TEST_F(Rejoining, BootstrapsOnceEveryVoterIsInNoCluster) { expect_one_cluster_after_all_were_downed(); }

TEST_F(Rejoining, NeedsEveryVoterBesideBootstrapExpect) {
    expect = 2;
    expect_one_cluster_after_all_were_downed();
}

TEST_F(Rejoining, NeedsEveryVoterWithDiscovery) {
    expect = 2;
    discovery = std::make_shared<FixedDiscovery>();
    for (const std::size_t host : {0, 1, 2})
        discovery->nodes.push_back({*world.address_of(host).host, World::port});
    expect_one_cluster_after_all_were_downed();
}

TEST_F(Rejoining, DoesNotSupportTheBootstrapOfANewProcessInAMinority) {
    expect = 2;
    form(5);
    cut({0, 1});
    restart_when_downed({1});
    at[0]->kill();
    launch(0);
    EXPECT_TRUE(stays_outside(0));
}

TEST_F(Rejoining, AlsoWaitsForTheVotersThatItsOwnVotersWaitFor) {
    form(3);
    cut({0});
    restart_when_downed({0});
    for (const std::size_t host : {3, 4}) launch(host);
    ASSERT_TRUE(agree({at[1], at[2], at[3], at[4]}, 60s));
    at[2]->daemon().leave(world.address_of(2));
    await_stop(2);
    at[2]->kill();
    ASSERT_TRUE(agree({at[1], at[3], at[4]}));

    // The first seed knows only 1 and 2. Both come to be in no cluster, while 3 and 4 run on.
    cut({1});
    cut({2});
    restart_when_downed({1});
    launch(2);
    world.heal();
    cut({0, 1, 2});
    EXPECT_TRUE(stays_outside(0));
    EXPECT_TRUE(has_logged(0, world.address_of(3).host_port()));

    world.heal();
    EXPECT_TRUE(agree({at.begin(), at.end()}, 30s));
}

TEST_F(Rejoining, AdvisesNoBootstrapWhileAFormerVoterIsInAnotherCluster) {
    form(3);
    cut({0});
    await_stop(0);
    at[1]->kill();
    at[2]->kill();
    start(2, [&](RemoteAdapterConfig& config) { config.daemon.cluster.seed_nodes = {world.address_of(2)}; });
    world.heal();
    restart_when_downed({0});
    run_for(20s);
    EXPECT_TRUE(has_logged(0, "a cluster runs"));
    EXPECT_FALSE(has_logged(0, "muster bootstrap"));
}

TEST_F(Rejoining, JoinsAFormerVoterWithoutAnySeed) {
    form(3);
    cut({2});
    has_no_seeds = true;
    restart_when_downed({2});
    world.heal();
    EXPECT_TRUE(agree({at[0], at[1], at[2]}, 30s));
}

TEST_F(Rejoining, AClusterThatHasYieldedDoesNotFormAgain) {
    lose_first_seed_in_partition();
    launch(0);
    launch(4);
    ASSERT_TRUE(agree({at[0], at[4]}));
    world.heal();
    await_stop(0);
    cut({0, 4});
    restart_when_downed({0, 4});
    EXPECT_TRUE(stays_outside(0));
}

TEST_F(Rejoining, ADownCommandIsFinal) {
    form(5);
    at[1]->daemon().down(world.address_of(4));
    EXPECT_EQ(await_stop(4), nullptr);
    at[3]->daemon().down(world.address_of(3));
    EXPECT_EQ(await_stop(3), nullptr);

    at[4]->kill();
    launch(4);
    run_for(20s);
    EXPECT_TRUE(world.agree({at[0], at[1], at[2], at[4]})) << "a new process may join";
}

TEST_F(Rejoining, ADownCommandIsFinalAlthoughItsNodeIsPreemptedAfterTheFirstWrite) {
    form(3);
    run_for(1s);
    int writes = 0;
    world.network.on_trace([&](const sim::TraceEvent& event) {
        if (event.payload.empty() || event.segment.from != at[1]->host) return;
        if (++writes == 2) at[1]->runtime->spend(500ms); // delays this write too
    });
    at[1]->daemon().down(world.address_of(2));
    EXPECT_EQ(await_stop(2), nullptr);
    EXPECT_GE(writes, 2);
    world.network.on_trace({});
}

TEST(DownCommand, IsFinalAlthoughTheLinkToItsMemberIsSlow) {
    sim::World world({.seed = 1, .nodes = 5});
    world.start_all();
    ASSERT_TRUE(world.run_until_agreed(30s));
    world.links().set(world.host(1), world.host(4), {.delay = {.min = 80ms}});
    world.checker().condemned(4);
    world[1].daemon().down(world[4].address);
    ASSERT_TRUE(world.run_until([&] { return world[4].snapshot().shutdown_reason.has_value(); }, 10s));
    EXPECT_TRUE(NodeInternals{*world[4].node}.is_downed_by_operator());
}

TEST_F(Rejoining, ADownCommandWaitsOnlyForAMemberThatMayStillReply) {
    form(5);
    const auto is_applied_within = [&](std::size_t host, Duration time) {
        const std::size_t before = at[0]->log->count("cluster.down");
        at[0]->daemon().down(world.address_of(host));
        return world.run_until([&] { return at[0]->log->count("cluster.down") > before; }, time);
    };
    EXPECT_TRUE(is_applied_within(4, 10ms)) << "it sends the receipt";
    at[3]->kill();
    EXPECT_TRUE(is_applied_within(3, 10ms)) << "it refuses the connection";
    cut({2});
    EXPECT_TRUE(is_applied_within(2, 360ms)) << "it is silent for the acceptable pause";
}

TEST_F(Rejoining, ANodeThatStopsAppliesItsWaitingDownCommandFirst) {
    form(3);
    cut({2});
    at[0]->daemon().down(world.address_of(2));
    at[0]->daemon().shutdown();
    run_for(10ms);
    EXPECT_EQ(at[0]->log->count("cluster.down"), 1U);
}

TEST_F(Rejoining, ANodeThatHasMissedItsDownCommandLeavesAgain) {
    form(3);
    cut({2});
    at[1]->daemon().down(world.address_of(2));
    restart_when_downed({2});
    world.heal();
    EXPECT_EQ(await_stop(2), nullptr);
    EXPECT_TRUE(NodeInternals{*at[2]->node}.is_downed_by_operator());
    EXPECT_TRUE(agree({at[0], at[1]}));
}

TEST_F(Rejoining, ANodeThatAnOperatorHasDownedBeforeItsWelcomeLeavesAgain) {
    form(3);
    launch(3);
    const UniqueAddress former = at[3]->unique_address();
    ASSERT_TRUE(world.run_until([&] { return at[3]->log->count("cluster.join.asking") != 0; }));
    run_for(1us); // the Join is on its way, and still arrives
    cut({3});
    run_for(2s);
    ASSERT_TRUE(at[1]->snapshot().state->latest().has_member(former));
    at[1]->daemon().down(former.address());
    ASSERT_TRUE(agree({at[0], at[1], at[2]}));
    run_for(30s); // until the connection that holds the Welcome has ended
    ASSERT_FALSE(at[3]->snapshot().joined);

    world.heal();
    EXPECT_EQ(await_stop(3), nullptr);
    EXPECT_EQ(at[3]->log->count("cluster.join.removed"), 1U);
    EXPECT_EQ(at[3]->log->count("cluster.rejoin.refused"), 1U);
    EXPECT_TRUE(NodeInternals{*at[3]->node}.is_downed_by_operator());
    EXPECT_TRUE(agree({at[0], at[1], at[2]}));
}

TEST_F(Rejoining, ALeaveIsFinalAlthoughTheNodeIsDownedMeanwhile) {
    form(5);
    cut({3, 4});
    at[3]->daemon().leave(world.address_of(4));
    run_for(2s);
    at[3]->daemon().shutdown();
    for (const std::size_t host : {3, 4}) {
        EXPECT_EQ(await_stop(host), nullptr);
        EXPECT_EQ(at[host]->stopped, ShutdownReason::Downed);
    }
}

} // namespace
} // namespace muster::test
