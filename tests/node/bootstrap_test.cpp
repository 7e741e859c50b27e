// SPDX-License-Identifier: Apache-2.0
// Safe bootstrap, with whole nodes (protocol.md §5.3).
#include "bootstrap_support.hpp"

namespace muster::test {
namespace {

TEST_F(Bootstrap, WaitsUntilTheExpectedNodesHaveCommitted) {
    expect = 3;
    start(0);
    start(1);
    run_for(30s);
    EXPECT_FALSE(world[0].snapshot().joined);
    start(4); // not a seed
    EXPECT_TRUE(agree(world.all(), 3s));
}

TEST_F(Bootstrap, NodesThatEachListThemselvesFirstFormOneCluster) {
    expect = 3;
    for (std::size_t i = 0; i < 5; ++i) {
        seeds.clear();
        for (std::size_t k = 0; k < 5; ++k) seeds.push_back(world.address_of((i + k) % 5));
        start(i);
    }
    ASSERT_TRUE(agree(world.all()));
    std::int64_t bootstraps = 0;
    for (SimNode* node : world.all()) bootstraps += metric(*node, "cluster.join.self");
    EXPECT_EQ(bootstraps, 1);
}

TEST_F(Bootstrap, ARestartedMinorityFormsNoClusterAndJoinsAfterTheHeal) {
    expect = 3;
    auto nodes = lose_first_seed_in_partition();
    nodes.insert(nodes.end(), {&start(0), &start(4)});
    run_for(90s);
    EXPECT_FALSE(nodes[3]->snapshot().joined);
    world.heal();
    EXPECT_TRUE(agree(nodes));
}

TEST_F(Bootstrap, ANodeWithBootstrapOffNeitherBootstrapsNorCommits) {
    const auto only_joins = [](RemoteAdapterConfig& config) {
        config.daemon.cluster.bootstrap = false;
        config.daemon.cluster.bootstrap_expect = 0;
    };
    SimNode& first = start(0, only_joins);
    first.daemon().join(first.address());
    run_for(30s);
    EXPECT_FALSE(first.snapshot().joined);
    first.kill();
    expect = 2;
    SimNode& proposer = start(0);
    start(1, only_joins);
    run_for(30s);
    EXPECT_FALSE(proposer.snapshot().joined);
}

TEST_F(Bootstrap, ARestartedSeedIsContactedAndJoinsAlthoughNoOtherSeedRuns) {
    for (std::size_t i = 0; i < 5; ++i) start(i);
    ASSERT_TRUE(agree(world.all()));
    world[0].kill();
    world[1].kill();
    std::vector<SimNode*> nodes{&world[2], &world[3], &world[4]};
    ASSERT_TRUE(agree(nodes, 30s));
    run_for(60s);
    nodes.push_back(&start(0));
    EXPECT_TRUE(agree(nodes));
    EXPECT_EQ(metric(*nodes.back(), "cluster.join.self"), 0);
}

TEST_F(Bootstrap, ASeedThatCannotAnswerBecauseOfStaleDnsHoldsItBack) {
    seeds = {named("first", {4}), world.address_of(1)};
    SimNode& second = start(1);
    second.daemon().join(second.address());
    ASSERT_TRUE(agree({&second}));
    SimNode& first =
        start(0, [](RemoteAdapterConfig& config) { config.transport.advertised_host = "first"; });
    run_for(150s);
    EXPECT_FALSE(first.snapshot().joined);
    named("first", {0});
    EXPECT_TRUE(agree({&first, &second}));
}

std::ptrdiff_t warnings_of_advertised_address(const SimNode& node) {
    const std::string text = "cannot reach this node at its advertised address " + node.address().host_port();
    return std::ranges::count_if(node.log->records(), [&](const LogRecord& record) {
        return record.level == LogLevel::Warning && record.to_line().find(text) != std::string::npos;
    });
}

TEST_F(Bootstrap, ANodeNamesItsAdvertisedAddressOnceSeedsAnswerAndCannotReachIt) {
    named("inner", {4});
    const SimNode& late =
        start(2, [](RemoteAdapterConfig& config) { config.transport.advertised_host = "inner"; });
    run_for(12s);
    EXPECT_EQ(warnings_of_advertised_address(late), 0);
    ASSERT_TRUE(agree({&start(0), &start(1)}));
    run_for(12s);
    EXPECT_GT(warnings_of_advertised_address(late), 0);
}

TEST_F(Bootstrap, OfTwoWaitingSeedsOnlyTheOneWithTheWrongAdvertisedAddressNamesIt) {
    expect = 2;
    seeds = {named("inner", {4}), world.address_of(1)};
    const SimNode& right = start(1);
    run_for(1s);
    const SimNode& wrong =
        start(0, [](RemoteAdapterConfig& config) { config.transport.advertised_host = "inner"; });
    world.network.set_up(world.hosts[4], false);
    run_for(12s);
    EXPECT_GT(warnings_of_advertised_address(wrong), 0);
    EXPECT_EQ(warnings_of_advertised_address(right), 0);
}

TEST_F(Bootstrap, AnIdleMemberDialsAbsentSeedsLessThanOnceASecond) {
    seeds = {world.address_of(0)};
    for (int i = 0; i < 30; ++i) seeds.push_back(named("absent" + std::to_string(i), {4}));
    SimNode& member = start(0);
    ASSERT_TRUE(agree({&member}));
    run_for(6s);
    const std::int64_t before = metric(member, "transport.connects.refused");
    run_for(60s);
    EXPECT_GT(metric(member, "transport.connects.refused"), before);
    EXPECT_LT(metric(member, "transport.connects.refused"), before + 60);
}

TEST_F(Bootstrap, EveryAddressOfASeedIsTriedAndItMayAnswerUnderItsOwn) {
    start(1, [](RemoteAdapterConfig& config) {
        config.transport.cluster_name = "other";
        config.daemon.cluster.seed_nodes.clear();
    });
    seeds = {world.address_of(0)};
    SimNode& seed = start(0);
    seeds = {named("seeds", {1, 0})};
    EXPECT_TRUE(agree({&seed, &start(2)}, 1s));
}

TEST_F(Bootstrap, OneNameForAllNodesFormsOneClusterWithBootstrapExpect) {
    expect = 3;
    seeds = {named("all", {0, 1, 2, 3, 4})};
    for (std::size_t i = 0; i < 5; ++i) start(i);
    EXPECT_TRUE(agree(world.all()));
}

TEST_F(Bootstrap, AFirstSeedJoinsAMemberUnderAnotherNameThatListsItAmongOtherSeeds) {
    seeds = {world.address_of(1), world.address_of(0), world.address_of(4)};
    SimNode& member = start(1);
    ASSERT_TRUE(agree({&member}));
    seeds = {world.address_of(0), named("member", {1})};
    SimNode& first = start(0);
    EXPECT_TRUE(agree({&member, &first}));
    EXPECT_EQ(metric(first, "cluster.join.self"), 0);
}

TEST_F(Bootstrap, AFirstSeedWarnsWhenItBootstrapsBesideAMemberThatMayBeOfAnotherDeployment) {
    seeds = {world.address_of(1), world.address_of(4)};
    SimNode& member = start(1);
    ASSERT_TRUE(agree({&member}));
    seeds = {world.address_of(0), named("member", {1})};
    SimNode& first = start(0);
    ASSERT_TRUE(agree({&first}));
    EXPECT_TRUE(std::ranges::any_of(first.log->records(), [&](const LogRecord& record) {
        const std::string line = record.to_line();
        return line.find("WARNING cluster.join.bootstrap_in_doubt") != std::string::npos &&
               line.find(member.address().host_port()) != std::string::npos;
    }));
}

TEST_F(Bootstrap, AStaleNameDoesNotLeadIntoAnotherDeployment) {
    ASSERT_TRUE(agree({&start(0), &start(1)}));
    seeds = {named("stale", {1}), world.address_of(3)};
    SimNode& foreign = start(2);
    run_for(30s);
    EXPECT_FALSE(foreign.snapshot().joined);
}

} // namespace
} // namespace muster::test
