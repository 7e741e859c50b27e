// SPDX-License-Identifier: Apache-2.0
/// The scenario `combined`: what it draws, and that its checks can fail. The stage `seeds` runs it.
#include "../simulation/runner/bootstrap_command.hpp"
#include "../simulation/runner/bootstrap_watch.hpp"
#include "../simulation/service/availability_watch.hpp"
#include "../simulation/service/excuses.hpp"
#include "../simulation/service/healthy_majority.hpp"
#include "node/common/restart_policy.hpp"
#include "sim/firewall.hpp"
#include <gtest/gtest.h>
#include <muster/config/service.hpp>
#include <muster/sim/world/checker.hpp>
#include <numeric>
#include <set>

namespace muster::sim::combined_test {
namespace {

using namespace std::chrono_literals;
using Kind = Fault::Kind;

Scenario orchestrated(std::vector<Fault> faults = {}) {
    Scenario s;
    s.nodes = 5;
    s.seed_nodes = 3;
    s.stable_after = 20s;
    s.supervisor = 2s;
    s.orchestrated = s.unstable_guard = true;
    s.fault_time = 40s;
    s.quiet = 1s;
    s.faults = std::move(faults);
    return s;
}

TEST(CombinedScenario, DrawsEveryMixOfWorkloadsWithEachKindOfSettingsAndComesBackFromJson) {
    std::set<std::tuple<std::uint64_t, bool, bool, bool, bool>> mixes;
    std::set<std::size_t> sizes;
    Duration longest{};
    for (std::uint64_t seed = 1; seed <= 3000; ++seed) {
        const Scenario s = Scenario::named("combined", 30, seed).value();
        const auto read = Scenario::from_json(s.to_json());
        ASSERT_TRUE(read.has_value()) << seed << ": " << read.error().message();
        ASSERT_EQ(*read, s) << seed;
        mixes.emplace(seed % 3, s.bank.has_value(), s.feed, s.metadata_updates.has_value(), s.shards != 0);
        sizes.insert(s.nodes);
        for (const Fault& fault : s.faults) longest = std::max(longest, fault.length);
    }
    EXPECT_EQ(mixes.size(), 3U * 16U);
    EXPECT_TRUE(sizes.contains(3) && sizes.contains(30));
    EXPECT_EQ(longest, 10min);
}

TEST(CombinedScenario, DrawsEveryMixOfRejoiningSitesPodsAndTheLease) {
    std::set<std::tuple<bool, std::size_t, bool, bool>> mixes;
    std::set<Kind> direct_joins;
    for (std::uint64_t seed = 1; seed <= 3000; ++seed) {
        const Scenario s = Scenario::named("combined", 30, seed).value();
        mixes.emplace(s.rejoin, s.data_centers, s.pods, s.strategy == "lease-majority");
        EXPECT_EQ(s.bootstrap_expect_all, s.pods) << seed;
        for (const Fault& fault : s.faults)
            if (fault.joins_directly) direct_joins.insert(fault.kind);
    }
    EXPECT_EQ(mixes.size(), 16U);
    EXPECT_TRUE(direct_joins.contains(Kind::Start) && direct_joins.contains(Kind::Rollout));
}

TEST(CombinedScenario, DrawsLargeClustersAndCutsBetweenZonesAlsoOnStallingMachines) {
    std::size_t large = 0;
    std::set<Kind> beside_cut;
    for (std::uint64_t seed = 1; seed <= 1000; ++seed) {
        const Scenario s = Scenario::named("combined", 30, seed).value();
        EXPECT_TRUE(s.forced_bootstrap);
        if (s.nodes <= 16) continue;
        ++large;
        const Fault& cut = s.faults.front();
        if (cut.kind == Kind::Partition && cut.nodes.size() == s.nodes / 3 &&
            cut.others.size() == s.nodes / 3 && s.faults.back().at == cut.at)
            beside_cut.insert(s.faults.back().kind);
    }
    EXPECT_GE(large, 80U);
    EXPECT_EQ(beside_cut, (std::set{Kind::Partition, Kind::Stutter, Kind::Overload}));
}

TEST(CombinedScenario, DrawsCutsAndPausesOfSitesWithUnmonitoredMembers) {
    std::set<Kind> kinds;
    for (std::uint64_t seed = 48; seed <= 1000; seed += 50) {
        const Scenario s = Scenario::named("combined", 30, seed).value();
        EXPECT_EQ(s.data_centers, 2U);
        EXPECT_GT(s.nodes / 2, MultiDcSettings{}.cross_dc_connections);
        kinds.insert(s.faults.front().kind);
    }
    EXPECT_EQ(kinds, (std::set{Kind::Partition, Kind::Pause}));
}

TEST(CombinedScenario, ReportsWhetherTheFaultsHaveExcusedAWholeSite) {
    EXPECT_FALSE(run(orchestrated({{15s, Kind::Crash, {3, 4}, {}, 1s, 0}})).is_excused);
    EXPECT_TRUE(run(orchestrated({{15s, Kind::Crash, {2, 3, 4}, {}, 1s, 0}})).is_excused);
}

std::vector<std::size_t> nodes_from(std::size_t first, std::size_t count) {
    std::vector<std::size_t> nodes(count);
    std::iota(nodes.begin(), nodes.end(), first);
    return nodes;
}

TEST(CutBetweenZones, RivalProposersOnSlowMachinesReachADecision) {
    Scenario s = orchestrated({{15s, Kind::Partition, nodes_from(0, 8), nodes_from(8, 8), 50s, 0},
                               {15s, Kind::Overload, nodes_from(0, 24), {}, 50s, Duration{15ms}.count()}});
    s.nodes = 24;
    s.tells_per_second = 0;
    s.fault_time = 66s;
    s.rejoin = s.singleton = true;
    const Outcome outcome = run(s);
    EXPECT_EQ(outcome.broken, std::nullopt) << outcome.detail;
    EXPECT_GE(outcome.restarts, 1U);
}

TEST(CombinedScenario, DrawsOnlyTheRequestedConditions) {
    std::set<Kind> kinds;
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
        const Scenario s = Scenario::named("combined:crash-loop,dns-outage", 7, seed).value();
        for (const Fault& fault : s.faults) kinds.insert(fault.kind);
    }
    EXPECT_EQ(kinds, (std::set{Kind::CrashLoop, Kind::DnsOutage}));
    EXPECT_EQ(Scenario::named("combined:crash,typo", 7, 1).error().subject, "condition 'typo'");
}

TEST(CombinedScenario, DrawsForgedRefusalsWithEachMixOfCrashAfterAndFailoverAfter) {
    std::set<std::tuple<Kind, bool, bool, bool>> mixes;
    for (std::uint64_t seed = 1; seed <= 600; ++seed) {
        const Scenario s = Scenario::named("combined:forged-refusals", 7, seed).value();
        mixes.emplace(s.faults.front().kind, s.crash_after != 0s, s.failover_after != 0s,
                      s.failover_after >= 1s);
    }
    EXPECT_EQ(mixes.size(), 2U * 2U * 3U);
}

TEST(CombinedScenario, CatchesAStoreThatLosesCommits) {
    Scenario s = orchestrated();
    s.bank = Scenario::Bank{};
    EXPECT_EQ(run(s).broken, std::nullopt);
    s.bank->store_loses_commits = true;
    EXPECT_EQ(run(s).broken, "bank-payment");
}

TEST(CombinedScenario, LostShardsReturnAlthoughAnotherHostDiesDuringEachTakeover) {
    Scenario s = orchestrated({{.at = 15s,
                                .kind = Kind::CrashLoop,
                                .nodes = {3, 4},
                                .others = {},
                                .length = 50s,
                                .amount = Duration{7500ms}.count(),
                                .new_address = true}});
    s.fault_time = 70s;
    s.crash_after = 4s;
    s.bank = Scenario::Bank{};
    EXPECT_EQ(run(s).broken, std::nullopt);
}

TEST(CombinedScenario, ARolloutToNewAddressesReplacesEveryNodeBesideAllWorkloads) {
    Scenario s = orchestrated(
        {{.at = 15s, .kind = Kind::Rollout, .nodes = {3, 4}, .others = {}, .new_address = true}});
    s.feed = s.watches = true;
    s.shards = 4;
    s.metadata_updates = Scenario::MetadataUpdates{};
    s.bank = Scenario::Bank{};
    ASSERT_TRUE(s.validate().has_value());
    EXPECT_EQ(run(s).broken, std::nullopt);

    s.bank->store_loses_commits = true; // only a failed run has a scene
    const std::string scene = run(s).scene;
    for (const char* line : {"10.0.0.4:2551, incarnation 1: stopped", "10.0.0.5:2551, incarnation 1: stopped",
                             "10.0.0.6:2551, incarnation 1: uid", "10.0.0.7:2551, incarnation 1: uid"})
        EXPECT_NE(scene.find(line), std::string::npos) << line;
}

Scenario with_crash_loop(Duration length) {
    Scenario s = orchestrated({{.at = 15s,
                                .kind = Kind::CrashLoop,
                                .nodes = {4},
                                .others = {},
                                .length = length,
                                .amount = Duration{8s}.count(),
                                .new_address = true}});
    s.fault_time = length + 20s;
    s.tells_per_second = 0;
    return s;
}

TEST(CombinedScenario, ACrashLoopOfTenMinutesCostsNoMemberAndKeepsNoShardAway) {
    Scenario s = with_crash_loop(10min);
    s.bank = Scenario::Bank{};
    const Outcome outcome = run(s);
    EXPECT_EQ(outcome.broken, std::nullopt) << outcome.detail;
}

TEST(CombinedScenario, CatchesDeadMembersThatStayAndShardsWithoutAnOwner) {
    Scenario s = with_crash_loop(2min);
    s.unstable_guard = false; // each crash then puts the verdict off
    EXPECT_EQ(run(s).broken, "dead-not-removed");
    s.bank = Scenario::Bank{};
    EXPECT_EQ(run(s).broken, "shard-ownerless");
}

TEST(CombinedScenario, CatchesAHealthyMemberThatIsDowned) {
    Scenario s = orchestrated(
        {{15s, Kind::Partition, {5, 6, 7}, {3, 4}, 60s, 0}, {15s, Kind::Start, {5, 6, 7}, {}, {}, 0}});
    s.nodes = 8;
    s.fault_time = 80s;
    EXPECT_EQ(run(s).broken, std::nullopt);
    s.strategy = "lease-majority";
    EXPECT_EQ(run(s).broken, std::nullopt);
    s.strategy = "down-all";
    EXPECT_EQ(run(s).broken, "healthy-downed");
}

/// The first of three nodes restarts. The second is cut off in that gap, wins the tie, and survives alone.
Scenario with_lone_survivor(std::size_t bootstrap_expect) {
    Scenario s = orchestrated({{15s, Kind::Leave, {0}, {}, 3s, 0}, {17s, Kind::Partition, {1}, {}, 100s, 0}});
    s.nodes = 3;
    s.fault_time = 120s;
    s.failover_after = 1500ms;
    s.bank = Scenario::Bank{};
    s.bootstrap_expect = bootstrap_expect;
    return s;
}

TEST(BesideALoneSurvivor, AMajorityBootstrapsUnlessAllNodesAreExpected) {
    EXPECT_EQ(run(with_lone_survivor(2)).broken, "shard-two-owners");
    const Outcome outcome = run(with_lone_survivor(3));
    EXPECT_EQ(outcome.broken, std::nullopt) << outcome.detail;
}

TEST(BesideALoneSurvivor, TheSingletonOfASecondClusterIsCaught) {
    Scenario s = with_lone_survivor(2);
    s.bank.reset();
    s.singleton = true;
    EXPECT_EQ(run(s).broken, "shard-two-owners");
}

TEST(BesideALoneSurvivor, AnAddedNodeCompletesTheCountUnlessBootstrapIsOff) {
    Scenario s = with_lone_survivor(3);
    s.faults.push_back({30s, Kind::Start, {s.nodes++}, {}, {}, 0});
    EXPECT_EQ(run(s).broken, "shard-two-owners");
    s.manual_bootstrap = true;
    const Outcome outcome = run(s);
    EXPECT_EQ(outcome.broken, std::nullopt) << outcome.detail;
}

TEST(ManualBootstrap, AColdStartFollowsTheLossOfAllMembers) {
    Scenario s = orchestrated({{15s, Kind::Crash, {0, 1, 2, 3, 4}, {}, 1s, 0}});
    s.bank = Scenario::Bank{};
    s.manual_bootstrap = true;
    EXPECT_EQ(s.validate().error().subject, "manual_bootstrap");
    s.bootstrap_expect = s.nodes;
    const Outcome outcome = run(s);
    EXPECT_EQ(outcome.broken, std::nullopt) << outcome.detail;
}

TEST(ManualBootstrap, RestartsNoProcessWhenItIsForcedButStillDoesInASavedScenario) {
    Scenario s = orchestrated({{15s, Kind::Crash, {0, 1, 2, 3, 4}, {}, 1s, 0}});
    s.manual_bootstrap = true;
    s.bootstrap_expect = s.nodes;
    s.fault_time = 80s;
    s.bank = Scenario::Bank{.shards = 4, .store_loses_commits = true}; // only a failed run has a scene
    ASSERT_EQ(s.to_json().find("forced_bootstrap"), std::string::npos);
    EXPECT_NE(run(Scenario::from_json(s.to_json()).value()).scene.find("incarnation 3"), std::string::npos);

    s.forced_bootstrap = true;
    const Outcome outcome = run(s);
    EXPECT_EQ(outcome.broken, "bank-payment");
    EXPECT_EQ(outcome.scene.find("incarnation 3"), std::string::npos);
}

TEST(ManualBootstrap, TheOperatorEndsTheWaitForALostMachineBeforeTheFaultsEnd) {
    Scenario s = orchestrated({{17s, Kind::Crash, {2}, {}, 1s, 0}, {30s, Kind::Crash, {1}, {}, 23s, 0}});
    s.faults.front().new_address = true;
    s.nodes = 3;
    s.strategy = "lease-majority";
    s.stable_after = 14s;
    s.fault_time = 140s;
    s.bank = Scenario::Bank{.shards = 4};
    s.rejoin = true;
    EXPECT_EQ(run(s).broken, "shard-ownerless") << "the cluster needs its operator";

    s.forced_bootstrap = true;
    EXPECT_EQ(run(s).broken, std::nullopt);
}

TEST(ManualBootstrap, TheOperatorConfirmsOnlyMachinesThatAreOff) {
    WorldOptions options{.nodes = 3, .seed_nodes = 3};
    options.config.daemon.cluster.bootstrap = false;
    World world(options);
    BootstrapCommand command(world, 1);
    const auto forms_cluster = [&] {
        for (int second = 0; second < 30; ++second) {
            command.advance();
            world.run_for(1s);
            for (const std::size_t node : world.running())
                if (world[node].snapshot().joined) return true;
        }
        return false;
    };
    world.start_all();
    world.partition({2});
    EXPECT_FALSE(forms_cluster());
    world.power_off(2);
    EXPECT_TRUE(forms_cluster());
}

TEST(SimulatedRejoin, ACutOffFirstSeedWaitsWhereANewProcessBootstrapsAndHasToYield) {
    Scenario s = orchestrated({{15s, Kind::Partition, {0}, {}, 70s, 0}});
    s.nodes = 3;
    s.fault_time = 90s;
    EXPECT_EQ(run(s).restarts, 2U);
    s.rejoin = true;
    const Outcome outcome = run(s);
    EXPECT_EQ(outcome.broken, std::nullopt) << outcome.detail;
    EXPECT_EQ(outcome.restarts, 1U);
}

TEST(SimulatedRejoin, WaitsAsLongAsAServiceByDefault) {
    EXPECT_EQ(RestartPolicy::default_delay, config::ServiceOptions{}.rejoin_delay);
}

TEST(SimulatedPods, AreListedWhileDownAndUntilTheirDeletionIsComplete) {
    World world({.nodes = 4, .check = false});
    PodList pods(world);
    for (std::size_t node = 0; node < 3; ++node) world.start(node);
    EXPECT_FALSE(pods.is_listed(3)) << "it has never started";

    world.crash(0);
    world.power_off(1);
    pods.remove(1, true);
    pods.remove(2, false);
    world.run_for(29s);
    ASSERT_EQ(pods.listing().size(), 3U);
    EXPECT_TRUE(pods.listing().back().is_terminating);

    world.crash(2);
    world.run_for(1s);
    EXPECT_EQ(pods.listing(), (std::vector<DiscoveredNode>{{*world[0].address.host, 2551, false}}));
}

Scenario of_pods(std::vector<Fault> faults) {
    Scenario s = orchestrated(std::move(faults));
    s.nodes = 3;
    s.discovery = Scenario::DiscoveryFaults{};
    s.pods = s.bootstrap_expect_all = s.rejoin = s.singleton = true;
    s.crash_after = RestartPolicy::default_crash_after;
    s.fault_time = 60s;
    return s;
}

TEST(SimulatedPods, ReturnWithoutAnOperatorAfterAllHaveStopped) {
    for (const Kind kind : {Kind::Blackout, Kind::PowerOff, Kind::Leave}) {
        Scenario s = of_pods({{15s, kind, {0, 1, 2}, {}, 40s, 0}});
        s.faults[0].new_address = kind == Kind::Leave;
        ASSERT_TRUE(s.validate().has_value());
        const Outcome outcome = run(s);
        EXPECT_EQ(outcome.broken, std::nullopt) << to_string(kind) << ": " << outcome.detail;
    }
}

TEST(SimulatedPods, NeedAnExactListToExpectAll) {
    Scenario s = of_pods({});
    s.discovery->stale_max = 1s;
    EXPECT_EQ(s.validate().error().subject, "bootstrap_expect_all");
}

TEST(SimulatedPods, AreCaughtWithoutAClusterFiveSecondsAfterTheLastLink) {
    const Scenario s = of_pods({});
    World world({.nodes = 2, .seed_nodes = 0});
    const PodList pods(world);
    BootstrapWatch watch(world, s, pods);
    const auto watch_for = [&](Duration time) {
        for (; time > 0s; time -= BootstrapWatch::interval) {
            watch.check();
            world.run_for(BootstrapWatch::interval);
        }
    };
    world.start_all();
    world.partition({0});
    watch_for(10s);
    world.heal();
    watch_for(4s);
    EXPECT_THROW(watch_for(3s), Violation);
}

TEST(FrequentRestarts, TombstonesExpireOnTimeAlthoughNoProcessLivesThatLong) {
    WorldOptions options{.nodes = 3, .seed_nodes = 3};
    options.config.daemon.cluster.bootstrap_expect = 3;
    options.config.daemon.cluster.prune_gossip_tombstones_after = 120s;
    World world(options);
    world.start_all();
    ASSERT_TRUE(world.run_until_agreed(30s));
    const UniqueAddress first = world[0].daemon().unique_address();
    const Instant began = world.now();
    std::size_t node = 0;
    do {
        ASSERT_LT(world.now() - began, 160s);
        world.leave(node);
        ASSERT_TRUE(world.run_until([&] { return !world[node].running(); }, 10s));
        world.start(node);
        world.run_for(10s);
        node = (node + 1) % 3;
    } while (world[node].snapshot().state->latest().is_tombstoned(first));
    EXPECT_GE(world.now() - began, 120s);
}

TEST(CombinedScenario, TheFaultsOfAnOrchestratorNeedOne) {
    Scenario s = orchestrated({{15s, Kind::Rollout, {3}, {}, 1s, 0}});
    s.orchestrated = false;
    EXPECT_EQ(s.validate().error().subject, "faults[0] (rollout)");
}

TEST(ServiceExcuses, CoverOnlyTheNodesOfAFaultWhileAMajorityIsLeftAndExpire) {
    const Scenario s = orchestrated();
    World world({.nodes = s.nodes});
    world.start_all();
    const Replicas replicas(s.nodes);
    Excuses excuses(world, s, replicas);

    excuses.meet({0s, Kind::Partition, {3, 4}, {}, 1s, 0});
    EXPECT_TRUE(excuses.is_at_risk(4));
    EXPECT_FALSE(excuses.may_be_downed(4)) << "the cut is brief";
    EXPECT_FALSE(excuses.is_at_risk(0));
    EXPECT_EQ(excuses.ownerless_max(world.now()), 45s);
    excuses.meet({0s, Kind::Crash, {2}, {}, 1s, 0});
    EXPECT_TRUE(excuses.may_be_downed(0));

    world.run_for(1s + recovery_time(s));
    EXPECT_TRUE(excuses.must_serve(0) && excuses.must_serve(4));
    EXPECT_EQ(excuses.ownerless_max(world.now()), 5s);
}

TEST(ServiceExcuses, ADegradedLinkExcusesItsNodeAndOneOtherEndButNoSite) {
    const Scenario s = orchestrated();
    World world({.nodes = s.nodes});
    world.start_all();
    const Replicas replicas(s.nodes);
    for (const Fault& fault : {Fault{0s, Kind::Lossy, {4}, {}, 1min, 400},
                               Fault{0s, Kind::Slow, {4}, {}, 1min, Duration{700ms}.count()}}) {
        Excuses excuses(world, s, replicas);
        EXPECT_FALSE(excuses.excuse_as_other_end(0));
        excuses.meet(fault);
        EXPECT_TRUE(excuses.may_be_downed(4));
        EXPECT_FALSE(excuses.is_at_risk(0));
        EXPECT_TRUE(excuses.excuse_as_other_end(0));
        EXPECT_FALSE(excuses.excuse_as_other_end(1));
        EXPECT_FALSE(excuses.has_excused_center());
    }
}

TEST(ServiceExcuses, ACutBetweenTwoZonesDoesNotExcuseTheThird) {
    Scenario s = orchestrated();
    s.nodes = 6;
    World world({.nodes = s.nodes});
    world.start_all();
    const Replicas replicas(s.nodes);
    Excuses excuses(world, s, replicas);

    excuses.meet({0s, Kind::Partition, {0, 1}, {2, 3}, 1min, 0});
    EXPECT_TRUE(excuses.may_be_downed(0) && excuses.may_be_downed(3));
    EXPECT_FALSE(excuses.is_at_risk(4) || excuses.has_excused_center());
}

/// Node 2 is cut off for 16 s, but the watch learns only of `known`. Node 3 is no member.
void watch_cut(const Fault& known) {
    World world({.nodes = 4});
    for (std::size_t node = 0; node < 3; ++node) world.start(node);
    ASSERT_TRUE(world.run_until_agreed(30s));

    AvailabilityWatch watch(world);
    watch.meet(known);
    world.partition({2});
    for (int second = 0; second < 16; ++second) {
        watch.check();
        world.run_for(1s);
    }
}

TEST(MemberAvailability, IsDemandedOnceAFaultHasEndedOrTouchesNoLinkBetweenMembers) {
    EXPECT_NO_THROW(watch_cut({0s, Kind::Partition, {2}, {}, 1min, 0}));
    EXPECT_THROW(watch_cut({0s, Kind::Partition, {2}, {}, 1s, 0}), Violation);
    EXPECT_THROW(watch_cut({0s, Kind::Partition, {3}, {2}, 1min, 0}), Violation);
}

TEST(ServiceExcuses, OnlyASiteThatHasLostItsMajorityToNewAddressesAwaitsTheOperator) {
    Scenario s = orchestrated();
    s.nodes = 6;
    s.data_centers = 2;
    s.strategy = "lease-majority"; // any death then counts as a loss of the quorum
    s.fault_time = 5min;
    World world({.nodes = s.nodes});
    world.start_all();
    const Replicas replicas(s.nodes);
    Excuses excuses(world, s, replicas);

    excuses.meet({.at = 0s, .kind = Kind::PowerOff, .nodes = {3, 4, 5}, .others = {}, .new_address = true});
    world.run_for(recovery_time(s));
    EXPECT_FALSE(excuses.may_await_operator(0));
    EXPECT_TRUE(excuses.may_await_operator(1));
    EXPECT_FALSE(excuses.may_lack_quorum(0) || excuses.may_lack_quorum(1)) << "the bank has no such excuse";
}

/// Of three members one pauses, one restarts, and one dies. Returns whether the restarted one must go on.
bool is_restarted_member_spared(Duration pause) {
    Scenario s = orchestrated();
    s.nodes = 3;
    World world({.nodes = s.nodes});
    world.start_all();
    EXPECT_TRUE(world.run_until_agreed(30s));
    const Replicas replicas(s.nodes);
    HealthyMajority majority(world, s, replicas);

    majority.meet({0s, Kind::Pause, {2}, {}, pause, 0});
    majority.meet({0s, Kind::Crash, {1}, {}, 1s, 0});
    EXPECT_FALSE(majority.spares(1));
    world.start(1);
    EXPECT_TRUE(world.run_until_agreed(30s));
    majority.meet({0s, Kind::PowerOff, {0}, {}, 0s, 0});
    return majority.spares(1);
}

TEST(ServiceExcuses, AHealthyMajorityIncludesRestartedAndBrieflyPausedMembers) {
    EXPECT_TRUE(is_restarted_member_spared(15s));
    EXPECT_FALSE(is_restarted_member_spared(16s));
}

TEST(HostFirewall, KeepsOpenConnectionsAndOpensNoNewOne) {
    World world({.nodes = 3});
    world.start_all();
    ASSERT_TRUE(world.run_until_agreed(30s));
    world.run_for(2s);
    for (const std::size_t node : world.running())
        set_drops_connects(world.network(), world.host(node), true);
    world.run_for(10s);
    EXPECT_TRUE(world.agreed());

    world.start(world.add_node());
    EXPECT_FALSE(world.run_until_agreed(10s));
    for (const std::size_t node : world.running())
        set_drops_connects(world.network(), world.host(node), false);
    EXPECT_TRUE(world.run_until_agreed(30s));
}

} // namespace
} // namespace muster::sim::combined_test
