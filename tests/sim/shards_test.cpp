// SPDX-License-Identifier: Apache-2.0
/// Scenarios with shards. The stage `seeds` of tests/run draws more of them.
#include "../simulation/scenario.hpp"
#include "../simulation/shards/drawing.hpp"
#include <algorithm>
#include <gtest/gtest.h>
#include <set>

namespace muster::sim::test {
namespace {

using namespace std::chrono_literals;

Scenario drawn_shards(std::uint64_t seed) { return Scenario::named("shards", 7, seed).value(); }

/// An operator downs node 1 while it is frozen.
Scenario frozen_owner(std::string strategy) {
    Scenario scenario;
    scenario.strategy = std::move(strategy);
    scenario.shards = 16;
    scenario.fault_time = 25s;
    scenario.quiet = 1s;
    scenario.faults = {{5s, Fault::Kind::Pause, {1}, {}, 15s, 0}, {6s, Fault::Kind::Down, {0, 1}, {}, {}, 0}};
    return scenario;
}

/// The same, but node 1 is cut off, and so does not learn of its removal.
Scenario cut_off_owner(std::string strategy) {
    Scenario scenario = frozen_owner(std::move(strategy));
    scenario.faults.front().kind = Fault::Kind::Partition;
    return scenario;
}

TEST(SimShards, AFrozenOwnerThatIsDownedDoesNotRunBesideItsSuccessor) {
    for (const char* strategy : {"keep-majority", "none"}) {
        const Outcome outcome = run(frozen_owner(strategy));
        EXPECT_TRUE(outcome.ok()) << strategy << ": " << outcome.detail;
    }
}

/// Without a resolver there is no quorum to grant leases. This also shows that the checker sees two owners.
TEST(SimShards, WithoutAResolverACutOffOwnerRunsBesideItsSuccessor) {
    EXPECT_EQ(run(cut_off_owner("none")).broken, "shard-two-owners");
}

TEST(SimShards, AnAimedFaultBeginsOnlyAfterAHandOver) {
    Scenario scenario = cut_off_owner("none");
    scenario.faults.front().after_hand_over = 1ms;
    scenario.faults.back().after_hand_over = 1s;
    EXPECT_TRUE(run(scenario).ok()) << "no shard moves";
    scenario.nodes = 4;
    scenario.faults.push_back({7s, Fault::Kind::Start, {3}, {}, {}, 0});
    EXPECT_EQ(run(scenario).broken, "shard-two-owners");
}

TEST(SimShards, AFaultCanHitTheNodeThatTakesAStep) {
    const auto run_with = [](const char* step) {
        Scenario scenario = frozen_owner("keep-majority");
        scenario.nodes = 4;
        Fault crash{5s, Fault::Kind::Crash, {0}, {}, {}, 0};
        crash.after_hand_over = 0s;
        crash.step = step;
        crash.hits_actor = true;
        scenario.faults = {crash, {6s, Fault::Kind::Start, {3}, {}, {}, 0}};
        const Outcome outcome = run(scenario);
        EXPECT_TRUE(outcome.ok()) << step << ": " << outcome.detail;
        return outcome.trace_hash;
    };
    // Without a fault no offer is aborted, so that aim is the undisturbed run.
    const std::set hashes{run_with("offer"), run_with("accept"), run_with("commit"), run_with("arrival"),
                          run_with("abort")};
    EXPECT_EQ(hashes.size(), 5U);
}

TEST(SimShards, DrawnMovesAimAtEveryStepAndSurviveJson) {
    std::set<std::string> steps;
    for (std::uint64_t seed = 1; seed <= 300; ++seed) {
        const Scenario scenario = Scenario::named("shard-moves", 7, seed).value();
        ASSERT_EQ(Scenario::from_json(scenario.to_json()).value(), scenario) << seed;
        for (const Fault& fault : scenario.faults)
            if (!fault.step.empty()) steps.insert(fault.step);
    }
    EXPECT_EQ(steps.size(), 7U);
}

TEST(SimShards, RollingFailoverDrawsEveryFailureRightAfterAJoinAndALeave) {
    using enum Fault::Kind;
    std::set<std::pair<Fault::Kind, Fault::Kind>> drawn;
    for (std::uint64_t seed = 1; seed <= 300; ++seed) {
        const Scenario scenario = Scenario::named("rolling-failover", 7, seed).value();
        ASSERT_EQ(Scenario::from_json(scenario.to_json()).value(), scenario) << seed;
        ASSERT_NE(scenario.failover_after, 0s);
        for (std::size_t i = 1; i < scenario.faults.size(); ++i)
            if (scenario.faults[i].at < scenario.faults[i - 1].at + 200ms)
                drawn.emplace(scenario.faults[i - 1].kind, scenario.faults[i].kind);
    }
    for (const Fault::Kind change : {Start, Leave})
        for (const Fault::Kind failure : {Crash, PowerOff, Partition, Pause})
            EXPECT_TRUE(drawn.contains({change, failure})) << to_string(change) << ", " << to_string(failure);
}

TEST(SimShards, ALeaverWhoseHeirsAllFailIsTheLastHost) {
    for (const std::uint64_t seed : {3234U, 4896U}) {
        Scenario scenario{.seed = seed, .nodes = 7};
        draw_shard_moves(scenario); // as it was found, without the I/O loops that its seed draws
        std::ranges::stable_sort(scenario.faults, {}, &Fault::at);
        const Outcome outcome = run(scenario);
        EXPECT_TRUE(outcome.ok()) << seed << ": " << outcome.detail;
    }
}

TEST(SimShards, ASeedGivesTheSameRun) {
    EXPECT_EQ(run(drawn_shards(2)).trace_hash, run(drawn_shards(2)).trace_hash);
}

TEST(SimShards, DrawnScenariosAreValidAndSurviveJson) {
    int aimed = 0;
    for (std::uint64_t seed = 1; seed <= 300; ++seed) {
        const Scenario scenario = drawn_shards(seed);
        const auto back = Scenario::from_json(scenario.to_json());
        ASSERT_TRUE(back.has_value()) << seed << ": " << back.error().message();
        ASSERT_EQ(*back, scenario) << seed;
        aimed += std::ranges::any_of(scenario.faults,
                                     [](const Fault& f) { return f.after_hand_over.has_value(); });
    }
    EXPECT_GE(aimed, 60);
}

TEST(SimShards, RejectsSettingsOutOfRange) {
    for (const char* text :
         {R"({"shards": 65})", R"({"shards": 1, "data_centers": 2})", R"({"shard_hooks_ms": 1001})",
          R"({"entity_state_bytes": 1048577})", R"({"failing_begins_permille": 501})",
          R"({"balanced_shards": true, "sticky_shards": true})",
          R"({"shards": 1, "faults": [{"kind": "crash", "nodes": [0], "after_hand_over_us":0, "step":"x"}]})",
          R"({"shards": 1, "faults": [{"kind": "crash", "nodes": [0], "hits_actor": true}]})",
          R"({"faults": [{"kind": "crash", "nodes": [0], "after_hand_over_us": 0}]})",
          R"({"shards": 1, "faults": [{"kind": "crash", "nodes": [0], "after_hand_over_us": -1}]})"})
        EXPECT_FALSE(Scenario::from_json(text)) << text;
}

} // namespace
} // namespace muster::sim::test
