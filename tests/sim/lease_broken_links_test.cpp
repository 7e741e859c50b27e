// SPDX-License-Identifier: Apache-2.0
/// With lease-majority, accused members of one side compete for the lease (protocol.md §15.3).
#include "../simulation/scenario.hpp"
#include <gtest/gtest.h>

namespace muster::sim::lease_broken_links_test {
namespace {

using namespace std::chrono_literals;
using Kind = Fault::Kind;

/// Seven nodes, which are restarted when they have been downed.
Scenario with_faults(const std::vector<Fault>& faults) {
    Scenario s;
    s.nodes = 7;
    s.seed_nodes = 3;
    s.bootstrap_expect = 2;
    s.strategy = "lease-majority";
    s.stable_after = 17s;
    s.supervisor = 2s;
    s.orchestrated = s.unstable_guard = s.rejoin = true;
    s.tells_per_second = 0;
    s.fault_time = faults.back().at + faults.back().length + 1s;
    s.quiet = 1s;
    s.faults = faults;
    return s;
}

void expect_restarts(const std::vector<Fault>& faults, std::uint64_t restarts) {
    Scenario s = with_faults(faults);
    for (s.seed = 1; s.seed <= 8; ++s.seed) {
        const Outcome outcome = run(s);
        EXPECT_EQ(outcome.broken, std::nullopt) << "seed " << s.seed << ": " << outcome.detail;
        EXPECT_EQ(outcome.restarts, restarts) << "seed " << s.seed;
    }
}

TEST(LeaseBesideBrokenLinks, AFirewalledMemberCostsNoOther) {
    expect_restarts({{15s, Kind::Partition, {6}, {0, 1, 2}, 30s, 0}}, 1);
    expect_restarts({{15s, Kind::Partition, {0}, {1, 2, 3}, 30s, 0}}, 1);
}

TEST(LeaseBesideBrokenLinks, AFirewalledJoinerCostsNoMember) {
    expect_restarts({{15s, Kind::Start, {0}, {}, 0s, 0}, {15s, Kind::Partition, {0}, {1, 2, 3}, 30s, 0}}, 1);
}

TEST(LeaseBesideBrokenLinks, FirewalledJoinersThatOutnumberTheMembersCostNoneOfThem) {
    const std::vector<std::size_t> joiners{3, 4, 5, 6};
    expect_restarts({{15s, Kind::Start, joiners, {}, 0s, 0}, {15s, Kind::Partition, joiners, {2}, 30s, 0}},
                    4);
}

TEST(LeaseBesideBrokenLinks, ACutBetweenTwoZonesCostsOneOfThem) {
    expect_restarts({{15s, Kind::Partition, {0, 1}, {2, 3}, 30s, 0}}, 2);
    expect_restarts({{15s, Kind::Partition, {0, 2}, {1, 3}, 30s, 0}}, 2);
}

TEST(LeaseBesideBrokenLinks, AnAccusedHolderOfAnEarlierDecisionCostsNoOther) {
    expect_restarts(
        {{15s, Kind::Partition, {5}, {4}, 24s, 0}, {45s, Kind::Partition, {6}, {0, 1, 2}, 30s, 0}}, 2);
}

TEST(LeaseBesideBrokenLinks, OneSideSurvivesIfALeaderIsCutOffAroundItsDecision) {
    for (const std::size_t leader : {0U, 4U})
        for (Duration at = 33s; at <= 36s; at += 500ms) {
            Scenario s = with_faults({{15s, Kind::Partition, {0, 1}, {2, 3}, 70s, 0},
                                      {at, Kind::Partition, {leader}, {}, 53s, 0}});
            s.singleton = true;
            const Outcome outcome = run(s);
            EXPECT_EQ(outcome.broken, std::nullopt) << s.to_json() << ": " << outcome.detail;
        }
}

} // namespace
} // namespace muster::sim::lease_broken_links_test
