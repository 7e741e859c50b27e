// SPDX-License-Identifier: Apache-2.0
// The ways to a second cluster in guarantees.md that need an operator, a wrong discovery source or other
// settings. In each history two clusters run the same shards, and they end as one when they meet.
#include "../../support/own_majority.hpp"
#include "expectations.hpp"
#include <gtest/gtest.h>
#include <muster/node/discovery.hpp>

namespace muster::histories {
namespace {

using namespace std::chrono_literals;

testing::AssertionResult heals_two_clusters(const Outcome& outcome) {
    if (outcome.second_owner_for > Millis{} && outcome.has_recovered()) return testing::AssertionSuccess();
    return testing::AssertionFailure() << outcome.log;
}

TEST(SecondCluster, FormsIfAnOperatorConfirmsThatTheOtherSideOfACutIsOff) {
    Player player{ClusterSetup{}};
    sim::World& world = player.world();
    apply_all(player, "0:cut:2:70");
    player.advance_to(50s);
    ASSERT_FALSE(world[2].snapshot().joined);

    world[2].daemon().force_bootstrap({world[0].address, world[1].address},
                                      [](const result<ForcedBootstrap>&) {});
    EXPECT_TRUE(heals_two_clusters(player.finish()));
}

/// A younger cluster admits the delayed Join of a node that has joined the older cluster meanwhile.
void expect_yield_after_delayed_join(PlayOptions options) {
    Player player{ClusterSetup{}, std::move(options)};
    sim::World& world = player.world();
    world.partition({2});
    player.advance_to(50s);
    world[2].daemon().force_bootstrap({world[0].address, world[1].address},
                                      [](const result<ForcedBootstrap>&) {});
    ASSERT_TRUE(world.run_until([&] { return world[2].snapshot().joined; }, 10s));

    // Node 3 first reaches only the younger cluster. That one stalls before it has read the Join.
    world.rejoin({2});
    world.partition({0, 1});
    world.links().set(world.host(3), world.host(2), {.delay = {.min = 20ms}});
    apply_all(player, "60:start:3");
    ASSERT_TRUE(world.run_until([&] { return world[3].log->count("cluster.join.asking") != 0; }, 10s));
    world.pause(2, 20s);
    world.rejoin({0, 1});
    ASSERT_TRUE(world.run_until([&] { return world[3].snapshot().joined; }, 20s));

    const std::shared_ptr<MemoryLogSink> younger = world[2].log;
    const std::size_t admitted = younger->count("cluster.join.admitted");
    EXPECT_TRUE(heals_two_clusters(player.finish()));
    EXPECT_EQ(younger->count("cluster.join.admitted"), admitted + 1) << "the delayed Join";
    EXPECT_EQ(younger->count("cluster.split.yielded"), 1U);
}

TEST(SecondCluster, YieldsAlthoughItHasAdmittedAMemberOfTheOlderCluster) {
    expect_yield_after_delayed_join({});
}

TEST(SecondCluster, YieldsAlthoughItCanPromoteAMemberOfTheOlderClusterWithoutAnElectorate) {
    const auto without_electorate = [](std::size_t, RemoteAdapterConfig& config) {
        muster::test::keep_no_electorate(config.daemon);
    };
    expect_yield_after_delayed_join({.configure = without_electorate});
}

TEST(SecondCluster, FormsIfAFirstSeedThatNeedsNoOtherNodeRestartsBehindACut) {
    const auto expect_one = [](std::size_t, RemoteAdapterConfig& config) {
        config.daemon.cluster.bootstrap_expect = 1;
    };
    EXPECT_TRUE(heals_two_clusters(play(parse_history("0:cut:0:30 1:crash:0:1"), {.configure = expect_one})));
}

struct EditableSource final : Discovery {
    std::string name() const override { return "editable"; }
    net::Task<Nodes> lookup(net::Runtime&, Address, Instant) override { co_return nodes; }
    DiscoveryCoverage node_coverage() const noexcept override { return coverage; }

    std::vector<DiscoveredNode> nodes;
    DiscoveryCoverage coverage = DiscoveryCoverage::Partial;
};

class SecondClusterWithDiscovery : public testing::Test {
protected:
    /// Forms a cluster of three nodes. The source lists a machine from its first start on.
    Player form_cluster() {
        const auto configure = [this](std::size_t, RemoteAdapterConfig& config) {
            ClusterSettings& cluster = config.daemon.cluster;
            if (source_->nodes.empty())
                for (const Address& seed : cluster.seed_nodes) list(seed);
            cluster.seed_nodes.clear();
            cluster.bootstrap_expect_all = source_->coverage != DiscoveryCoverage::Partial;
            if (cluster.bootstrap_expect_all) cluster.bootstrap_expect = 0;
            cluster.discovery_terminating_timeout = terminating_timeout_;
            config.daemon.discovery = source_;
        };
        return Player{ClusterSetup{}, {.configure = configure}};
    }
    void expect_all() { source_->coverage = DiscoveryCoverage::CompleteAndCurrent; }
    void list(const Address& node) { source_->nodes.push_back({node.host.value(), node.port.value()}); }
    void unlist(const Address& node) {
        std::erase(source_->nodes, DiscoveredNode{node.host.value(), node.port.value()});
    }

    std::shared_ptr<EditableSource> source_ = std::make_shared<EditableSource>();
    std::optional<Millis> terminating_timeout_;
};

/// Node 1 is cut off while node 0 restarts. It wins the tie against node 2, and goes on alone.
constexpr std::string_view lone_survivor = "0:leave:0:3 1.5:cut:1:90";

TEST_F(SecondClusterWithDiscovery, FormsUnderExpectAllOnceALoneSurvivorIsUnlisted) {
    expect_all();
    Player player = form_cluster();
    apply_all(player, lone_survivor);
    player.advance_to(60s);
    ASSERT_FALSE(player.world()[0].snapshot().joined);

    unlist(player.world()[1].address);
    player.advance_to(80s);
    list(player.world()[1].address);
    EXPECT_TRUE(heals_two_clusters(player.finish()));
}

TEST_F(SecondClusterWithDiscovery, FormsOnceALoneSurvivorHasBeenTerminatingForTheTimeout) {
    expect_all();
    terminating_timeout_ = 30s;
    Player player = form_cluster();
    apply_all(player, lone_survivor);
    player.advance_to(40s);
    source_->nodes[1].is_terminating = true;
    player.advance_to(69s);
    ASSERT_FALSE(player.world()[0].snapshot().joined);

    player.advance_to(85s);
    source_->nodes[1].is_terminating = false;
    EXPECT_TRUE(heals_two_clusters(player.finish()));
}

TEST_F(SecondClusterWithDiscovery, FormsIfANodeIsCutOffAsItBootstrapsAndIsThenReplacedInTheList) {
    Player player = form_cluster();
    sim::World& world = player.world();
    // On these slow links, the cut comes before the others have heard that node 0 is a member.
    for (const std::size_t other : {1U, 2U})
        world.links().set(world.host(other), world.host(0), {.delay = {.min = 20ms}});
    apply_all(player, "0:crash:0-2:1");
    ASSERT_TRUE(world.run_until([&] { return world[0].running() && world[0].snapshot().joined; }, 10s));
    world.partition({0});

    list(world[3].address);
    apply_all(player, "10:start:3");
    player.advance_to(80s);
    unlist(world[0].address);
    player.advance_to(89s);
    ASSERT_FALSE(world[1].snapshot().joined);
    player.advance_to(100s);

    list(world[0].address);
    world.rejoin({0});
    // Node 0 now gets Joins from before the cut, whose senders have joined the other cluster meanwhile.
    EXPECT_TRUE(heals_two_clusters(player.finish()));
}

TEST_F(SecondClusterWithDiscovery, FormsOnceAMemberThatHasStoppedReplyingIsUnlistedForAMinute) {
    Player player = form_cluster();
    sim::World& world = player.world();
    apply_all(player, "0:leave:0 5:leave:1");
    // On this slow link, the cut falls between the handshake and the member's reply.
    const sim::LinkFaults slow{.delay = {.min = 20ms}};
    world.links().set(world.host(0), world.host(2), slow);
    world.links().set(world.host(2), world.host(0), slow);
    apply_all(player, "10:start:0");
    world.run_for(90ms);
    world.partition({2});

    list(world[3].address);
    apply_all(player, "11:start:1,3");
    player.advance_to(15s);
    unlist(world[2].address);
    player.advance_to(65s);
    EXPECT_FALSE(world[0].snapshot().joined);
    player.advance_to(100s);

    list(world[2].address);
    world.rejoin({2});
    EXPECT_TRUE(heals_two_clusters(player.finish()));
}

} // namespace
} // namespace muster::histories
