// SPDX-License-Identifier: Apache-2.0
/// A cluster that has more voters than the bootstrap-expect of its nodes.
#include "node/outgrown_bootstrap.hpp"

#include "wire/service_path.hpp"
#include "world.hpp"
#include <gmock/gmock.h>

namespace muster::test {
namespace {

struct OutgrownCluster : testing::Test {
    SimNode& add(std::size_t expected, bool is_voting = true) {
        const std::size_t host = world.nodes.size();
        RemoteAdapterConfig config = world.config(host);
        config.daemon.cluster.bootstrap_expect = expected;
        config.daemon.cluster.voting = is_voting;
        return world.start(host, config);
    }
    void form(std::size_t expected) {
        for (int i = 0; i < 4; ++i) world.add_host();
        for (int i = 0; i < 3; ++i) add(expected);
        settle();
    }
    void settle() {
        ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
    }
    std::string problems() {
        std::string report;
        world.network.run_for(2s);
        world[0].daemon().async_ask(
            world[0].address(), {.target_path = activity_path}, 1s,
            [&](const result<Answer>& reply) { report = reply.value().payload.text(); });
        world.network.run_for(2s);
        return report;
    }
    std::size_t warnings() { return world[0].log->count("cluster.bootstrap.outgrown"); }

    static constexpr const char* none = R"({"problems":[]})";
    World world;
};

TEST_F(OutgrownCluster, IsAProblemUntilItShrinksAndIsLoggedOnceIfItLasts) {
    form(3);
    EXPECT_EQ(problems(), none);

    SimNode& fourth = add(3);
    settle();
    EXPECT_THAT(problems(), testing::AllOf(testing::HasSubstr("the cluster has 4 voters"),
                                           testing::HasSubstr("set bootstrap-expect to 4")));
    EXPECT_EQ(warnings(), 0U) << "a rollout may be about to remove a node";
    world.network.run_for(3 * OutgrownBootstrap::warning_after);
    EXPECT_EQ(warnings(), 1U);

    fourth.daemon().leave();
    ASSERT_TRUE(world.run_until([&] { return world.agree(world.all_but(fourth)); }));
    EXPECT_EQ(problems(), none);
}

TEST_F(OutgrownCluster, CountsNoNonVotingMember) {
    form(3);
    add(0, false);
    settle();
    EXPECT_EQ(problems(), none);
}

TEST_F(OutgrownCluster, IsNoProblemOnLoopback) {
    form(3);
    const DaemonSnapshot snapshot = world[0].daemon().snapshot();
    ClusterSettings settings;
    settings.bootstrap_expect = 1;
    const auto problem_at = [&](const std::string& host) {
        return OutgrownBootstrap{}.check(settings, snapshot.state->latest(),
                                         Address::remote("akka.tcp", "test", host, 2551), Instant{},
                                         world[0].runtime->log());
    };
    EXPECT_THAT(problem_at("10.0.0.1"), testing::HasSubstr("3 voters"));
    EXPECT_EQ(problem_at("127.0.0.1"), "");
}

TEST(OutgrownStartNode, IsNoProblemWithOneSeed) {
    sim::Network network{sim::NetworkOptions{}};
    const auto of_ada = network.make_runtime(network.add_host("ada"));
    const auto of_bob = network.make_runtime(network.add_host("bob"));
    const auto ada = start_node(*of_ada, "test", "10.0.0.1:7000").value();
    auto bob = start_node(*of_bob, "test", "10.0.0.2:7000", {"10.0.0.1"}).value();
    network.run_for(15s);
    ASSERT_EQ(bob.snapshot().self_status(), MemberStatus::Up);
    std::string report;
    bob.async_ask(bob.address(), {.target_path = activity_path}, 1s,
                  [&](const result<Answer>& reply) { report = reply.value().payload.text(); });
    network.run_for(2s);
    EXPECT_EQ(report, OutgrownCluster::none);
}

TEST_F(OutgrownCluster, IsNoProblemWithTheRuleOff) {
    form(0);
    EXPECT_EQ(problems(), none);
}

} // namespace
} // namespace muster::test
