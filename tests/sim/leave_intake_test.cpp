// SPDX-License-Identifier: Apache-2.0
/// The simulator compares accepted with handled tells at every graceful leave.
#include "../simulation/leave_intake_workload.hpp"
#include <gtest/gtest.h>
#include <muster/sim/world/checker.hpp>

namespace muster::sim::leave_intake_test {
namespace {

using namespace std::chrono_literals;

TEST(SimLeaveIntake, NoLeaveLosesATellThatWasOnItsWay) {
    std::unique_ptr<Workload> workload;
    WorldOptions options{.nodes = 3};
    options.links.delay.min = options.links.delay.max = 20ms;
    options.application = [&](std::size_t node, ClusterRemoteAdapter& /*adapter*/) {
        return workload->start(node);
    };
    World world(options);
    workload = make_leave_intake_workload(world);
    world.start_all();
    for (std::size_t node = 0; node < world.size(); ++node) {
        ASSERT_TRUE(world.run_until_agreed(30s));
        world.checker().condemned(node);
        world.leave(node);
        workload->leaves(node);
        ASSERT_TRUE(world.run_until([&] { return !world[node].running(); }, 30s));
        EXPECT_GT(world[(node + 1) % 3].runtime->metrics().value("transport.tells.refused.no_route"), 0);
        world.start(node);
    }
    workload->finish();
}

} // namespace
} // namespace muster::sim::leave_intake_test
