// SPDX-License-Identifier: Apache-2.0
/// Shards between healthy nodes stay available, whatever a third node or a hot key does.
#include "../support/behind_proxy.hpp"
#include "tally_cluster.hpp"

namespace muster::test {
namespace {

struct Death {
    const char* name;
    std::size_t victim; ///< 0 is the coordinator, and 1 a proxy
    bool is_silent;
    bool is_removed_early = true; ///< false: only after stable-after, as among nodes that nothing restarts
};

class BesideADeadMember : public TallyCluster, public testing::WithParamInterface<Death> {
protected:
    static constexpr std::size_t leaver = 3;
    static constexpr std::size_t client = 4;

    void SetUp() override {
        roles[1].is_proxy = true;
        if (!GetParam().is_removed_early) failover_after = crash_after = 0s;
        form(6);
        keep_asking(client);
        world->run_for(1s);
        orphans = shards_on(GetParam().victim);
    }
    void kill() {
        GetParam().is_silent ? world->power_off(GetParam().victim)
                             : crash_behind_proxy(*world, GetParam().victim);
    }
    void wait_until_accused() {
        ASSERT_TRUE(world->run_until(
            [&] { return !(*world)[leaver].snapshot().state->latest().reachability().is_all_reachable(); },
            10s));
    }

    std::vector<std::size_t> orphans;
};

TEST_P(BesideADeadMember, ALeaverHandsOverAtOnceAndItsKeysPauseForUnderASecond) {
    kill();
    wait_until_accused();
    ASSERT_FALSE(shards_on(leaver).empty());
    leave(leaver);
    EXPECT_TRUE(world->run_until([&] { return shards_on(leaver).empty(); }, 1s));
    EXPECT_EQ(wait_left(leaver), "ok");
    expect_served(client, 1s, orphans);
}

TEST_P(BesideADeadMember, TheLeaversOwnMessagesToItFailNoLeaveEvenIfTheRemovalIsLate) {
    kill();
    wait_until_accused();
    for (const std::size_t shard : orphans)
        ASSERT_EQ(type(leaver).tell(keys[shard], text("add")), TellResult::Queued);
    leave(leaver);
    world->after(12s, [this] { world->pause(2, 2s); }); // it restarts stable-after
    EXPECT_EQ(wait_left(leaver), "ok");
}

TEST_P(BesideADeadMember, ALeaversStatesAreSafeWhenItIsKilledBeforeItsGoodbye) {
    kill();
    wait_until_accused();
    leave(leaver);
    world->run_for(2s);
    crash_behind_proxy(*world, leaver);
    world->run_for(12s);
    world->pause(2, 2s); // it restarts stable-after
    expect_served(client, 1s, orphans);
}

TEST_P(BesideADeadMember, ALeaverThatHasNotNoticedTheDeathLosesAFewSeconds) {
    kill();
    leave(leaver);
    EXPECT_EQ(wait_left(leaver), "ok");
    expect_served(client, 3s, orphans);
}

TEST_P(BesideADeadMember, ANewNodeReachesTheRunningShardsWhenItIsUp) {
    kill();
    wait_until_accused();
    const std::size_t joiner = join();
    ASSERT_TRUE(
        world->run_until([&] { return (*world)[joiner].snapshot().self_status() == MemberStatus::Up; }, 15s));
    for (std::size_t shard = 0; shard < options.count; ++shard) {
        if (std::ranges::count(orphans, shard) != 0) continue;
        EXPECT_TRUE(get(type(joiner), shard, 500ms)) << shard;
    }
}

TEST_P(BesideADeadMember, MovesToAJoinerThatAreUnderWayComplete) {
    end_time = 300ms;
    const std::size_t ends_before = ends;
    const std::size_t joiner = join();
    ASSERT_TRUE(world->run_until([&] { return ends > ends_before; }, 15s));
    world->run_for(100ms);
    kill();
    world->run_for(10s);
    EXPECT_FALSE(shards_on(joiner).empty());
    expect_served(client, 1s, orphans);
}

INSTANTIATE_TEST_SUITE_P(Availability, BesideADeadMember,
                         testing::Values(Death{"Coordinator", 0, false}, Death{"SilentCoordinator", 0, true},
                                         Death{"SilentProxy", 1, true}, Death{"Host", 5, false},
                                         Death{"SilentHost", 5, true}),
                         [](const auto& death) { return death.param.name; });

INSTANTIATE_TEST_SUITE_P(WithoutEarlyVerdicts, BesideADeadMember,
                         testing::Values(Death{"Coordinator", 0, false, false},
                                         Death{"SilentCoordinator", 0, true, false},
                                         Death{"SilentProxy", 1, true, false}, Death{"Host", 5, false, false},
                                         Death{"SilentHost", 5, true, false}),
                         [](const auto& death) { return death.param.name; });

using Availability = TallyCluster;

TEST_F(Availability, ATargetThatDiesBeforeItHasAcceptedCostsAboutASecond) {
    form(4);
    keep_asking(1);
    end_time = 300ms;
    const std::size_t ends_before = ends;
    const std::size_t joiner = join();
    ASSERT_TRUE(world->run_until([&] { return ends > ends_before; }, 15s));
    world->run_for(100ms);
    world->power_off(joiner);
    world->run_for(40s);
    expect_served(1, 2s);
}

TEST_F(Availability, ALeaversBacklogMovesWithItsShard) {
    workers = 1;
    roles[1].is_proxy = true;
    form(3);
    const std::size_t hot = shards_on(2).front();
    for (; sent[hot] < 2500; ++sent[hot])
        ASSERT_EQ(type(1).tell(keys[hot], text("work")), TellResult::Queued);
    leave(2);
    EXPECT_TRUE(world->run_until([&] { return !(*world)[2].running() || shards_on(2).empty(); }, 1s));
    EXPECT_EQ(wait_left(2), "ok");
    expect_served(1, 1s);
}

TEST_F(Availability, AnOverloadedHostGivesShardsToAJoiner) {
    workers = 1;
    options.placement = ShardPlacement::Balanced;
    roles[1].is_proxy = true;
    form(2);
    for (std::size_t shard = 0; shard < options.count; ++shard) // a minute of work
        for (; sent[shard] < 200; ++sent[shard])
            ASSERT_EQ(type(1).tell(keys[shard], text("work")), TellResult::Queued);
    const std::size_t joiner = join();
    EXPECT_TRUE(world->run_until([&] { return shards_on(joiner).size() == options.count / 2; }, 10s));
    expect_served(1, 1s);
}

TEST_F(Availability, AHotKeyFillsOnlyItsOwnShardAndDelaysTheOthersByASlice) {
    workers = 1;
    work_time = 1ms;
    roles[1].is_proxy = true;
    form(2);
    ShardGroupOptions other = options;
    other.name = "other";
    const Entities other_host = start_type(0, (*world)[0].daemon(), other);
    const Entities other_proxy = start_type(1, (*world)[1].daemon(), other);
    ASSERT_TRUE(get(other_proxy, 0, 10s));
    for (int round = 0; round < 10; ++round) {
        while (type(1).tell(keys[0], text("work")) == TellResult::Queued) ASSERT_LT(++sent[0], 30'000U);
        ASSERT_GE(sent[0], 2000U);
        for (std::size_t shard = 1; shard < options.count; ++shard) {
            EXPECT_TRUE(get(type(1), shard, 50ms)) << shard;
            EXPECT_TRUE(get(other_proxy, shard, 50ms)) << shard;
        }
    }
    world->run_for(10s); // the backlog
    expect_served(1, 1s);
}

class WholeStop : public TallyCluster, public testing::WithParamInterface<int> {};

TEST_P(WholeStop, FailsNoLeave) {
    form(3);
    const Duration apart = 1ms * GetParam();
    for (std::size_t node = 0; node < 3; ++node) {
        keep_asking(node);
        world->after(1s + apart * static_cast<int>(node), [this, node] { leave(node); });
    }
    const Instant began = world->now();
    for (std::size_t node = 0; node < 3; ++node) EXPECT_EQ(wait_left(node), "ok");
    EXPECT_LT((world->now() - began) / 1ms, 5000);
}

TEST_P(WholeStop, FailsNoLeaveWithABacklog) {
    workers = 1;
    work_time = 100ms;
    form(3);
    for (std::size_t node = 0; node < 3; ++node) {
        for (std::size_t i = 0; i < 600; ++i)
            ASSERT_EQ(type(node).tell(keys[i % keys.size()], text("work")), TellResult::Queued);
        world->after(1ms * GetParam() * static_cast<int>(node), [this, node] { leave(node); });
    }
    for (std::size_t node = 0; node < 3; ++node) EXPECT_EQ(wait_left(node), "ok");
}

INSTANTIATE_TEST_SUITE_P(MillisecondsApart, WholeStop, testing::Values(0, 1, 3, 7, 15));

} // namespace
} // namespace muster::test
