// SPDX-License-Identifier: Apache-2.0
/// Aimed faults, host faults, supervisors, and the invariants against a split brain. scenario_test.cpp runs
/// the named scenarios.
#include "../simulation/scenario.hpp"
#include "recorded_seeds.hpp"
#include <algorithm>
#include <gtest/gtest.h>
#include <muster/sim/world.hpp>
#include <muster/sim/world/checker.hpp>

namespace muster::sim::test {
namespace {

using namespace std::chrono_literals;
using EntryKind = Recorder::Entry::Kind;

Scenario three_nodes_with(std::vector<Fault> faults) {
    Scenario scenario;
    scenario.tells_per_second = 0;
    scenario.stable_after = 7s;
    scenario.fault_time = 70s;
    scenario.quiet = 5s;
    scenario.faults = std::move(faults);
    return scenario;
}

/// Runs the scenario, which must hold. Returns when a node first saw `subject` in `status`, from `since` on.
std::optional<Duration> first_seen(const Scenario& scenario, std::size_t subject, std::string_view status,
                                   Duration since = {}) {
    const auto recorder = std::make_shared<Recorder>();
    const Outcome outcome = run(scenario, recorder);
    EXPECT_TRUE(outcome.ok()) << outcome.detail;
    for (const Recorder::Entry& entry : recorder->entries()) {
        const Duration at = entry.when - NetworkOptions{}.start;
        if (entry.kind == EntryKind::Status && entry.other == subject && entry.text == status && at >= since)
            return at;
    }
    return std::nullopt;
}

TEST(AimedFault, BeginsItsLeadBeforeTheFirstDown) {
    Scenario scenario = three_nodes_with({{20s, Fault::Kind::PowerOff, {2}, {}, {}, 0}});
    const auto decision = first_seen(scenario, 2, "Down");
    ASSERT_TRUE(decision);
    scenario.faults.push_back({21s, Fault::Kind::Partition, {0}, {}, 60s, 0, 300us});
    const Fault aimed = with_aims_resolved(scenario).faults.at(1);
    EXPECT_EQ(aimed.at, *decision - 300us);
    EXPECT_EQ(aimed.at + aimed.length, scenario.fault_time);
    EXPECT_FALSE(aimed.lead);
}

TEST(AimedFault, IsLeftOutWithoutADecision) {
    const Scenario scenario = three_nodes_with({{21s, Fault::Kind::Partition, {0}, {}, 60s, 0, 0us}});
    EXPECT_TRUE(with_aims_resolved(scenario).faults.empty());
}

TEST(AimedFault, AHealBeforeTheDecisionSavesTheNodeAndALaterOneDoesNot) {
    Scenario scenario = three_nodes_with(
        {{20s, Fault::Kind::Partition, {2}, {}, 50s, 0}, {21s, Fault::Kind::Heal, {2}, {}, {}, 0, 5s}});
    EXPECT_FALSE(first_seen(scenario, 2, "Down"));
    scenario.faults[1].lead = -1s;
    EXPECT_TRUE(first_seen(scenario, 2, "Down"));
}

TEST(HostFault, AFreezeIsStaggeredAtBothEnds) {
    const auto recorder = std::make_shared<Recorder>();
    const Fault freeze{20s, Fault::Kind::Freeze, {2, 0, 1}, {0}, 30s, Duration(500ms).count()};
    EXPECT_TRUE(run(three_nodes_with({freeze}), recorder).ok());
    std::map<std::size_t, std::pair<Duration, Duration>> pauses;
    for (const Recorder::Entry& entry : recorder->entries()) {
        const Duration at = entry.when - NetworkOptions{}.start;
        if (entry.text == "pause") pauses[entry.node] = {at, at + entry.length};
    }
    EXPECT_EQ(pauses, (decltype(pauses){{2, {20s, 50s}}, {0, {20500ms, 50500ms}}, {1, {21s, 50s}}}));
}

TEST(HostFault, AStaleDnsEntryKeepsARestartedNodeOutUntilItEnds) {
    for (const std::int64_t old_address : {0, 1, 2}) {
        const Scenario scenario = three_nodes_with({{20s, Fault::Kind::StaleDns, {2}, {}, 20s, old_address},
                                                    {20s, Fault::Kind::Leave, {2}, {}, 1s, 0}});
        EXPECT_GT(first_seen(scenario, 2, "Up", 20s), 40s) << old_address;
    }
}

TEST(Supervisor, RestartsTheFirstSeedDuringAPartition) {
    Scenario scenario = three_nodes_with({{20s, Fault::Kind::Partition, {0}, {}, 50s, 0}});
    EXPECT_GT(first_seen(scenario, 0, "Up", 20s), 70s) << "the operator waits for the heal";
    scenario.supervisor = 1s;
    EXPECT_LT(first_seen(scenario, 0, "Up", 20s).value(), 70s) << "it bootstraps, and yields later";
    scenario.seed_nodes = 3;
    scenario.bootstrap_expect = 2;
    EXPECT_GT(first_seen(scenario, 0, "Up", 20s), 70s);
}

TEST(SplitBrainPromise, AnOutageCostsNobodyIfItEndsTwoSecondsBeforeStableAfter) {
    Scenario scenario = three_nodes_with({{20s, Fault::Kind::Blackout, {0, 1, 2}, {}, 5s, 0}});
    EXPECT_EQ(scenario.protected_nodes().size(), 3U);
    scenario.faults[0].length += 1ms;
    EXPECT_TRUE(scenario.protected_nodes().empty());
}

TEST(SplitBrainPromise, AFreezeCostsNobodyIfItIncludesAllNodes) {
    Scenario scenario = three_nodes_with({{20s, Fault::Kind::Freeze, {0, 1, 2}, {}, 45s, 1'000'000'000}});
    EXPECT_EQ(scenario.protected_nodes().size(), 3U);
    scenario.faults[0].nodes.pop_back();
    EXPECT_TRUE(scenario.protected_nodes().empty());
}

TEST(SplitBrainScenario, RejectsValuesThatCannotWork) {
    for (const auto* json : {
             R"({"bootstrap_expect": 4})",
             R"({"supervisor_ms": 1000, "seed_nodes": 1})",
             R"({"faults": [{"kind": "stale-dns", "nodes": [0], "amount": 3}]})",
             R"({"faults": [{"kind": "freeze", "nodes": [0, 1], "length_ms": 1, "amount": 2000000}]})",
             R"({"faults": [{"kind": "start", "nodes": [0], "lead_us": 0}]})",
             R"({"faults": [{"kind": "crash", "nodes": [0], "lead_us": 61000000}]})",
         })
        EXPECT_EQ(Scenario::from_json(json).error(), Errc::invalid_argument) << json;
}

bool draws_split_brain(std::uint64_t seed) {
    const Scenario scenario = Scenario::draw(seed);
    return scenario.supervisor > 0s || std::ranges::any_of(scenario.faults, [](const Fault& fault) {
               return fault.lead || (fault.kind > Fault::Kind::Busy && fault.kind <= Fault::Kind::Heal);
           });
}

TEST(SplitBrainScenario, IsDrawnButNotByEarlierRecordedSeeds) {
    int drawn = 0;
    for (std::uint64_t seed = 1; seed <= 500; ++seed) drawn += draws_split_brain(seed) ? 1 : 0;
    EXPECT_GE(drawn, 40);
    for (const std::uint64_t seed : recorded_seeds) EXPECT_FALSE(draws_split_brain(seed)) << seed;
    for (const std::uint64_t seed : {8, 112, 113, 139, 151, 448, 5411, 13638})
        EXPECT_FALSE(draws_split_brain(seed)) << seed;
}

TEST(DiscoveryScenario, IsDrawnSlowPartialAndStaleAndSurvivesJson) {
    int slow = 0;
    int partial = 0;
    int stale = 0;
    for (std::uint64_t seed = 1; seed <= 1000; ++seed) {
        const Scenario scenario = Scenario::draw(seed);
        if (!scenario.discovery) continue;
        slow += scenario.discovery->delay_max > 0s ? 1 : 0;
        partial += scenario.discovery->omitted_permille > 0 ? 1 : 0;
        stale += scenario.discovery->stale_max > 0s ? 1 : 0;
        EXPECT_EQ(Scenario::from_json(scenario.to_json()).value(), scenario) << seed;
    }
    EXPECT_GE(std::min({slow, partial, stale}), 5);
}

TEST(DiscoveryScenario, RejectsValuesThatCannotWork) {
    for (const auto* json :
         {R"({"discovery": {}})",
          R"({"supervisor_ms": 1, "bootstrap_expect": 2, "discovery": {"failed_permille": 1001}})"})
        EXPECT_EQ(Scenario::from_json(json).error().subject, "discovery") << json;
    EXPECT_EQ(Scenario::from_json(R"({"discovery": {"slow": 1}})").error().subject, "discovery.slow");
}

TEST(DiscoveryScenario, NoClusterFormsUntilTheLookupsWork) {
    Scenario scenario;
    scenario.supervisor = 1s;
    scenario.bootstrap_expect = 2;
    scenario.fault_time = 20s;
    scenario.quiet = 0s;
    scenario.discovery = Scenario::DiscoveryFaults{};
    EXPECT_GT(run(scenario).tells, 20U);
    for (const auto& faults : {Scenario::DiscoveryFaults{.omitted_permille = 1000},
                               Scenario::DiscoveryFaults{.failed_permille = 1000}}) {
        scenario.discovery = faults;
        const Outcome outcome = run(scenario);
        EXPECT_TRUE(outcome.ok()) << outcome.detail;
        EXPECT_LT(outcome.tells, 10U); // only between the late bootstrap and the end
    }
}

/// Three nodes without a resolver, which an operator can drive into a split brain.
class SplitBrainChecker : public testing::Test {
protected:
    SplitBrainChecker() {
        world.start_all();
        EXPECT_TRUE(world.run_until_agreed(30s));
    }

    static WorldOptions options() {
        WorldOptions options{.nodes = 3};
        options.config.daemon.sbr.reset();
        options.config.daemon.cluster.bootstrap_expect = 0;
        options.config.daemon.cluster.down_removal_margin = 5s;
        options.config.daemon.cluster.yield_to_older_cluster = false;
        return options;
    }

    /// The invariant that breaks within this time, if any.
    std::string broken_within(Duration time) {
        try {
            world.run_for(time);
        } catch (const Violation& violation) {
            return violation.invariant;
        }
        return {};
    }

    void cut_off_and_down_node_0() {
        world.partition({0});
        world.run_for(10s);
        world[1].daemon().down(world[0].address);
    }

    World world{options()};
};

TEST_F(SplitBrainChecker, NoticesNodesThatRemovedEachOther) {
    world.checker().expect_one_survivor();
    cut_off_and_down_node_0();
    EXPECT_EQ(broken_within(10s), "");
    for (const std::size_t node : {1, 2}) world[0].daemon().down(world[node].address);
    EXPECT_EQ(broken_within(10s), "two-survivors");
}

TEST_F(SplitBrainChecker, NoticesALoserThatOutlivesTheRemovalMargin) {
    world.checker().expect_removal_margin();
    cut_off_and_down_node_0();
    EXPECT_EQ(broken_within(5s), "");
    EXPECT_EQ(broken_within(5s), "loser-outlives-margin");
}

TEST_F(SplitBrainChecker, NoticesASecondBootstrap) {
    world.checker().expect_one_bootstrap();
    world.start(2);
    EXPECT_EQ(broken_within(20s), "");
    world.partition({0});
    world.start(0);
    EXPECT_EQ(broken_within(20s), "second-cluster");
}

TEST_F(SplitBrainChecker, NoticesClustersThatStayApartAfterTheHeal) {
    world.checker().expect_merge();
    world.partition({0});
    world.start(0);
    EXPECT_EQ(broken_within(30s), "");
    world.heal();
    EXPECT_EQ(broken_within(13s), "");
    EXPECT_EQ(broken_within(4s), "clusters-not-merged");
}

} // namespace
} // namespace muster::sim::test
