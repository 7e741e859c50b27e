// SPDX-License-Identifier: Apache-2.0
// Nodes that were removed while they ran: alone (protocol.md §15.6), or as sides that have removed each other
// (§5.7).
#include "world.hpp"

#include <algorithm>

namespace muster::test {
namespace {

class RemovedSides : public testing::Test {
protected:
    using Nodes = std::vector<SimNode*>;

    /// Machines 0 and 1 are the seeds, unless `seed` names another.
    SimNode& start(std::size_t host, const SimNode* seed = nullptr) {
        while (world.hosts.size() <= std::max<std::size_t>(host, 1)) world.add_host();
        RemoteAdapterConfig config = world.config(host);
        if (seed != nullptr) config.daemon.cluster.seed_nodes = {seed->address()};
        if (change) change(config.daemon);
        return world.start(host, std::move(config));
    }
    void form(std::size_t count) {
        for (std::size_t i = 0; i < count; ++i) start(i);
        ASSERT_TRUE(agree(world.all()));
    }
    bool agree(const Nodes& who) {
        return world.run_until([&] { return world.agree(who); }, 30s);
    }
    void cut(const Nodes& left, const Nodes& right) {
        for (const SimNode* one : left)
            for (const SimNode* other : right) world.cut({one->host}, {other->host});
    }
    /// An operator on the `losing` side downs the other side, whose resolver downs this one.
    void split(const Nodes& losing, const Nodes& winning) {
        cut(losing, winning);
        run_for(2s);
        for (const SimNode* node : winning) losing.front()->daemon().down(node->address());
        ASSERT_TRUE(agree(losing));
        ASSERT_TRUE(agree(winning));
        run_for(40s);
    }
    void expect_yield(const Nodes& smaller, const Nodes& larger) {
        world.heal();
        const auto has_stopped = [](const SimNode* node) { return node->stopped == ShutdownReason::Downed; };
        ASSERT_TRUE(world.run_until([&] { return std::ranges::all_of(smaller, has_stopped); }, 15s));
        EXPECT_GE(total(smaller, "cluster.split.yielded"), std::ssize(smaller));
        EXPECT_GE(total(smaller, "cluster.split.detected"), 1);
        EXPECT_GE(total(larger, "cluster.split.detected"), 1);
        run_for(20s);
        EXPECT_TRUE(world.agree(larger));
        EXPECT_EQ(total(larger, "cluster.split"), 0);
    }
    void run_for(Duration time) {
        world.run_until([] { return false; }, time);
    }
    static std::int64_t total(const Nodes& nodes, std::string_view metric) {
        std::int64_t sum = 0;
        for (const SimNode* node : nodes) sum += node->runtime->metrics().value(metric);
        return sum;
    }
    Nodes nodes(std::initializer_list<std::size_t> indices) {
        Nodes all;
        for (const std::size_t index : indices) all.push_back(&world[index]);
        return all;
    }

    World world;
    std::function<void(DaemonConfig&)> change;
};

TEST_F(RemovedSides, TheSmallerOneYieldsAlthoughItHasNoSeed) {
    ASSERT_NO_FATAL_FAILURE(form(5));
    ASSERT_NO_FATAL_FAILURE(split(nodes({4}), nodes({0, 1, 2, 3})));
    expect_yield(nodes({4}), nodes({0, 1, 2, 3}));
}

TEST_F(RemovedSides, TheSmallerOneYieldsAlthoughItHasAllSeeds) {
    ASSERT_NO_FATAL_FAILURE(form(5));
    ASSERT_NO_FATAL_FAILURE(split(nodes({0, 1}), nodes({2, 3, 4})));
    expect_yield(nodes({0, 1}), nodes({2, 3, 4}));
}

TEST_F(RemovedSides, OfEqualSidesTheOneWithTheLowestAddressStaysEvenIfItThenShrinks) {
    ASSERT_NO_FATAL_FAILURE(form(4));
    ASSERT_NO_FATAL_FAILURE(split(nodes({1, 2}), nodes({0, 3})));
    world.heal();
    ASSERT_TRUE(world.run_until([&] { return world[1].stopped && world[2].stopped; }, 15s));
    world[3].daemon().leave();
    run_for(20s);
    EXPECT_EQ(world[3].stopped, ShutdownReason::Leaving);
    EXPECT_TRUE(world.agree(nodes({0})));
}

TEST_F(RemovedSides, MembersThatJoinedAfterTheSplitCount) {
    ASSERT_NO_FATAL_FAILURE(form(3));
    const Nodes shrunk = nodes({0, 1});
    Nodes grown = nodes({2});
    ASSERT_NO_FATAL_FAILURE(split(grown, shrunk));
    for (const std::size_t host : {3, 4}) grown.push_back(&start(host, &world[2]));
    cut(grown, shrunk);
    ASSERT_TRUE(agree(grown));
    expect_yield(shrunk, grown);
}

TEST_F(RemovedSides, BothOnlyRaiseTheAlarmIfYieldingIsOff) {
    change = [](DaemonConfig& config) { config.cluster.yield_to_older_cluster = false; };
    ASSERT_NO_FATAL_FAILURE(form(3));
    ASSERT_NO_FATAL_FAILURE(split(nodes({2}), nodes({0, 1})));
    world.heal();
    run_for(60s);
    EXPECT_TRUE(world.agree(nodes({2})));
    EXPECT_TRUE(world.agree(nodes({0, 1})));
    EXPECT_EQ(total(world.all(), "cluster.split"), 3);
}

TEST_F(RemovedSides, AMajorityDoesNotDialTheMembersThatItHasRemoved) {
    ASSERT_NO_FATAL_FAILURE(form(3));
    world[2].kill();
    ASSERT_TRUE(agree(nodes({0, 1})));
    run_for(10s);
    const std::int64_t failed = total(nodes({0, 1}), "transport.connects.failed");
    EXPECT_GT(failed, 0);
    run_for(30s);
    EXPECT_EQ(total(nodes({0, 1}), "transport.connects.failed"), failed);
}

TEST_F(RemovedSides, ANodeWithoutAResolverStopsWhenItLearnsOfItsRemoval) {
    change = [](DaemonConfig& config) { config.sbr.reset(); };
    ASSERT_NO_FATAL_FAILURE(form(3));
    cut(nodes({2}), nodes({0, 1}));
    world[0].daemon().down(world[2].address());
    ASSERT_TRUE(agree(nodes({0, 1})));
    world.heal();
    ASSERT_TRUE(world.run_until([&] { return world[2].stopped.has_value(); }, 15s));
    EXPECT_EQ(world[2].stopped, ShutdownReason::Downed);
    EXPECT_EQ(total(nodes({0, 1}), "cluster.split.detected"), 0);
}

TEST_F(RemovedSides, ANodeThatResumesAfterItsRemovalWarnsOfOnlyOneConnection) {
    ASSERT_NO_FATAL_FAILURE(form(5));
    world[4].runtime->pause();
    ASSERT_TRUE(agree(nodes({0, 1, 2, 3})));
    run_for(10s);
    world[4].runtime->resume();
    ASSERT_TRUE(world.run_until([&] { return world[4].stopped.has_value(); }, 15s));

    const MemoryLogSink& log = *world[4].log;
    EXPECT_GE(log.count("transport.handshake.failed"), 4U);
    EXPECT_GE(log.count("transport.handshake.refused"), 4U);
    const auto is_warning = [](const LogRecord& record) {
        return record.level >= LogLevel::Warning &&
               (record.code.starts_with("transport.handshake.") || record.code == "transport.link.goodbye");
    };
    EXPECT_EQ(std::ranges::count_if(log.records(), is_warning), 1);
}

} // namespace
} // namespace muster::test
