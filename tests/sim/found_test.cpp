// SPDX-License-Identifier: Apache-2.0
/// Small scenarios that once broke an invariant (found.md). A defect that a unit test can show as shortly has
/// its test there.
#include "../simulation/scenario.hpp"
#include <algorithm>
#include <gtest/gtest.h>
#include <muster/sim/world.hpp>
#include <string_view>

namespace muster::sim::test {
namespace {

void expect_holds(std::string_view json) {
    const auto scenario = Scenario::from_json(json);
    ASSERT_TRUE(scenario.has_value()) << scenario.error().message();
    const Outcome outcome = run(*scenario);
    EXPECT_TRUE(outcome.ok()) << *outcome.broken << ": " << outcome.detail;
}

TEST(Found, WhoStartsWhereNobodyListenedIsAnsweredAtOnce) {
    expect_holds(
        R"({"seed": 1000001806, "nodes": 12, "seed_nodes": 1, "data_centers": 1, "strategy": )"
        R"("keep-referee", "stable_after_ms": 1000, "unstable_guard": false, "distance": )"
        R"("lan", "tells_per_second": 1, "fault_time_ms": 51593, "quiet_ms": 15000, "faults": [{"at_ms": )"
        R"(41675, "kind": "leave", "nodes": [2, 6, 7, 8, 11], "length_ms": 9918}]})");
}

TEST(Found, NothingArrivesBehindABreakOfItsConnection) {
    expect_holds(
        R"({"seed": 1000004697, "nodes": 10, "seed_nodes": 1, "data_centers": 2, "strategy": "none", )"
        R"("stable_after_ms": 3000, "unstable_guard": false, "distance": "lan", )"
        R"("tells_per_second": 3, "fault_time_ms": 56005, "quiet_ms": 15000, "faults": [{"at_ms": 32203, )"
        R"("kind": "down", "nodes": [1, 2]}, {"at_ms": 38234, "kind": "slow", "nodes": [0, 1, 2], )"
        R"("length_ms": 13552, "amount": 2492000000}, {"at_ms": 38348, "kind": "pause", "nodes": [3, 4, )"
        R"(7, 8, 9], "length_ms": 17657}, {"at_ms": 49991, "kind": "break", "nodes": [1, 2, 3, 4, 5, 6, )"
        R"(8], "length_ms": 192, "amount": 133626}]})");
}

TEST(Found, WhatIsLeftOnALostConnectionIsNotTaken) {
    expect_holds(R"({"seed": 3000011754, "nodes": 5, "seed_nodes": 2, "data_centers": 1, "strategy)"
                 R"(": "keep-oldest", "stable_after_ms": 3000, "unstable_guard": false,)"
                 R"( "detection": "lan", "distance": "lan", "tells_per_second": 10, "fault_)"
                 R"(time_ms": 85100, "quiet_ms": 15000, "faults": [{"at_ms": 82197, "kind": "slow")"
                 R"(, "nodes": [1, 2, 3, 4], "length_ms": 2903, "amount": 3057000000}]})");
}

/// The others, who have no connection with node 4 yet, once waited for its first heartbeat until after they
/// had decided.
TEST(Found, ASplitRightAfterAJoinLeavesOneSide) {
    using namespace std::chrono_literals;
    for (const std::uint64_t seed : {1, 2, 3, 4}) {
        WorldOptions options{.seed = seed, .nodes = 5, .check = false};
        options.configure = [](std::size_t, RemoteAdapterConfig& config) {
            config.daemon.sbr->strategy = "keep-oldest";
            config.daemon.sbr->stable_after = 2s;
        };
        World world{std::move(options)};
        for (std::size_t i = 0; i < 4; ++i) world.start(i);
        ASSERT_TRUE(world.run_until_agreed(30s));
        world.run_for(5s);
        world.start(4);
        ASSERT_TRUE(world.run_until_agreed(30s));
        world.partition({0, 4});
        world.run_for(30s);
        const std::vector<std::size_t> living = world.running();
        const auto left = std::ranges::count_if(living, [](std::size_t i) { return i == 0 || i == 4; });
        EXPECT_TRUE(left == 0 || left == static_cast<std::ptrdiff_t>(living.size())) << "seed " << seed;
    }
}

/// A monitor whose neighbours are lost gets new ones. The smaller side once decided before it missed those.
TEST(Found, WhoIsMissedLateStaysWithNeitherSide) {
    expect_holds(R"({"seed": 3011000749, "nodes": 12, "seed_nodes": 2, "data_centers": 1, "strategy)"
                 R"(": "keep-majority", "stable_after_ms": 1000, "unstable_guard": false,)"
                 R"( "detection": "lan", "distance": "wan", "tells_per_second": 1, "fault_)"
                 R"(time_ms": 75000, "quiet_ms": 15000, "faults": [{"at_ms": 28315, "kind": "start")"
                 R"(, "nodes": [11]}, {"at_ms": 31735, "kind": "partition", "nodes": [1, 2, 3, 4, 5, )"
                 R"(6, 9, 10, 11], "length_ms": 42000}]})");
}

/// Node 0, the referee, is cut off, and 2 and 3 cannot reach each other. The others once downed these three,
/// and lived on beside the referee.
TEST(Found, ASplitBesideABrokenLinkLeavesOneSide) {
    expect_holds(R"({"seed": 1, "nodes": 7, "seed_nodes": 2, "data_centers": 1, "strategy": )"
                 R"("keep-referee", "stable_after_ms": 3000, "unstable_guard": false,)"
                 R"( "detection": "lan", "distance": "lan", "tells_per_second": 1, )"
                 R"("fault_time_ms": 110000, "quiet_ms": 15000, "faults": [{"at_ms": 30000, "kind": )"
                 R"("partition", "nodes": [0], "length_ms": 70000}, {"at_ms": 30500, "kind": )"
                 R"("partition", "nodes": [2], "others": [3], "length_ms": 70000}]})");
}

TEST(Found, NodesThatResumeInTurnAfterAFreezeAllStay) {
    expect_holds(
        R"({"seed": 6100149, "nodes": 3, "seed_nodes": 2, "data_centers": 1, "strategy": "keep-oldest",)"
        R"( "stable_after_ms": 7000, "unstable_guard": false, "detection": "lan", )"
        R"("distance": "lan", "tells_per_second": 0, "fault_time_ms": 45790, "quiet_ms": 30000, )"
        R"("faults": [{"at_ms": 34319, "kind": "freeze", "nodes": [1, 2, 0], "others": [0, 1, 2], )"
        R"("length_ms": 11471, "amount": 804000000}]})");
}

TEST(Found, ABootstrapRequestWaitsForTheOtherSeedsNacks) {
    expect_holds(
        R"({"seed": 6101155, "nodes": 9, "seed_nodes": 9, "data_centers": 1, "strategy": "keep-)"
        R"(majority", "stable_after_ms": 10000, "unstable_guard": false, "detection": )"
        R"("lan", "distance": "heavy-tail", "tells_per_second": 1, "idle_timeout_ms": 500, )"
        R"("supervisor_ms": 3245, "bootstrap_expect": 5, "fault_time_ms": 43906, "quiet_ms": 60000, )"
        R"("faults": [{"at_ms": 6550, "kind": "start", "nodes": [2]}, {"at_ms": 6575, "kind": "start", )"
        R"("nodes": [6]}, {"at_ms": 17614, "kind": "start", "nodes": [5]}, {"at_ms": 17654, "kind": )"
        R"("start", "nodes": [1]}, {"at_ms": 17680, "kind": "start", "nodes": [3]}, {"at_ms": 21230, )"
        R"("kind": "start", "nodes": [0]}]})");
}

TEST(Found, ACorruptHelloEndsNoSession) {
    expect_holds(
        R"({"seed": 7000141, "nodes": 2, "seed_nodes": 2, "data_centers": 2, "strategy": "keep-)"
        R"(majority", "stable_after_ms": 3000, "unstable_guard": false, "detection": )"
        R"("lan", "distance": "metro", "tells_per_second": 3, "idle_timeout_ms": 646, "fault_time_ms": )"
        R"(120000, "quiet_ms": 30000, "faults": [{"at_ms": 35002, "kind": "stuck", "nodes": [1, 0]}]})");
}

TEST(Found, ANodeThatIsPausedWhileItsTransportClosesLeavesNoTimer) {
    expect_holds(
        R"({"seed": 1175, "nodes": 5, "seed_nodes": 3, "data_centers": 1, "strategy": "static-quorum", )"
        R"("stable_after_ms": 5000, "unstable_guard": false, "detection": "lan", )"
        R"("failover_mixed": true, "distance": "wan", "tells_per_second": 3, "fault_time_ms": 150000, )"
        R"("quiet_ms": 60000, "faults": [{"at_ms": 113873, "kind": "one-way", "nodes": [3], "length_ms": )"
        R"(27943}, {"at_ms": 120513, "kind": "pause", "nodes": [3, 4], "length_ms": 19925}]})");
}

TEST(Found, ALateJoinerThatOutlivesAllOthersIsOfTheirCluster) {
    expect_holds(
        R"({"seed": 1, "nodes": 3, "seed_nodes": 2, "data_centers": 1, "strategy": "keep-oldest", )"
        R"("stable_after_ms": 3000, "unstable_guard": false, "detection": "lan", )"
        R"("distance": "lan", "tells_per_second": 0, "shards": 1, "actors": {"turn_max_ms": 3000, )"
        R"("turn_timeout_ms": 30000, "drills": true, "restarts": false, "idle_timeout_ms": 1000, "store":)"
        R"( true, "store_delay_max_ms": 20, "store_failed_permille": 0, "save_interval_ms": 0}, )"
        R"("fault_time_ms": 12760, "quiet_ms": 1000, "faults": [{"at_ms": 4747, "kind": "partition", )"
        R"("nodes": [0], "length_ms": 5013}, {"at_ms": 6190, "kind": "down", "nodes": [2, 0]}]})");
}

TEST(Found, APausedNonVotingMemberMayOutliveTheRemovalMargin) {
    expect_holds(
        R"({"seed": 512160, "nodes": 6, "seed_nodes": 3, "non_voting": 3, "data_centers": 1, "strategy": )"
        R"("keep-oldest", "stable_after_ms": 7000, "unstable_guard": true, "detection":)"
        R"( "lan", "failover_after_ms": 3600, "distance": "lan", "tells_per_second": 1, "supervisor_ms": )"
        R"(2733, "bootstrap_expect": 2, "fault_time_ms": 112714, "quiet_ms": 60000, "faults": [{"at_ms": )"
        R"(34535, "kind": "partition", "nodes": [0], "others": [1, 2], "length_ms": 58179}, {"at_ms": )"
        R"(70877, "kind": "pause", "nodes": [4, 5], "length_ms": 26435}]})");
}

} // namespace
} // namespace muster::sim::test
