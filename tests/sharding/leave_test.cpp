// SPDX-License-Identifier: Apache-2.0
// Leaves that pause, are cut off or get stuck (protocol.md §9.3, §15.6, §17).
#include "group_fixture.hpp"

#include "node/node_internals.hpp"
#include <boost/asio/io_context.hpp>
#include <gmock/gmock.h>

namespace muster::test {
namespace {

using testing::HasSubstr;

/// With the parameter, the leaver hosts on a worker, where its own messages to its shards wait.
class TroubledLeave : public GroupedNodes, public testing::WithParamInterface<bool> {
protected:
    static constexpr std::size_t leaver = 2;

    /// Three hosts with a state in every shard. The leaver's executor stops until resume_executor().
    void form_with_slow_leaver(const std::function<void(std::size_t, DaemonConfig&)>& change = {},
                               std::size_t nodes = 3) {
        for (std::size_t i = 0; i < nodes; ++i) world.add_host();
        for (std::size_t i = 0; i < nodes; ++i) {
            RemoteAdapterConfig config = world.config(i);
            config.daemon.workers = GetParam() && i == leaver ? 1 : 0;
            if (change) change(i, config.daemon);
            world.start(i, std::move(config));
        }
        ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
        start(0);
        start(1);
        ShardHost host = host_of(leaver);
        host.on_workers = GetParam();
        if (!GetParam()) host.executor = executor.get_executor();
        start(leaver, host);
        ASSERT_TRUE(run_with_executor([&] { return !shards_on(leaver).empty() && running() == count; }));
        run_with_executor([] { return false; }, 1s);
        for (std::size_t shard = 0; shard < count; ++shard) state(shard) = "kept";
        identity = world[leaver].unique_address();
        for (const std::size_t shard : GetParam() ? shards_on(leaver) : std::vector<std::size_t>{}) {
            state(shard) = "k";
            for (const char* const part : {"e", "pt"})
                ASSERT_EQ(groups.at(leaver).tell(shard, "", text(part)), TellResult::Queued);
        }
    }
    bool run_with_executor(const std::function<bool()>& done, Duration limit = 60s) {
        const auto poll = [&] {
            executor.restart();
            executor.poll();
            return done();
        };
        if (GetParam()) worker_of(leaver).resume();
        const bool is_done = world.run_until(poll, limit);
        if (GetParam()) worker_of(leaver).pause();
        return is_done;
    }
    /// Another node is given the command, so the leaver is Exiting before it has handed over.
    void make_exiting() {
        world[0].daemon().leave(world[leaver].address());
        ASSERT_TRUE(
            world.run_until([&] { return world[leaver].snapshot().self_status() == MemberStatus::Exiting; }));
    }
    void pause_leaver(Duration time) {
        world[leaver].runtime->pause();
        run_for(time);
        world[leaver].runtime->resume();
        if (GetParam()) worker_of(leaver).pause();
    }
    bool is_removed() { return world[0].saw<MemberRemoved>(identity); }
    void expect_complete_hand_over() {
        ASSERT_TRUE(run_with_executor([&] { return world[leaver].stopped.has_value(); }));
        EXPECT_EQ(world[leaver].stopped, ShutdownReason::Leaving);
        EXPECT_EQ(losses(), "");
        ASSERT_TRUE(settle());
        EXPECT_TRUE(is_removed());
        for (std::size_t shard = 0; shard < count; ++shard) EXPECT_EQ(state(shard), "kept") << shard;
    }
    std::string losses() {
        std::string lines;
        for (const LogRecord& record : world[leaver].log->records())
            if (record.code == "sharding.leave.incomplete") lines += record.to_line() + '\n';
        return lines;
    }

    boost::asio::io_context executor;
    UniqueAddress identity;
};

TEST_P(TroubledLeave, AnExitingNodeThatPausesForLessThanStableAfterKeepsItsStates) {
    ASSERT_NO_FATAL_FAILURE(form_with_slow_leaver());
    ASSERT_NO_FATAL_FAILURE(make_exiting());
    for (const Duration pause : {2s, 9s}) {
        pause_leaver(pause);
        EXPECT_TRUE(world[0].saw<UnreachableMember>(identity));
        EXPECT_FALSE(is_removed());
        run_for(500ms);
    }
    expect_complete_hand_over();
}

TEST_P(TroubledLeave, TheLeaderOfAnotherDataCenterDoesNotCutAHandOverShort) {
    const auto last_is_remote = [](std::size_t node, DaemonConfig& config) {
        if (node == 3) config.cluster.multi_dc.self_data_center = "remote";
    };
    ASSERT_NO_FATAL_FAILURE(form_with_slow_leaver(last_is_remote, 4));
    ASSERT_NO_FATAL_FAILURE(make_exiting());
    run_for(8s);
    EXPECT_TRUE(world[3].saw<MemberExited>(identity));
    EXPECT_FALSE(is_removed());
    expect_complete_hand_over();
}

TEST_P(TroubledLeave, AnExitingNodeIsRemovedAfterStableAfterAndStopsWhenItLearnsOfThat) {
    ASSERT_NO_FATAL_FAILURE(form_with_slow_leaver());
    ASSERT_NO_FATAL_FAILURE(make_exiting());
    world[leaver].runtime->pause();
    EXPECT_FALSE(world.run_until([&] { return is_removed(); }, 20s));
    EXPECT_TRUE(world.run_until([&] { return is_removed(); }, 3s));
    run_for(6s);
    world[leaver].runtime->resume();
    ASSERT_TRUE(run_with_executor([&] { return world[leaver].stopped.has_value(); }, 10s));
    EXPECT_EQ(world[leaver].stopped, ShutdownReason::Downed);
    EXPECT_EQ(groups.at(leaver).tell(0, "", text("m")), TellResult::NoRoute);
    EXPECT_THAT(losses(), HasSubstr("states are lost"));
}

TEST_P(TroubledLeave, ARemovedNodeDoesNotWaitForAStuckHandOver) {
    options.drain_timeout = options.call_timeout = 1h;
    ASSERT_NO_FATAL_FAILURE(form_with_slow_leaver());
    ASSERT_NO_FATAL_FAILURE(make_exiting());
    run_for(11s); // cluster-exiting has begun
    world[0].daemon().down(world[leaver].address());
    // The last two phases also wait for a stuck worker.
    ASSERT_TRUE(world.run_until([&] { return world[leaver].stopped.has_value(); }, GetParam() ? 40s : 25s));
    EXPECT_EQ(world[leaver].stopped, ShutdownReason::Downed);
}

TEST_P(TroubledLeave, AStuckOneEndsWithinTheLongestShutdownAndLogsEveryLoss) {
    options.drain_timeout = options.call_timeout = 1h;
    ASSERT_NO_FATAL_FAILURE(form_with_slow_leaver());
    const std::size_t own = shards_on(leaver).front();
    EXPECT_EQ(groups.at(0).tell(own, "", text("received")), TellResult::Queued);
    const auto longest = NodeInternals{world[leaver].daemon()}.config().shutdown_time_max();
    for (std::size_t phase = 0; phase < shutdown_phase_count; ++phase)
        world[leaver].daemon().add_shutdown_task(static_cast<ShutdownPhase>(phase), "stuck",
                                                 [](UniqueFunction<void()>) {});
    start_leave(leaver);
    run_for(26s);
    EXPECT_EQ(groups.at(leaver).tell(own, "", text("sent")), TellResult::Queued);
    ASSERT_TRUE(world.run_until([&] { return leaves.contains(leaver); }, longest - 26s + 100ms));
    EXPECT_FALSE(leaves.at(leaver));
    EXPECT_THAT(losses(), HasSubstr("states are lost"));
    EXPECT_THAT(losses(), HasSubstr("has not confirmed this node's last messages"));
    EXPECT_THAT(losses(), HasSubstr("received messages were not handled"));
}

TEST_P(TroubledLeave, LogsItsLossIfTheProcessExitsFirst) {
    ASSERT_NO_FATAL_FAILURE(form_with_slow_leaver());
    start_leave(leaver);
    run_for(3s);
    const NodeInternals node{world[leaver].daemon()};
    node.post([&node] { node.announce_exit(); });
    run_for(1ms);
    EXPECT_THAT(losses(), HasSubstr("states are lost"));
}

TEST_P(TroubledLeave, LogsItsLossIfAPhaseEndsTheShutdown) {
    const auto gives_up = [](std::size_t, DaemonConfig& config) {
        config.shutdown_phase(ShutdownPhase::ClusterShardingShutdownRegion).recover = false;
    };
    ASSERT_NO_FATAL_FAILURE(form_with_slow_leaver(gives_up));
    EXPECT_FALSE(leave(leaver));
    EXPECT_THAT(losses(), HasSubstr("states are lost"));
}

INSTANTIATE_TEST_SUITE_P(LocalSender, TroubledLeave, testing::Bool(), testing::PrintToStringParamName{});

/// The only host has lost contact with both other electors. A member without a vote still reaches it.
class LeaveDuringALapse : public GroupedNodes {
protected:
    static constexpr std::size_t host = 0;
    static constexpr std::size_t client = 3;

    void SetUp() override {
        for (std::size_t node = 0; node <= client; ++node) world.add_host();
        for (std::size_t node = 0; node <= client; ++node) {
            RemoteAdapterConfig config = world.config(node);
            config.daemon.cluster.voting = node != client;
            world.start(node, std::move(config));
        }
        ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
        start(host);
        start_proxy(client);
        ASSERT_TRUE(settle());
        world.cut({world.hosts[host]}, {world.hosts[1], world.hosts[2]});
        run_for(600ms);
    }
    /// The host begins to leave while a message of `sender` waits, and exits. Returns the losses that it
    /// logs.
    std::string exit_with_message_of(std::size_t sender) {
        EXPECT_EQ(groups.at(sender).tell(0, "", text("waits")), TellResult::Queued);
        run_for(10ms);
        start_leave(host);
        run_for(100ms);
        const NodeInternals node{world[host].daemon()};
        node.post([&node] { node.announce_exit(); });
        run_for(1ms);

        EXPECT_EQ(metric(host, "node.ownership.interruptions"), 1);
        EXPECT_EQ(metric(host, "node.ownership.expiries"), 0);
        EXPECT_EQ(handled, 0U);
        std::string lines;
        for (const LogRecord& record : world[host].log->records())
            if (record.code == "sharding.leave.incomplete") lines += record.to_line() + '\n';
        return lines;
    }
};

TEST_F(LeaveDuringALapse, ReportsTheMessagesThatStillWaitWhenTheProcessExits) {
    EXPECT_THAT(exit_with_message_of(client), HasSubstr("received messages were not handled"));
}

TEST_F(LeaveDuringALapse, ReportsTheMessagesToItsOwnShardsAsUnconfirmed) {
    EXPECT_THAT(exit_with_message_of(host), HasSubstr("has not confirmed this node's last messages"));
}

} // namespace
} // namespace muster::test
