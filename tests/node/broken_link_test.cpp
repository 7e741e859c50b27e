// SPDX-License-Identifier: Apache-2.0
// Monitoring on demand: one link fails between members that are not neighbours (protocol.md §12.11).
#include "world.hpp"

#include <algorithm>
#include <boost/asio/io_context.hpp>

namespace muster::test {
namespace {

class BrokenLink : public testing::Test {
protected:
    /// Six nodes with two monitors each.
    void form() {
        for (int i = 0; i < 6; ++i) world.add_host();
        for (std::size_t i = 0; i < 6; ++i) {
            RemoteAdapterConfig config = world.config(i);
            FailureDetectorSettings& detector = config.daemon.cluster.failure_detector;
            detector.monitored_by_nr_of_members = 2;
            world.start(i, std::move(config));
            ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
        }
        run_for(2s);
        for (younger = 5; younger > 0 && (monitors(0, younger) || monitors(younger, 0));) --younger;
        ASSERT_NE(younger, 0U);
    }
    bool monitors(std::size_t node, std::size_t other) {
        return std::ranges::count(world[node].daemon().monitored(), world[other].unique_address()) != 0;
    }
    void run_for(Duration time) {
        world.run_until([] { return false; }, time);
    }
    void cut() { world.cut({world.hosts[0]}, {world.hosts[younger]}); }
    void tell(std::size_t from, std::size_t to) {
        const Tell tell{.target_path = "/user/a", .payload = std::as_bytes(std::span{"x"})};
        ASSERT_EQ(world[from].daemon().route(world[to].address()).tell(tell), TellResult::Queued);
    }
    std::int64_t metric(std::size_t node, std::string_view name) {
        return world[node].runtime->metrics().value(name);
    }
    void expect_only_younger_end_downed() {
        ASSERT_TRUE(world.run_until([&] { return world.agree(world.all_but(world[younger])); },
                                    22s + SbrSettings{}.stable_after));
        ASSERT_TRUE(world.run_until([&] { return world[younger].stopped.has_value(); }, 15s));
        EXPECT_EQ(world[younger].stopped, ShutdownReason::Downed);
    }

    boost::asio::io_context never_runs;
    World world;
    std::size_t younger = 0; ///< neither monitors node 0 nor is monitored by it
};

TEST_F(BrokenLink, CostsTheYoungerEndIfTheOlderOneGetsNoAcknowledgement) {
    ASSERT_NO_FATAL_FAILURE(form());
    tell(0, younger);
    run_for(1s);
    cut();
    tell(0, younger);
    expect_only_younger_end_downed();
    EXPECT_EQ(metric(0, "cluster.monitor.on_demand"), 1);
}

TEST_F(BrokenLink, CostsTheYoungerEndIfThatGetsNoConnection) {
    ASSERT_NO_FATAL_FAILURE(form());
    cut();
    world.network.reset_connections(world.hosts[0], world.hosts[younger]);
    tell(younger, 0);
    expect_only_younger_end_downed();
}

TEST_F(BrokenLink, CostsNobodyWithoutTells) {
    ASSERT_NO_FATAL_FAILURE(form());
    cut();
    run_for(40s);
    EXPECT_TRUE(world.agree(world.all()));
    EXPECT_EQ(metric(0, "cluster.monitor.on_demand") + metric(younger, "cluster.monitor.on_demand"), 0);
}

TEST_F(BrokenLink, StaysAccusedUntilItHeals) {
    ASSERT_NO_FATAL_FAILURE(form());
    cut();
    tell(0, younger);
    ASSERT_TRUE(world.run_until(
        [&] { return world[0].saw<UnreachableMember>(world[younger].unique_address()); }, 15s));
    const auto is_accused = [&] {
        return !world[0].snapshot().state->latest().reachability().is_all_reachable();
    };
    EXPECT_FALSE(world.run_until([&] { return !is_accused(); }, 10s));
    world.heal();
    EXPECT_TRUE(world.run_until([&] { return world.agree(world.all()); }, 20s));
    run_for(10s);
    EXPECT_FALSE(monitors(0, younger));
    EXPECT_EQ(world[younger].sink->count(), 1U);
}

TEST_F(BrokenLink, IsNotSuspectedOfAPeerThatWithholdsCreditAndNeverReplies) {
    ASSERT_NO_FATAL_FAILURE(form());
    const MailboxOptions stuck{.executor = never_runs.get_executor(), .executor_timeout = 1h};
    const Registration mailbox = world[younger]
                                     .daemon()
                                     .receive(
                                         "/user/a", [](const Delivery&) {}, stuck)
                                     .value();
    const std::string payload(16 * 1024, 'x');
    const Tell tell{.target_path = "/user/a", .payload = std::as_bytes(std::span{payload})};
    const TellRoute route = world[0].daemon().route(world[younger].address());
    int accepted = 0;
    for (int second = 0; second < 30; ++second) {
        for (accepted = 0; route.tell(tell) == TellResult::Queued;) ++accepted;
        run_for(1s);
    }
    EXPECT_EQ(accepted, 0) << "the sender is blocked";
    EXPECT_EQ(metric(0, "cluster.monitor.on_demand"), 0);
    EXPECT_TRUE(world.agree(world.all()));
}

} // namespace
} // namespace muster::test
