// SPDX-License-Identifier: Apache-2.0
/// The default times in scenarios: in old files, in the draws, and that the checks of asks and leaves can
/// fail.
#include "../simulation/promises.hpp"
#include "../simulation/service/ask_expiry_workload.hpp"
#include "../simulation/service/leave_flush_workload.hpp"
#include <functional>
#include <gtest/gtest.h>
#include <muster/sim/world/checker.hpp>
#include <string>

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
    EXPECT_TRUE(s.unstable_guard);
    EXPECT_EQ(Scenario::from_json(s.to_json()).value(), s);
}

TEST(ScenarioDefaults, YieldToEveryKeyThatIsGivenAlsoAfterARoundTrip) {
    const Scenario s = with_defaults(R"(, "failover_after_ms": 0, "crash_after_ms": 0, "fair_queues": false,
        "stable_after_ms": 9000, "unstable_guard": false, "defaults_mixed": true)");
    EXPECT_EQ(s.stable_after, 9s);
    EXPECT_EQ(s.failover_after + s.crash_after, 0s);
    EXPECT_FALSE(s.unstable_guard);
    EXPECT_EQ(Scenario::from_json(s.to_json()).value(), s);
}

TEST(ScenarioDefaults, LeaveOffTheTimesThatOtherSettingsForbid) {
    for (const char* more : {R"(, "strategy": "lease-majority")", R"(, "stable_after_ms": 3000)"}) {
        const Scenario s = with_defaults(more);
        EXPECT_EQ(s.failover_after + s.crash_after, 0s) << more;
    }
}

TEST(ScenarioDefaults, ImplyNoCrashAfterWithoutAnOrchestrator) {
    const Scenario s = Scenario::from_json(R"({"defaults": "0.14"})").value();
    EXPECT_EQ(s.failover_after, 3s);
    EXPECT_EQ(s.crash_after, 0s);
}

TEST(ScenarioDefaults, AMixedFileKeepsSomeProcessesWithoutFailoverAfter) {
    EXPECT_FALSE(with_defaults().failover_mixed);
    EXPECT_TRUE(with_defaults(R"(, "defaults_mixed": true)").failover_mixed);
}

TEST(ScenarioDefaults, AFileThatNamesNoneHasAShortStableAfterAndNoEarlyVerdicts) {
    const Scenario s = Scenario::from_json("{}").value();
    EXPECT_EQ(s, Scenario{});
    EXPECT_EQ(s.stable_after, 3s);
    EXPECT_EQ(s.failover_after + s.crash_after, 0s);
    for (const char* shown :
         {R"("stable_after_ms":3000)", R"("failover_after_ms":0)", R"("crash_after_ms":0)"})
        EXPECT_NE(s.to_json().find(shown), std::string::npos) << shown;
}

TEST(ScenarioDefaults, RetiredKeysAreCheckedAndSelectNothing) {
    for (const std::string key :
         {"fair_queues", "fair_queues_mixed", "bounded_backlogs", "bounded_backlogs_mixed",
          "withdraw_on_broken_link", "withdraw_on_broken_link_mixed"}) {
        for (const char* value : {"true", "false"})
            EXPECT_EQ(Scenario::from_json("{\"" + key + "\": " + value + "}").value(), Scenario{}) << key;
        EXPECT_EQ(Scenario::from_json("{\"" + key + "\": 1}").error().subject, key);
    }
    EXPECT_EQ(Scenario::from_json(R"({"defaults": "0.3"})").error().subject, "defaults");
    EXPECT_EQ(Scenario::from_json(R"({"defaults": true})").error().subject, "defaults");
    EXPECT_EQ(Scenario::from_json(R"({"bank": {"fair_queues": true}})").error().subject, "bank.fair_queues");
}

bool has_default_times(const Scenario& s) {
    return s.stable_after == 20s && s.unstable_guard && s.failover_after == 3s && s.crash_after == 4s &&
           !s.failover_mixed && !s.crash_mixed;
}

/// Of the scenarios whose strategy and presets allow them.
int percent_with_default_times(const std::function<Scenario(std::uint64_t)>& draw) {
    int allowing = 0;
    int drawn = 0;
    for (std::uint64_t seed = 1; seed <= 400; ++seed) {
        const Scenario s = draw(seed);
        if (!votes(s)) continue;
        EXPECT_EQ(Scenario::from_json(s.to_json()).value(), s) << seed;
        ++allowing;
        if (has_default_times(s)) ++drawn;
    }
    return 100 * drawn / allowing;
}

TEST(ScenarioDefaults, AreDrawnByAboutHalfOfTheSeeds) {
    EXPECT_NEAR(percent_with_default_times(Scenario::draw), 50, 15);
    for (const char* name : {"combined", "shards", "shard-moves", "actors", "survival", "flapping-minority",
                             "broken-link", "gateways", "rolling-failover", "clean-partition"}) {
        const auto draw = [name](std::uint64_t seed) { return Scenario::named(name, 7, seed).value(); };
        EXPECT_NEAR(percent_with_default_times(draw), 50, 15) << name;
    }
}

TEST(ScenarioDefaults, CostNoScenarioItsPromise) {
    for (std::uint64_t seed = 1; seed <= 40; ++seed) {
        EXPECT_TRUE(is_survivable_unrest(Scenario::named("survival", 7, seed).value())) << seed;
        EXPECT_EQ(Scenario::named("staggered-freeze", 7, seed).value().protected_nodes().size(), 7U) << seed;
        const Scenario link = Scenario::named("broken-link", 7, seed).value();
        EXPECT_NE(the_broken_link(link), nullptr) << seed;
    }
}

using MakeWorkload = std::function<std::unique_ptr<Workload>(World&, const Scenario&)>;

/// Node 2 leaves over a narrow link. The workload does not start on `without_handler`.
std::string violation_of(const MakeWorkload& make, const RemoteAdapterConfig& config,
                         std::size_t without_handler = SIZE_MAX) {
    const Scenario s = with_defaults();
    std::unique_ptr<Workload> workload;
    WorldOptions options{.nodes = s.nodes, .config = config};
    options.application = [&](std::size_t node, ClusterRemoteAdapter& /*adapter*/) {
        return node == without_handler ? nullptr : workload->start(node);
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
    RemoteAdapterConfig config;
    EXPECT_EQ(violation_of(make_ask_expiry_workload, config), "none");
    config.daemon.asks_expire = false;
    EXPECT_EQ(violation_of(make_ask_expiry_workload, config), "ask-expired");
}

TEST(ScenarioDefaults, CatchALeaveThatLosesTellsWithoutAnError) {
    const auto make = [](World& world, const Scenario& /*scenario*/) {
        return make_leave_flush_workload(world);
    };
    EXPECT_EQ(violation_of(make, {}), "none");
    EXPECT_EQ(violation_of(make, {}, 0), "leave-loses-tells");
}

} // namespace
} // namespace muster::sim::scenario_defaults_test
