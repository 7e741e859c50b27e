// SPDX-License-Identifier: Apache-2.0
/// Where the shards of a ShardGroup run, and what runs() says on a host that stalls.
#include "../support/short_times.hpp"
#include <gtest/gtest.h>
#include <muster/sharding/shard_group.hpp>
#include <muster/sim/world.hpp>
#include <optional>
#include <thread>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

/// A shard's state is the number of its begins, and padding.
class HostedShards : public testing::Test {
protected:
    struct Program {
        std::vector<int> begins;
        std::size_t running = 0;
        std::optional<ShardGroup> shards{};
    };

    void start_cluster(std::size_t nodes) {
        for (std::size_t node = 0; node < nodes; ++node) world.add_node();
        world.start_all();
        ASSERT_TRUE(world.run_until_agreed(30s));
    }
    void start_shards(std::size_t node) {
        const auto made = std::make_shared<Program>(Program{std::vector<int>(count)});
        Program* const program = made.get();
        const auto begin = [this, program](const ShardStart& start) {
            const std::size_t shard = start.shard;
            if (on_begin) on_begin(shard);
            program->begins[shard] = start.state.empty() ? 1 : std::stoi(start.state.substr(0, 10)) + 1;
            all_begins.resize(program->begins.size());
            losses += program->begins[shard] != ++all_begins[shard] ? 1 : 0;
            all_begins[shard] = program->begins[shard];
            ++program->running;
        };
        const auto end = [this, program](std::size_t shard) {
            --program->running;
            return std::to_string(program->begins[shard]) + std::string(padding, ' ');
        };
        program->shards = ShardGroup::start(world[node].daemon(), {.name = "test", .count = count},
                                            {.begin = begin, .end = end})
                              .value();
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

    /// From a failure: more than stable-after and the ownership lease.
    static constexpr Duration takeover_time_max = 45s;

    std::size_t count = 40;
    std::size_t padding = 0;
    std::function<void(std::size_t)> on_begin;
    std::vector<int> all_begins;
    int losses = 0;
    bool has_early_verdicts = true;
    sim::World world{{.configure = [this](std::size_t, RemoteAdapterConfig& config) {
        if (!has_early_verdicts) config = without_early_verdicts(std::move(config));
    }}};
};

TEST_F(HostedShards, PlaceTenThousandWithoutAskingEveryMember) {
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

TEST_F(HostedShards, KeepLargeStatesWhenTwoNodesLeaveTogether) {
    padding = 1'000'000;
    count = 12;
    start_all(3);
    world.leave(0);
    world.leave(1);
    ASSERT_TRUE(world.run_until([&] { return world.running().size() == 1; }, 30s));
    EXPECT_EQ(runs_on(2), count);
    EXPECT_EQ(losses, 0);
}

TEST_F(HostedShards, StopRunningOnAFrozenNodeBeforeTheyBeginElsewhere) {
    start_all(3);
    on_begin = [&](std::size_t shard) { EXPECT_FALSE(at(0).shards->runs(shard)); };
    world.pause(0, takeover_time_max + 5s);
    EXPECT_TRUE(world.run_until([&] { return running_on({1, 2}) == count; }, takeover_time_max));
    EXPECT_TRUE(world.run_until([&] { return !world[0].running() || runs_on(0) != 0; }, 60s));
    EXPECT_FALSE(world[0].running());
}

/// The parameter has the number of hosts, and the one that fails. Host 0 leads, relays and coordinates.
class FailedHost : public HostedShards,
                   public testing::WithParamInterface<std::pair<std::size_t, std::size_t>> {
protected:
    void SetUp() override {
        start_all(GetParam().first);
        world.run_for(7s); // longer than a lease from before the last join
    }
    bool are_shards_back_within(Duration limit) {
        return world.run_until([this] { return running_on(world.running()) == count; }, limit);
    }
    const std::size_t victim = GetParam().second;
};

TEST_P(FailedHost, ItsShardsAreBackWithin700msIfItRestartsAfter200) {
    world.crash(victim);
    world.run_for(200ms);
    world.start(victim);
    start_shards(victim);
    EXPECT_TRUE(are_shards_back_within(500ms));
}

TEST_P(FailedHost, ItsShardsAreBackRightAfterTheRemovalIfItLosesPower) {
    const UniqueAddress gone = *world[victim].identity;
    world.power_off(victim);
    ASSERT_TRUE(world.run_until([&] { return !world[1].snapshot().state->latest().has_member(gone); }, 4s));
    EXPECT_TRUE(are_shards_back_within(50ms));
}

INSTANTIATE_TEST_SUITE_P(, FailedHost,
                         testing::Values(std::pair{3U, 0U}, std::pair{3U, 2U}, std::pair{5U, 0U},
                                         std::pair{5U, 4U}));

TEST_F(HostedShards, AreSuspendedByALongStallAndKeepTheirState) {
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

TEST_F(HostedShards, RunOnlyOnMembersThatHaveStartedThem) {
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

TEST_F(HostedShards, AreRunningInsideBeginOnlyForItsThread) {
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

} // namespace
} // namespace muster::test
