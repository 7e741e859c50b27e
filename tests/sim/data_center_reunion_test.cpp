// SPDX-License-Identifier: Apache-2.0
/// Data centers find each other again, whichever of their nodes have restarted during a cut (protocol.md
/// §13).
#include <algorithm>
#include <gtest/gtest.h>
#include <muster/sim/world.hpp>

namespace muster::sim::reunion_test {
namespace {

using namespace std::chrono_literals;
using Nodes = std::vector<std::size_t>;

/// The machines with even numbers are in one data center, and the others in a second one.
class ReunionOfDataCenters : public testing::Test {
protected:
    /// One by one, so that a lower number is older.
    void form() {
        for (std::size_t node = 0; node < 6; ++node) {
            world_.start(node);
            if (node == 1) release_second_data_center();
            ASSERT_TRUE(world_.run_until_agreed(30s)) << world_.disagreement();
        }
        world_.run_for(10s);
        world_.partition({1, 3, 5, 7, 9, 11});
    }
    /// Under no-bootstrap a new data center waits for an operator.
    void release_second_data_center() {
        world_.run_for(2s);
        world_[1].daemon().force_bootstrap(
            {world_[2].address, world_[6].address},
            [](const result<ForcedBootstrap>& outcome) { EXPECT_TRUE(outcome && outcome->is_formed); });
    }
    /// The new node joins through `contact`, which need not be a seed.
    void replace(std::size_t old, std::size_t fresh, std::size_t contact) {
        world_.leave(old);
        ASSERT_TRUE(world_.run_until([&] { return !world_[old].running(); }, 30s));
        world_.start(fresh);
        world_.run_for(100ms); // the start of its seed process would replace the join command
        world_[fresh].daemon().join(world_[contact].address);
        const auto is_up = [&] { return world_[fresh].snapshot().self_status() == MemberStatus::Up; };
        ASSERT_TRUE(world_.run_until(is_up, 30s)) << fresh;
    }
    void restart(const Nodes& nodes) {
        for (const std::size_t node : nodes) replace(node, node, (node + 2) % 6);
    }
    void expect_one_cluster_after_the_cut() {
        world_.run_for(30s);
        world_.heal();
        EXPECT_TRUE(world_.run_until_agreed(30s)) << world_.disagreement();
        EXPECT_EQ(world_.running().size(), 6U);
        for (const std::size_t node : world_.running())
            EXPECT_EQ(world_[node].log->count("cluster.join.replaces_incarnation"), 0U) << node;
    }

    WorldOptions options() {
        WorldOptions made{.nodes = 12, .log_level = LogLevel::Info, .keep_events = false};
        made.configure = [this](std::size_t node, RemoteAdapterConfig& config) {
            ClusterSettings& cluster = config.daemon.cluster;
            cluster.multi_dc.self_data_center = node % 2 == 0 ? "default" : "west";
            cluster.multi_dc.cross_dc_connections = monitors_;
            cluster.bootstrap = node == 0 && world_[node].lives == 1;
            cluster.seed_nodes.clear();
            for (const std::size_t seed : node % 2 == 0 ? seeds_ : western_seeds_.value_or(seeds_))
                cluster.seed_nodes.push_back(world_[seed].address);
        };
        return made;
    }

    Nodes seeds_{0, 1};
    std::optional<Nodes> western_seeds_;
    std::uint32_t monitors_ = 5;
    World world_{options()};
};

TEST_F(ReunionOfDataCenters, FollowsARestartOfAllNodes) {
    form();
    restart({0, 1, 2, 3, 4, 5});
    expect_one_cluster_after_the_cut();
}

TEST_F(ReunionOfDataCenters, FollowsAMoveOfAllNodesToNewAddresses) {
    seeds_ = {0, 6};
    form();
    for (std::size_t old = 0; old < 6; ++old) replace(old, old + 6, old + 2);
    expect_one_cluster_after_the_cut();
}

TEST_F(ReunionOfDataCenters, FollowsARestartOfJustTheNodesThatGossipAcross) {
    monitors_ = 1;
    seeds_ = {0};
    form();
    replace(0, 6, 2);
    replace(1, 7, 3);
    expect_one_cluster_after_the_cut();
}

TEST_F(ReunionOfDataCenters, NeedsNoCommonSeedList) {
    western_seeds_ = {1, 0};
    seeds_ = {0, 2};
    form();
    restart({0, 1, 2, 3, 4, 5});
    expect_one_cluster_after_the_cut();
}

} // namespace
} // namespace muster::sim::reunion_test
