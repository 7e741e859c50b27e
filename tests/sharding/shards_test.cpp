// SPDX-License-Identifier: Apache-2.0
/// What Shards gains from its shard group and the ownership lease. tests/node/shards_test.cpp has its
/// interface.
#include "../support/short_times.hpp"
#include <gtest/gtest.h>
#include <muster/hash.hpp>
#include <muster/node/shards.hpp>
#include <muster/sim/world.hpp>
#include <optional>
#include <stdexcept>
#include <thread>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

/// A shard's state is the number of its begins, and padding.
class ShardsOnGroup : public testing::Test {
protected:
    struct Program {
        std::vector<int> begins;
        std::size_t running = 0;
        std::optional<Shards> shards{};
    };

    void start_cluster(std::size_t nodes) {
        for (std::size_t node = 0; node < nodes; ++node) world.add_node();
        world.start_all();
        ASSERT_TRUE(world.run_until_agreed(30s));
    }
    void start_shards(std::size_t node, const std::string& role = {}) {
        const auto made = std::make_shared<Program>(Program{std::vector<int>(count)});
        Program* const program = made.get();
        const auto begin = [this, program](std::size_t shard, const std::string& state) {
            if (on_begin) on_begin(shard);
            program->begins[shard] = state.empty() ? 1 : std::stoi(state.substr(0, 10)) + 1;
            all_begins.resize(program->begins.size());
            losses += program->begins[shard] != ++all_begins[shard] ? 1 : 0;
            all_begins[shard] = program->begins[shard];
            ++program->running;
        };
        const auto end = [this, program](std::size_t shard) {
            --program->running;
            if (on_end) on_end(shard);
            return std::to_string(program->begins[shard]) + std::string(padding, ' ');
        };
        program->shards = Shards::start(*world[node].node, name, count, {begin, end}, role).value();
        world[node].application = made;
    }
    void start_all(std::size_t nodes) {
        start_cluster(nodes);
        for (std::size_t node = 0; node < nodes; ++node) start_shards(node);
        world.run_for(1s);
    }
    Program& at(std::size_t node) { return world[node].program<Program>(); }
    std::size_t running_on(const std::vector<std::size_t>& nodes) {
        std::size_t sum = 0;
        for (const std::size_t node : nodes) sum += at(node).running;
        return sum;
    }
    std::size_t runs_on(std::size_t node) {
        std::size_t sum = 0;
        for (std::size_t shard = 0; shard < count; ++shard) sum += at(node).shards->runs(shard) ? 1 : 0;
        return sum;
    }
    std::int64_t sum_of(std::string_view metric) {
        std::int64_t sum = 0;
        for (const std::size_t node : world.running()) sum += world[node].runtime->metrics().value(metric);
        return sum;
    }

    /// From a failure: stable-after, the margin, and 5 s. An early removal makes the margin longer.
    static constexpr Duration takeover_time_max = 45s;

    std::string name = "test";
    std::size_t count = 40;
    std::size_t padding = 0;
    std::function<void(std::size_t)> on_begin, on_end;
    std::vector<int> all_begins;
    int losses = 0;
    bool has_early_verdicts = true;
    sim::World world{{.configure = [this](std::size_t node, RemoteAdapterConfig& config) {
        if (!has_early_verdicts) config = without_early_verdicts(std::move(config));
        config.daemon.cluster.roles = {node % 2 == 0 ? "even" : "odd"};
    }}};
};

TEST_F(ShardsOnGroup, PlaceTenThousandAsBeforeWithoutAskingEveryMember) {
    count = 10'000;
    start_all(3);
    ASSERT_EQ(running_on({0, 1, 2}), count);
    const std::vector<Member> up = world[0].snapshot().up_members();
    for (std::size_t shard = 0; shard < count; ++shard) {
        const Member* const owner = owner_of("/shards/test/" + std::to_string(shard), up);
        ASSERT_TRUE(at(*world.find(owner->address())).shards->runs(shard)) << shard;
    }
    EXPECT_LT(sum_of("node.asks"), 100);
    EXPECT_EQ(losses, 0);
}

TEST_F(ShardsOnGroup, RunOnTheBootstrapNodeOnceTheyRunOnAJoiner) {
    for (std::size_t node = 0; node < 2; ++node) world.add_node();
    world.start_all();
    for (std::size_t node = 0; node < 2; ++node) start_shards(node);
    ASSERT_TRUE(world.run_until([&] { return at(1).running != 0; }, 5s));
    EXPECT_NE(at(0).running, 0U);
    world.run_for(1s);
    EXPECT_EQ(all_begins, std::vector<int>(count, 1)) << "each begins in its place";
}

TEST_F(ShardsOnGroup, KeepLargeStatesWhenTwoNodesLeaveTogether) {
    padding = 1'000'000;
    count = 12;
    start_all(3);
    world.leave(0);
    world.leave(1);
    ASSERT_TRUE(world.run_until([&] { return world.running().size() == 1; }, 30s));
    EXPECT_EQ(runs_on(2), count);
    EXPECT_EQ(losses, 0);
}

TEST_F(ShardsOnGroup, StopRunningOnAFrozenNodeBeforeTheyBeginElsewhere) {
    start_all(3);
    on_begin = [&](std::size_t shard) { EXPECT_FALSE(at(0).shards->runs(shard)); };
    world.pause(0, takeover_time_max + 5s);
    EXPECT_TRUE(world.run_until([&] { return running_on({1, 2}) == count; }, takeover_time_max));
    EXPECT_TRUE(world.run_until([&] { return !world[0].running() || runs_on(0) != 0; }, 60s));
    EXPECT_FALSE(world[0].running());
}

TEST_F(ShardsOnGroup, AreSuspendedByALongStallAndKeepTheirState) {
    has_early_verdicts = false; // or the stall would cost the member
    start_all(3);
    const std::size_t own = runs_on(2);
    const std::vector<int> before = all_begins;
    world.pause(2, 6s);
    world.run_for(5500ms);
    EXPECT_EQ(runs_on(2), 0U);
    world.run_for(1s);
    EXPECT_EQ(runs_on(2), own);
    EXPECT_EQ(all_begins, before);
}

TEST_F(ShardsOnGroup, RunOnlyOnMembersThatHaveStartedThem) {
    start_cluster(3);
    start_shards(1);
    world.run_for(1s);
    EXPECT_EQ(runs_on(1), count);
    start_shards(2);
    world.run_for(1s);
    EXPECT_GT(runs_on(2), 0U);
    EXPECT_EQ(running_on({1, 2}), count);
    EXPECT_EQ(losses, 0);
}

TEST_F(ShardsOnGroup, RunNothingOnANodeWithAnotherCount) {
    start_cluster(2);
    start_shards(0);
    world.run_for(1s);
    ++count;
    start_shards(1);
    world.run_for(1s);
    EXPECT_EQ(at(0).running, count - 1);
    EXPECT_EQ(at(1).running, 0U);
}

TEST_F(ShardsOnGroup, AreRunningInsideBeginOnlyForItsThread) {
    start_cluster(1);
    on_begin = [&](std::size_t shard) {
        EXPECT_TRUE(at(0).shards->runs(shard));
        std::thread{[&] { EXPECT_FALSE(at(0).shards->runs(shard)); }}.join(); // a lock would never let it end
    };
    count = 2;
    start_shards(0);
    world.run_for(1s);
    EXPECT_EQ(runs_on(0), count);
}

TEST_F(ShardsOnGroup, RepeatABeginThatThrowsAndGoOnAfterAnEndThatThrows) {
    bool throws = true;
    on_begin = [&](std::size_t shard) {
        if (throws && shard == 7) throw std::runtime_error("no database");
    };
    start_all(2);
    EXPECT_EQ(running_on({0, 1}), count - 1);
    throws = false;
    on_begin = {};
    ASSERT_TRUE(world.run_until([&] { return running_on({0, 1}) == count; }, 30s));
    EXPECT_EQ(losses, 0);

    const std::size_t owner = at(0).shards->runs(7) ? 0 : 1;
    on_end = [](std::size_t shard) {
        if (shard == 7) throw std::runtime_error("no database");
    };
    world.leave(owner);
    ASSERT_TRUE(
        world.run_until([&] { return !world[owner].running() && at(1 - owner).running == count; }, 30s));
    EXPECT_EQ(losses, 1);
}

TEST_F(ShardsOnGroup, BeginAfterACrashWithTheCopyThatTheNodeStillHas) {
    start_cluster(3);
    for (std::size_t node = 0; node < 3; ++node) {
        start_shards(node);
        world.run_for(1s);
    }
    const std::vector<int> before = all_begins;
    world.crash(2);
    ASSERT_TRUE(world.run_until([&] { return running_on({0, 1}) == count; }, takeover_time_max));
    EXPECT_EQ(all_begins, before) << "each began as it did on the lost node";
}

TEST_F(ShardsOnGroup, BeginOnlyAfterTheRemovalMarginOfACutOffOwnerAlsoIfTheyMoveMeanwhile) {
    start_all(4);
    const std::size_t cut_off = at(3).running;
    const Instant cut_at = world.now();
    world.partition({3});
    ASSERT_TRUE(world.run_until([&] { return !world[0].daemon().are_removals_settled(); }, 30s));
    world.run_for(3s);
    EXPECT_EQ(running_on({0, 1, 2}), count - cut_off);
    world.leave(2);
    world.run_for(3s);
    EXPECT_EQ(running_on({0, 1}), count - cut_off);
    ASSERT_TRUE(world.run_until(
        [&] {
            return running_on({0, 1}) == count;
        },
        cut_at + takeover_time_max - world.now()));
    EXPECT_TRUE(world[0].daemon().are_removals_settled());
    EXPECT_FALSE(world[3].running());
}

TEST_F(ShardsOnGroup, OfOneNameAndDifferentRolesAreIndependent) {
    start_cluster(4);
    count = 7;
    start_shards(3, "even"); // it lacks the role, so its count does not matter
    world.run_for(1s);
    count = 20;
    start_shards(1, "odd");
    count = 40;
    for (const std::size_t node : {0U, 2U}) start_shards(node, "even");
    world.run_for(1s);
    EXPECT_EQ(running_on({0, 2}), 40U);
    EXPECT_EQ(at(1).running, 20U);
    EXPECT_EQ(at(3).running, 0U);
}

TEST_F(ShardsOnGroup, KeepTheirPlacementWithARoleAndALongName) {
    name = std::string(201, 'n');
    start_cluster(3);
    for (std::size_t node = 0; node < 3; ++node) start_shards(node, "even");
    world.run_for(1s);
    const std::vector<Member> up = world[0].snapshot().up_members("even");
    for (std::size_t shard = 0; shard < count; ++shard) {
        const Member* const owner = owner_of("/shards/" + name + '/' + std::to_string(shard), up);
        EXPECT_TRUE(at(*world.find(owner->address())).shards->runs(shard)) << shard;
    }
}

} // namespace
} // namespace muster::test
