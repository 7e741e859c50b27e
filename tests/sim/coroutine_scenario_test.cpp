// SPDX-License-Identifier: Apache-2.0
/// Scenario::coroutine_handlers: what `combined` draws, and leaves beside open calls. The mutant
/// leave_not_flushed shows that the check of a leave can fail.
#include "../simulation/service/coroutine_workload.hpp"
#include <algorithm>
#include <gtest/gtest.h>
#include <muster/sim/world/checker.hpp>
#include <set>
#include <tuple>

namespace muster::sim::coroutine_scenario_test {
namespace {

using namespace std::chrono_literals;

TEST(SimCoroutineHandlers, AreDrawnWithEachMixOfSettingsButForNoRecordedSeed) {
    std::set<std::tuple<bool, bool, bool>> mixes;
    for (std::uint64_t seed = 1; seed <= 200; ++seed) {
        const Scenario s = Scenario::named("combined", 30, seed).value();
        if (s.coroutine_handlers) mixes.emplace(s.failover_after != 0s, s.workers != 0, s.io_loops != 0);
    }
    EXPECT_EQ(mixes.size(), 8U);
    for (const std::uint64_t seed : {171U, 503U, 584U, 635U, 924U})
        EXPECT_FALSE(Scenario::named("combined", 30, seed).value().coroutine_handlers) << seed;
}

TEST(SimCoroutineHandlers, AreAbsentUnlessNamedAndNeedAnOrchestrator) {
    EXPECT_FALSE(Scenario::from_json("{}").value().coroutine_handlers);
    EXPECT_EQ(Scenario{}.to_json().find("coroutine_handlers"), std::string::npos);
    EXPECT_EQ(Scenario::from_json(R"({"coroutine_handlers": true})").error().subject, "coroutine_handlers");
}

/// One node leaves and returns, 12 times.
std::string violation_of_leaves() {
    const Scenario s;
    std::unique_ptr<Workload> workload;
    WorldOptions options{.nodes = s.nodes};
    options.application = [&](std::size_t node, ClusterRemoteAdapter& /*adapter*/) {
        return workload->start(node);
    };
    World world(options);
    workload = make_coroutine_workload(world, s);
    try {
        world.start_all();
        for (int round = 0; round < 12; ++round) {
            if (!world.run_until_agreed(30s)) return "no-agreement";
            world.checker().condemned(2);
            world.leave(2);
            workload->leaves(2);
            if (!world.run_until([&] { return !world[2].running(); }, 30s)) return "no-stop";
            world.start(2);
        }
        world.run_for(s.fault_time - std::min(s.fault_time, world.elapsed()));
        workload->finish();
    } catch (const Violation& violation) {
        return violation.invariant;
    }
    return "none";
}

TEST(SimCoroutineHandlers, NoLeaveAbandonsACallWithoutAnError) { EXPECT_EQ(violation_of_leaves(), "none"); }

} // namespace
} // namespace muster::sim::coroutine_scenario_test
