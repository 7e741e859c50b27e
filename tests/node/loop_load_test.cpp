// SPDX-License-Identifier: Apache-2.0
/// The load of a node's loops, and the reports of those that are full or stalled.
#include "net/io_loops.hpp"
#include "node_pair.hpp"
#include <gmock/gmock.h>

namespace muster::test {
namespace {

class LoopLoads : public NodePair {
public:
    void start_loops(std::size_t count, std::size_t workers = 0) {
        start([count, workers](RemoteAdapterConfig& config) {
            config.transport.io_loops = count;
            config.daemon.workers = workers;
            config.daemon.worker_timeout = 5s;
        });
    }
    sim::Runtime& own_loop() { return *world[1].runtime; }
    sim::Runtime& io_loop(std::size_t number) {
        return dynamic_cast<sim::Runtime&>(*net::io_loop_of(own_loop(), number).value());
    }
    ClusterDaemonHandle::LoopStatus status(std::size_t position) {
        return node(1).loop_statuses().at(position);
    }

    /// Keeps `loop` busy for `percent` of every 10 ms.
    void load(sim::Runtime& loop, int percent, Duration time) {
        for (Duration done{}; done < time; done += 10ms) {
            loop.post([&loop, percent] { loop.spend(percent * 100us); });
            world.network.run_for(10ms);
        }
    }
    /// One field of each record with that code.
    std::vector<std::string> logged(std::string_view code, std::string_view field = "loop") {
        std::vector<std::string> values;
        for (const LogRecord& record : world[1].log->records())
            for (const LogField& one : record.fields)
                if (record.code == code && one.name == field) values.push_back(one.value);
        return values;
    }
};

TEST_F(LoopLoads, TheNodesLoopIsMeasuredWithoutIoLoops) {
    start_loops(0);
    load(own_loop(), 40, 3s);
    ASSERT_EQ(node(1).loop_statuses().size(), 1U);
    EXPECT_FALSE(status(0).io_loop);
    EXPECT_NEAR(status(0).load.value_or(-1), 0.4, 0.01);
    EXPECT_NEAR(static_cast<double>(metric(1, "node.loops.load_percent.node")), 40, 1);
    EXPECT_EQ(metric(0, "node.loops.load_percent.node"), 0);

    world.network.run_for(3s);
    EXPECT_EQ(status(0).load, 0.0);
}

TEST_F(LoopLoads, EachIoLoopHasItsOwn) {
    start_loops(3);
    load(io_loop(1), 70, 3s);
    ASSERT_EQ(node(1).loop_statuses().size(), 4U);
    EXPECT_EQ(status(2).io_loop, 1U);
    EXPECT_NEAR(status(2).load.value_or(-1), 0.7, 0.01);
    EXPECT_NEAR(static_cast<double>(metric(1, "node.loops.load_percent.1")), 70, 1);
    for (const std::size_t idle : {0U, 1U, 3U}) EXPECT_EQ(status(idle).load, 0.0) << idle;
}

TEST_F(LoopLoads, NeitherAHighLoadNorBurstsAreFull) {
    start_loops(0);
    load(own_loop(), 85, 15s);
    for (int burst = 0; burst < 3; ++burst) {
        load(own_loop(), 98, 7s);
        world.network.run_for(2s);
    }
    EXPECT_THAT(logged("node.loop.full"), testing::IsEmpty());
}

TEST_F(LoopLoads, OneLongCallIsNotFull) {
    start_loops(0);
    own_loop().post([this] { own_loop().spend(30s); });
    world.network.run_for(35s);
    EXPECT_THAT(logged("node.loop.full"), testing::IsEmpty());
}

TEST_F(LoopLoads, AFullLoopIsLoggedOncePerEpisode) {
    start_loops(0);
    load(own_loop(), 95, 13s);
    EXPECT_TRUE(status(0).is_full);
    EXPECT_THAT(logged("node.loop.full", "advice"),
                testing::ElementsAre(testing::AllOf(testing::HasSubstr("set --workers"),
                                                    testing::HasSubstr("set --io-loops"),
                                                    testing::HasSubstr("one peer never uses more"))));

    world.network.run_for(4s); // a dip does not end it
    load(own_loop(), 95, 70s);
    EXPECT_THAT(logged("node.loop.full"), testing::ElementsAre("node"));
    EXPECT_THAT(logged("node.loop.relieved"), testing::IsEmpty());

    world.network.run_for(13s);
    EXPECT_FALSE(status(0).is_full);
    EXPECT_THAT(logged("node.loop.relieved"), testing::ElementsAre("node"));
}

TEST_F(LoopLoads, TheNextEpisodeIsLoggedAMinuteLaterAtTheEarliest) {
    start_loops(0);
    load(own_loop(), 95, 13s);
    world.network.run_for(13s);
    load(own_loop(), 95, 13s);
    EXPECT_TRUE(status(0).is_full);
    EXPECT_EQ(logged("node.loop.full").size(), 1U);
    load(own_loop(), 95, 35s);
    EXPECT_EQ(logged("node.loop.full").size(), 2U);
}

TEST_F(LoopLoads, TheAdviceFitsTheLoop) {
    start_loops(2);
    load(io_loop(1), 95, 13s);
    load(own_loop(), 95, 13s);
    EXPECT_THAT(logged("node.loop.full"), testing::ElementsAre("1", "node"));
    EXPECT_THAT(logged("node.loop.full", "advice"),
                testing::ElementsAre(testing::HasSubstr("raise --io-loops; one peer never uses more"),
                                     testing::AllOf(testing::HasSubstr("--workers"),
                                                    testing::Not(testing::HasSubstr("--io-loops")))));
}

TEST_F(LoopLoads, TheAdviceForANodeWithWorkersAndWithoutIoLoopsBeginsWithIoLoops) {
    start_loops(0, 2);
    load(own_loop(), 95, 13s);
    EXPECT_THAT(logged("node.loop.full", "advice"),
                testing::ElementsAre(testing::StartsWith("set --io-loops")));
}

TEST_F(LoopLoads, AStalledIoLoopIsNamedAndFailsAfterTheWorkerTimeout) {
    start_loops(3);
    io_loop(2).pause();
    world.network.run_for(900ms);
    EXPECT_THAT(logged("node.io_loop.stalled"), testing::IsEmpty());
    world.network.run_for(1100ms);
    EXPECT_THAT(logged("node.io_loop.stalled"), testing::ElementsAre("2"));
    EXPECT_EQ(metric(1, "node.io_loops.stalled"), 1);
    EXPECT_GE(status(3).stalled_for, 1s);
    EXPECT_FALSE(status(3).has_failed);

    load(io_loop(0), 50, 4s); // the node's ticks pause, but its samples go on
    EXPECT_NEAR(status(1).load.value_or(-1), 0.5, 0.02);
    EXPECT_TRUE(status(3).has_failed);
    EXPECT_FALSE(status(1).has_failed);
    EXPECT_THAT(logged("node.io_loop.failed"), testing::ElementsAre("2"));

    io_loop(2).resume();
    world.network.run_for(10ms);
    EXPECT_EQ(metric(1, "node.io_loops.stalled"), 0);
    EXPECT_FALSE(status(3).has_failed);
    EXPECT_THAT(logged("node.io_loop.resumed"), testing::ElementsAre("2"));
}

TEST_F(LoopLoads, AWorkerIsSampledDuringAndAfterTheStallOfAnIoLoop) {
    start_loops(3, 2);
    auto& worker = dynamic_cast<sim::Runtime&>(*world[1].daemon().workers()[1]);
    worker.pause();
    io_loop(2).pause();
    world.network.run_for(2s);
    EXPECT_THAT(logged("node.io_loop.stalled"), testing::ElementsAre("2"));
    EXPECT_THAT(logged("node.worker.stuck", "worker"), testing::ElementsAre("1"));

    io_loop(2).resume();
    world.network.run_for(10ms);
    EXPECT_EQ(metric(1, "node.io_loops.stalled"), 0);
    EXPECT_EQ(metric(1, "node.workers.stuck"), 1);
    worker.resume();
    world.network.run_for(600ms);
    EXPECT_THAT(logged("node.worker.resumed", "worker"), testing::ElementsAre("1"));
}

TEST_F(LoopLoads, OfTwoStalledIoLoopsOneMayResume) {
    start_loops(3);
    io_loop(0).pause();
    io_loop(2).pause();
    world.network.run_for(2s);
    EXPECT_EQ(metric(1, "node.io_loops.stalled"), 2);
    io_loop(0).resume();
    world.network.run_for(5s);
    EXPECT_EQ(metric(1, "node.io_loops.stalled"), 1);
    EXPECT_THAT(logged("node.io_loop.resumed"), testing::ElementsAre("0"));
    EXPECT_THAT(logged("node.io_loop.failed"), testing::ElementsAre("2"));
}

TEST_F(LoopLoads, AnIoLoopThatHangsInOneCallIsStalledAndNotFull) {
    start_loops(2);
    io_loop(0).post([this] { io_loop(0).spend(20s); });
    world.network.run_for(19s);
    EXPECT_EQ(status(1).load, 1.0);
    EXPECT_THAT(logged("node.io_loop.stalled"), testing::ElementsAre("0"));
    EXPECT_THAT(logged("node.loop.full"), testing::IsEmpty());
}

TEST_F(LoopLoads, AFrozenProcessHasNoFailedIoLoop) {
    start_loops(3);
    io_loop(1).pause();
    world.network.run_for(700ms);
    own_loop().pause();
    world.network.run_for(60s);
    own_loop().resume();
    io_loop(1).resume();
    world.network.run_for(2s);
    EXPECT_THAT(logged("node.io_loop.failed"), testing::IsEmpty());
    EXPECT_EQ(metric(1, "node.io_loops.stalled"), 0);
}

TEST_F(LoopLoads, ANodeStopsWhileAnIoLoopIsStalled) {
    start_loops(2);
    io_loop(0).pause();
    world.network.run_for(2s);
    node(1).leave();
    ASSERT_TRUE(world.run_until([&] { return world[1].stopped.has_value(); }, 200s));
    world.network.run_for(2s);
    EXPECT_THAT(node(1).loop_statuses(), testing::IsEmpty());
    EXPECT_EQ(metric(1, "node.io_loops.stalled"), 0) << "or its alert would outlive the node";
}

} // namespace
} // namespace muster::test
