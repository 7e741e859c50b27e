// SPDX-License-Identifier: Apache-2.0
/// Scenario::defaults: its values, its JSON, what `combined` draws, and that its checks can fail.
#include "sim/world/defaults/ask_expiry_workload.hpp"
#include "sim/world/defaults/leave_flush_workload.hpp"
#include "sim/world/runner/node_settings.hpp"
#include <gtest/gtest.h>
#include <muster/sim/world/checker.hpp>
#include <set>

namespace muster::sim::scenario_defaults_test {
namespace {

using namespace std::chrono_literals;

Scenario with_defaults(const std::string& more = "") {
    return Scenario::from_json(R"({"defaults": "0.11", "orchestrated": true, "supervisor_ms": 2000)" + more +
                               "}")
        .value();
}

TEST(ScenarioDefaults, FillInTheKeysThatAFileLeavesOut) {
    const Scenario s = with_defaults();
    EXPECT_EQ(s.stable_after, 20s);
    EXPECT_EQ(s.failover_after, 3s);
    EXPECT_EQ(s.crash_after, 4s);
    EXPECT_TRUE(s.fair_queues && s.unstable_guard);
    EXPECT_EQ(Scenario::from_json(s.to_json()).value(), s);
}

TEST(ScenarioDefaults, YieldToEveryKeyThatIsGivenAlsoAfterARoundTrip) {
    const Scenario s = with_defaults(R"(, "failover_after_ms": 0, "crash_after_ms": 0, "fair_queues": false,
        "stable_after_ms": 9000, "unstable_guard": false, "defaults_mixed": true)");
    EXPECT_EQ(s.stable_after, 9s);
    EXPECT_EQ(s.failover_after + s.crash_after, 0s);
    EXPECT_FALSE(s.fair_queues || s.unstable_guard);
    EXPECT_EQ(Scenario::from_json(s.to_json()).value(), s);
}

TEST(ScenarioDefaults, LeaveOffTheTimesThatOtherSettingsForbid) {
    for (const char* more :
         {R"(, "strategy": "lease-majority")", R"(, "stable_after_ms": 3000)", R"(, "classic": true)"}) {
        const Scenario s = with_defaults(more);
        EXPECT_EQ(s.failover_after + s.crash_after, 0s) << more;
    }
}

TEST(ScenarioDefaults, AreAbsentUnlessNamedAndMustBeKnown) {
    EXPECT_EQ(Scenario::from_json("{}").value(), Scenario{});
    EXPECT_EQ(Scenario{}.to_json().find("defaults"), std::string::npos);
    EXPECT_EQ(Scenario::from_json(R"({"defaults": "0.3"})").error().subject, "defaults");
    EXPECT_EQ(Scenario::from_json(R"({"defaults_mixed": true})").error().subject, "defaults_mixed");
}

TEST(ScenarioDefaults, AreDrawnForHalfOfTheSeedsOfTheCombinedScenario) {
    std::size_t drawn = 0;
    std::size_t with_slow_recipients = 0;
    std::set<std::pair<bool, bool>> mixes;
    for (std::uint64_t seed = 1; seed <= 200; ++seed) {
        const Scenario s = Scenario::named("combined", 30, seed).value();
        if (s.defaults.empty()) continue;
        ++drawn;
        if (s.slow_recipients) ++with_slow_recipients;
        EXPECT_TRUE(s.fair_queues) << seed;
        mixes.emplace(s.defaults_mixed, s.failover_after == 3s);
    }
    EXPECT_EQ(drawn, 100U);
    EXPECT_GE(with_slow_recipients, 5U);
    EXPECT_EQ(mixes.size(), 4U);
}

TEST(ScenarioDefaults, ReachTwoOfThreeProcessesInAMixedCluster) {
    const Scenario s = with_defaults(R"(, "defaults_mixed": true)");
    World world({.nodes = s.nodes});
    const Replicas replicas(s.nodes);
    const PodList pods(world);
    Random random(1);
    NodeSettings settings(world, s, replicas, pods, random);

    std::size_t with_line = 0;
    for (std::size_t node = 0; node < s.nodes; ++node) {
        RemoteAdapterConfig config = WorldOptions::default_config();
        config.daemon.cluster.seed_nodes = {world[0].address};
        settings.configure(node, config);
        const bool has_line = config.daemon.flush_on_leave;
        if (has_line) ++with_line;
        EXPECT_EQ(config.transport.fair_queues, has_line);
        EXPECT_EQ(config.daemon.asks_expire.value_or(false), has_line);
        EXPECT_EQ(config.daemon.sbr->failover_after, has_line ? 3s : 0s);
    }
    EXPECT_EQ(with_line, 2U);
}

TEST(ScenarioDefaults, IncludeTheSettingsOf014OnlyFromThatReleaseOn) {
    const Scenario older = Scenario::from_json(R"({"defaults": "0.13"})").value();
    EXPECT_FALSE(older.bounded_backlogs || older.withdraw_on_broken_link);
    EXPECT_EQ(older.to_json().find("bounded_backlogs"), std::string::npos);
    const Scenario newer = Scenario::from_json(R"({"defaults": "0.14"})").value();
    EXPECT_TRUE(newer.bounded_backlogs && newer.withdraw_on_broken_link);

    const Scenario without = Scenario::from_json(R"({"defaults": "0.14", "bounded_backlogs": false,
        "withdraw_on_broken_link": false})")
                                 .value();
    EXPECT_FALSE(without.bounded_backlogs || without.withdraw_on_broken_link);
    EXPECT_EQ(Scenario::from_json(without.to_json()).value(), without);
}

TEST(ScenarioDefaults, TheCombinedScenarioDrawsTheSettingsOf014ForNoSomeOrAllProcesses) {
    std::set<std::pair<std::size_t, std::size_t>> drawn;
    for (std::uint64_t seed = 1; seed <= 300; ++seed) {
        const Scenario s = Scenario::named("combined", 30, seed).value();
        EXPECT_EQ(Scenario::from_json(s.to_json()).value(), s) << seed;
        if (s.defaults_mixed) continue;
        World world({.nodes = 3});
        const Replicas replicas(s.nodes);
        const PodList pods(world);
        Random random(1);
        NodeSettings settings(world, s, replicas, pods, random);

        std::pair<std::size_t, std::size_t> processes;
        for (std::size_t node = 0; node < 3; ++node) {
            RemoteAdapterConfig config = WorldOptions::default_config();
            config.daemon.cluster.seed_nodes = {world[0].address};
            settings.configure(node, config);
            if (config.transport.bounded_backlogs) ++processes.first;
            if (config.daemon.withdraw_on_broken_link) ++processes.second;
        }
        drawn.insert(processes);
    }
    EXPECT_EQ(drawn, (decltype(drawn){{0, 0}, {2, 2}, {2, 3}, {3, 2}, {3, 3}}));
}

/// The workload expects the defaults, whatever `config` says. A node leaves over a narrow link.
std::string violation_of(decltype(&make_ask_expiry_workload) make, const RemoteAdapterConfig& config) {
    const Scenario s = with_defaults();
    std::unique_ptr<Workload> workload;
    WorldOptions options{.nodes = s.nodes, .config = config};
    options.application = [&](std::size_t node, ClusterRemoteAdapter& /*adapter*/) {
        return workload->start(node);
    };
    World world(options);
    workload = make(world, s);
    try {
        world.start_all();
        world.run_for(20s);
        world.links().set_bandwidth(world.host(2), 40'000);
        world.checker().condemned(2);
        world.leave(2);
        workload->leaves(2);
        world.run_for(20s);
    } catch (const Violation& violation) {
        return violation.invariant;
    }
    return "none";
}

TEST(ScenarioDefaults, CatchAHandlerThatStartsOnAnExpiredAsk) {
    RemoteAdapterConfig config = release_defaults("0.11").value();
    EXPECT_EQ(violation_of(make_ask_expiry_workload, config), "none");
    config.daemon.asks_expire = false;
    EXPECT_EQ(violation_of(make_ask_expiry_workload, config), "ask-expired");
}

TEST(ScenarioDefaults, CatchALeaveThatLosesTellsWithoutAnError) {
    RemoteAdapterConfig config = release_defaults("0.11").value();
    EXPECT_EQ(violation_of(make_leave_flush_workload, config), "none");
    config.daemon.flush_on_leave = false;
    EXPECT_EQ(violation_of(make_leave_flush_workload, config), "leave-loses-tells");
}

} // namespace
} // namespace muster::sim::scenario_defaults_test
