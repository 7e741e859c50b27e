// SPDX-License-Identifier: Apache-2.0
/// How soon whole nodes remove a member, and whom they spare: with crash-after (protocol.md §15.13), with a
/// failover-after below a second, and right after a join.
#include "../support/behind_proxy.hpp"
#include "../support/own_majority.hpp"
#include "../support/short_times.hpp"
#include "base/crash_role.hpp"
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <muster/node/ownership_lease.hpp>
#include <muster/sharding/shard_group.hpp>
#include <muster/sim/world.hpp>
#include <set>

namespace muster::sim::detection_test {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

class Detection : public testing::Test {
protected:
    void start(std::size_t nodes, std::uint64_t seed = 1) {
        WorldOptions options{.seed = seed, .nodes = nodes, .seed_nodes = seed_nodes};
        options.configure = [this](std::size_t node, RemoteAdapterConfig& config) {
            config.daemon.cluster.bootstrap_expect = bootstrap_expect;
            config.daemon.sbr = without_settings.contains(node) ? patient : settings;
            config.daemon.sbr->dry_run = node == dry_runner;
            if (node == without_electorate) muster::test::keep_no_electorate(config.daemon);
        };
        options.application = [](std::size_t, ClusterRemoteAdapter& node) {
            ShardHost host{.begin = [](const ShardStart&) {},
                           .end = [](std::size_t) { return std::string{}; }};
            const ShardGroupOptions group{
                .name = "keys", .count = shards, .placement = ShardPlacement::Balanced};
            return std::make_shared<ShardGroup>(ShardGroup::start(node, group, std::move(host)).value());
        };
        world = std::make_unique<World>(std::move(options));
        world->start_all();
        ASSERT_TRUE(world->run_until_agreed(30s));
    }
    void form(std::size_t nodes, std::uint64_t seed = 1) {
        start(nodes, seed);
        world->run_for(12s + 37ms * static_cast<int>(seed));
    }

    World::Node& at(std::size_t node) { return (*world)[node]; }
    std::size_t join() { return world->start(world->add_node()).index; }
    /// As node 1 sees it.
    bool is_removed_within(std::size_t node, Duration limit) {
        const UniqueAddress victim = at(node).identity.value();
        return world->run_until([&] { return !at(1).snapshot().state->latest().has_member(victim); }, limit);
    }
    bool are_removals_settled(std::size_t node) { return at(node).daemon().are_removals_settled(); }
    std::string why(std::size_t node) {
        std::optional<std::string> wait;
        at(node).daemon().not_converged_report(
            [&](const ConvergenceReport& report) { wait = report.resolver_waits_for; });
        EXPECT_TRUE(world->run_until([&] { return wait.has_value(); }, 1s));
        return wait.value_or("");
    }
    std::size_t running_shards() {
        std::set<std::size_t> running;
        for (const std::size_t node : world->running())
            for (std::size_t shard = 0; shard < shards; ++shard)
                EXPECT_TRUE(!at(node).program<ShardGroup>().runs(shard) || running.insert(shard).second)
                    << "two owners of " << shard;
        return running.size();
    }
    void refuse(std::size_t node, Duration length) {
        world->set_proxy(node, Proxy::Refuses);
        world->after(length, [this, node] { world->set_proxy(node, Proxy::Transparent); });
    }
    void expect_all_to_stay() {
        world->run_for(40s);
        EXPECT_EQ(world->running().size(), world->size());
        EXPECT_TRUE(world->agreed());
    }

    static constexpr std::size_t shards = 10;
    /// Each test turns on the times that it is about. The default failover-after would hide them.
    static inline const SbrSettings patient = muster::test::without_early_verdicts().daemon.sbr.value();
    SbrSettings settings = patient;
    std::size_t seed_nodes = WorldOptions{}.seed_nodes;
    std::size_t bootstrap_expect = 0;
    std::set<std::size_t> without_settings;
    std::optional<std::size_t> dry_runner;
    std::optional<std::size_t> without_electorate;
    std::unique_ptr<World> world;
};

class CrashAfter : public Detection {
protected:
    CrashAfter() { settings.crash_after = 4s; }
    /// An exit that the others see would not wait for crash-after.
    void crash(std::size_t node) { muster::test::crash_behind_proxy(*world, node); }
};

TEST_F(CrashAfter, RemovesAKilledLeaderOfThreeAndItsShardsReturn) {
    form(3);
    crash(0);
    EXPECT_FALSE(is_removed_within(0, 4s));
    ASSERT_TRUE(is_removed_within(0, 500ms));
    EXPECT_THAT(at(1).daemon().decisions().at(0)->to_line(), HasSubstr("crash-after"));
    world->run_for(1500ms);
    EXPECT_EQ(running_shards(), shards);
}

TEST_F(CrashAfter, CountsForEachMemberWhileOthersKeepDying) {
    for (const Duration gap : {1000ms, 3000ms, 4100ms}) {
        form(9);
        const Instant first = world->now();
        const std::array<std::size_t, 4> victims{8, 0, 6, 4}; // the leader too
        for (int i = 0; i < 4; ++i) world->after(i * gap, [this, node = victims.at(i)] { crash(node); });
        for (int i = 0; i < 4; ++i) {
            EXPECT_FALSE(is_removed_within(victims.at(i), first + i * gap + 4s - world->now()));
            ASSERT_TRUE(is_removed_within(victims.at(i), 900ms)) << i << " at a gap of " << gap / 1ms;
        }
    }
}

TEST_F(CrashAfter, DoesNotWaitForAPausedMemberAndSparesIt) {
    form(5);
    world->pause(4, 18s);
    world->run_for(10s);
    crash(3);
    EXPECT_TRUE(is_removed_within(3, 4500ms));
    EXPECT_FALSE(is_removed_within(4, 40s));
}

TEST_F(CrashAfter, ItsDownsDelayASilentMemberOnlyUntilTheGuardVotes) {
    form(7);
    world->pause(6, 1h);
    crash(5);
    world->after(18s, [this] { crash(4); });
    EXPECT_FALSE(is_removed_within(6, 20s));
    EXPECT_TRUE(is_removed_within(6, 8s));
}

TEST_F(CrashAfter, LeavesOneSideIfTheLeaderIsCutOffAsItComesDue) {
    for (Duration cut_at = 3700ms; cut_at <= 4300ms; cut_at += 200ms) {
        form(7);
        crash(6);
        world->run_for(cut_at);
        world->partition({0, 2});
        for (int second = 0; second < 45; ++second, world->run_for(1s)) running_shards();
        EXPECT_THAT(world->running(), testing::ElementsAre(1, 3, 4, 5));
        EXPECT_EQ(running_shards(), shards);
    }
}

TEST_F(CrashAfter, CountsLaterDeathsAgainstTheMajority) {
    form(4);
    crash(3);
    world->run_for(2s);
    crash(2);
    world->run_for(500ms);
    EXPECT_THAT(why(1), HasSubstr("decides in 20 s"));
    EXPECT_FALSE(is_removed_within(3, 19s));
    EXPECT_TRUE(is_removed_within(3, 5s));
}

TEST_F(CrashAfter, EveryMemberCountsDownToIt) {
    form(16);
    crash(9);
    world->run_for(1500ms);
    crash(5);
    world->run_for(1s);
    std::vector<std::string> waits;
    for (const std::size_t node : world->running()) waits.push_back(why(node));
    EXPECT_THAT(waits, testing::Each(HasSubstr("decides in 2 s")));
    EXPECT_THAT(waits, testing::Contains(HasSubstr(at(9).address.host_port() + " has refused connections")));
    EXPECT_TRUE(is_removed_within(9, 2s));
}

TEST_F(CrashAfter, TheMonitorsOfAPausedMemberCountDownToStableAfter) {
    form(3);
    world->pause(2, 15s);
    world->run_for(4s);
    for (const std::size_t node : {0, 1})
        EXPECT_THAT(why(node), testing::ContainsRegex("decides in 1[78] s"));
}

TEST_F(CrashAfter, NeedsNoSettingOnTheOtherMembers) {
    without_settings = {0, 1};
    form(3);
    crash(2);
    EXPECT_TRUE(is_removed_within(2, 4500ms));
}

TEST_F(CrashAfter, AMemberWithoutItOutlastsFifteenSecondsOfRefusals) {
    without_settings = {4};
    form(5);
    refuse(4, 15s);
    expect_all_to_stay();
}

TEST_F(CrashAfter, NorDoesSuchAMemberGoWithOneThatHasCrashed) {
    without_settings = {4};
    form(5);
    crash(3);
    refuse(4, 15s);
    EXPECT_FALSE(is_removed_within(4, 21s));
    EXPECT_TRUE(is_removed_within(3, 1s));
}

TEST_F(CrashAfter, SparesAPauseAndACut) {
    form(5);
    world->pause(4, 19s);
    expect_all_to_stay();
    world->partition({3});
    world->after(18s, [this] { world->heal(); });
    expect_all_to_stay();
}

TEST_F(CrashAfter, SparesBriefRefusalsAlsoAtTheEndOfALongSilence) {
    form(5);
    refuse(4, 3s);
    expect_all_to_stay();
    world->set_proxy(4, Proxy::Swallows);
    world->run_for(10s);
    refuse(4, 3s);
    expect_all_to_stay();
}

TEST_F(CrashAfter, EarlierRefusalsDoNotCountAgainstAPause) {
    form(16);
    refuse(9, 2s);
    world->run_for(10s);
    world->pause(9, 15s);
    for (const std::size_t node : world->running())
        if (node != 9) world->reset_connections(node, 9);
    expect_all_to_stay();
}

TEST_F(CrashAfter, OneWitnessOfRefusalsIsNotEnough) {
    form(5);
    world->links().reject(std::vector{world->host(4)}, std::vector{world->host(2)});
    world->pause(4, 15s);
    world->after(14s, [this] { world->heal(); });
    expect_all_to_stay();
}

TEST_F(CrashAfter, SparesAllWhenAllProxiesRestart) {
    form(5);
    for (const std::size_t node : world->running()) refuse(node, 17s);
    expect_all_to_stay();
}

TEST_F(CrashAfter, ForgedRefusalsCostOnlyTheirNodeWhichStopsWithinEveryMargin) {
    without_settings = {1};
    form(5);
    refuse(4, 1h);
    ASSERT_TRUE(is_removed_within(4, 4500ms));
    join(); // it sees neither the poll nor the removal
    world->run_for(500ms);
    while (at(4).running()) {
        running_shards();
        for (const std::size_t node : {0, 1, 5}) ASSERT_FALSE(are_removals_settled(node)) << node;
        world->run_for(20ms);
    }
    EXPECT_EQ(world->running().size(), 5U);
    EXPECT_EQ(running_shards(), shards);
    EXPECT_TRUE(world->run_until([&] { return are_removals_settled(5); }, 25s));
}

TEST_F(CrashAfter, AJoinerIsToldTheMarginThoughNoRemainingMemberHasTheSetting) {
    without_settings = {0, 1, 3};
    form(3);
    refuse(2, 1h);
    ASSERT_TRUE(is_removed_within(2, 4500ms));
    world->run_for(2s);
    const std::size_t joiner = join();
    ASSERT_TRUE(
        world->run_until([&] { return at(joiner).snapshot().self_status() == MemberStatus::Up; }, 10s));
    ASSERT_TRUE(at(2).running());
    EXPECT_FALSE(are_removals_settled(joiner));

    ASSERT_TRUE(world->run_until([&] { return are_removals_settled(joiner); }, 36s));
    EXPECT_FALSE(at(2).running());
}

TEST_F(CrashAfter, AJoinerDoesNotWaitForAMemberWithoutIt) {
    without_settings = {2};
    form(3);
    world->crash(2);
    ASSERT_TRUE(is_removed_within(2, 25s));
    const std::size_t joiner = join();
    ASSERT_TRUE(world->run_until_agreed(10s));
    EXPECT_FALSE(are_removals_settled(1));
    EXPECT_TRUE(are_removals_settled(joiner));
}

TEST_F(CrashAfter, AJoinerDoesNotWaitAfterAGracefulLeave) {
    form(3);
    world->leave(2);
    ASSERT_TRUE(is_removed_within(2, 10s));
    const std::size_t joiner = join();
    ASSERT_TRUE(world->run_until_agreed(10s));
    EXPECT_TRUE(are_removals_settled(joiner));
}

TEST_F(CrashAfter, IsNotHeldBackByTheDeadMembersAccusationOfOneWithoutIt) {
    without_settings = {4};
    form(5);
    world->links().cut(std::vector{world->host(3)}, std::vector{world->host(4)});
    const auto is_accused = [this] {
        return !at(1).snapshot().state->latest().reachability().is_reachable(at(3).identity.value(),
                                                                             at(4).identity.value());
    };
    ASSERT_TRUE(world->run_until(is_accused, 15s));
    crash(3);
    world->heal();
    EXPECT_TRUE(is_removed_within(3, 10s));
    EXPECT_FALSE(is_removed_within(4, 40s));
}

TEST_F(CrashAfter, ARemovedNodeNeverResumesThoughAllOthersRestartAndJoinIt) {
    seed_nodes = 3;
    without_settings = {0, 1};
    form(3);
    refuse(2, 8s);
    ASSERT_TRUE(is_removed_within(2, 4500ms));
    world->run_for(3s);
    for (const std::size_t node : {0, 1}) world->crash(node);
    world->run_for(2s);
    for (const std::size_t node : {0, 1}) world->start(node);

    const OwnershipLease lease{at(2).daemon()};
    ASSERT_TRUE(world->run_until([&] { return lease.is_valid() || !at(2).running(); }, 15s));
    EXPECT_FALSE(lease.is_valid());
    EXPECT_FALSE(at(2).running());
}

TEST_F(CrashAfter, OneOfTwoThatWasRemovedInAPauseNeverResumesThoughTheOtherRestartsAndJoinsIt) {
    bootstrap_expect = 2;
    form(2);
    const UniqueAddress paused = at(1).identity.value();
    world->partition({1});
    world->pause(1, 40s);
    world->run_for(38s);
    ASSERT_FALSE(at(0).snapshot().state->latest().has_member(paused));
    ASSERT_EQ(running_shards(), shards);
    world->crash(0);
    world->run_for(1s);
    world->start(0);
    world->after(1s, [this] { world->heal(); });

    const OwnershipLease lease{at(1).daemon()};
    ASSERT_TRUE(world->run_until([&] { return lease.is_valid() || !at(1).running(); }, 30s));
    EXPECT_FALSE(lease.is_valid());
    EXPECT_FALSE(at(1).running());
}

TEST_F(CrashAfter, OneOfTwoSurvivesACrashOfTheOtherThatIsBackWithinItsPromise) {
    for (const Duration back_after : {1s, 10s, 16s}) {
        form(2);
        world->crash(0);
        world->run_for(back_after);
        world->start(0);
        expect_all_to_stay();
    }
}

TEST_F(CrashAfter, TheMarginEndsNoSoonerThanWithoutIt) {
    form(3);
    world->crash(2);
    world->run_for(40s);
    EXPECT_FALSE(are_removals_settled(1));
    world->run_for(5s);
    const std::size_t late = join();
    ASSERT_TRUE(world->run_until_agreed(5s));
    EXPECT_TRUE(are_removals_settled(1) && are_removals_settled(late));
}

TEST_F(CrashAfter, IsInEffectBesideAVoterInADryRun) {
    dry_runner = 3;
    without_settings = {3};
    form(5);
    crash(4);
    EXPECT_TRUE(is_removed_within(4, 5s));
}

TEST_F(CrashAfter, IsWithheldByALeaderInADryRun) {
    dry_runner = 0;
    without_settings = {0};
    form(5);
    world->crash(4);
    EXPECT_FALSE(is_removed_within(4, 15s));
}

TEST_F(CrashAfter, IsNotInEffectBesideAVoterWithoutAnElectorate) {
    without_electorate = 3;
    without_settings = {3};
    form(5);
    world->crash(4);
    EXPECT_FALSE(is_removed_within(4, 19s));
    EXPECT_TRUE(is_removed_within(4, 5s));
}

TEST_F(CrashAfter, AppliesWhileAStallOfTheLeaderHoldsFailoverAfterBack) {
    settings.failover_after = 1500ms;
    form(5);
    world->pause(0, 1s);
    world->run_for(2s);
    crash(4);
    EXPECT_FALSE(is_removed_within(4, 4s));
    EXPECT_TRUE(is_removed_within(4, 500ms));
}

TEST_F(CrashAfter, RefusesWhatItCannotHonour) {
    const auto refusal = [this](const auto& change) {
        DaemonConfig config;
        change(config.sbr.emplace(settings), config.cluster);
        const auto valid = config.validate();
        return valid ? "" : valid.error().message();
    };
    EXPECT_EQ(refusal([](auto&, auto&) {}), "");
    EXPECT_THAT(refusal([](auto& sbr, auto&) { sbr.crash_after = 999ms; }), HasSubstr("at least 1s"));
    EXPECT_THAT(refusal([](auto& sbr, auto&) { sbr.stable_after = 4s; }),
                HasSubstr("less than stable-after"));
    EXPECT_THAT(refusal([](auto& sbr, auto&) { sbr.strategy = "down-all"; }), HasSubstr("that votes"));
    EXPECT_THAT(refusal([](auto&, auto& c) { c.eager.death_evidence = false; }), HasSubstr("death-evidence"));
    EXPECT_THAT(refusal([](auto&, auto& c) { c.roles = {"muster:crash-after=1"}; }), HasSubstr("reserved"));
}

TEST(CrashRole, CountsOnlyWithAValidTime) {
    EXPECT_EQ(muster::detail::crash_after_in(std::vector<std::string>{"a", "muster:crash-after=4000ms"}), 4s);
    for (const std::string bad : {"", "ms", "4000", "1ms", "-4000ms", "4000mss", "9223372036854775807ms"})
        EXPECT_FALSE(muster::detail::crash_after_in(std::vector{"muster:crash-after=" + bad})) << bad;
}

TEST_F(Detection, FollowsFromAShortFailoverAfter) {
    settings.failover_after = 200ms;
    for (std::uint64_t seed = 1; seed <= 5; ++seed) {
        form(10, seed);
        world->pause(seed + 2, 1min);
        EXPECT_TRUE(is_removed_within(seed + 2, 460ms)) << seed; // at worst a whole heartbeat interval late
        world->run_for(1200ms);
        EXPECT_EQ(running_shards(), shards) << seed;
    }
}

TEST_F(Detection, ToleratesAPauseOfAShortFailoverAfterAndACutOfHalfOfIt) {
    for (const int tenths : {1, 2, 4, 9}) {
        SCOPED_TRACE(tenths);
        settings.failover_after = 100ms * tenths;
        form(5, tenths);
        world->pause(3, *settings.failover_after);
        expect_all_to_stay();
        world->partition({4});
        world->after(*settings.failover_after / 2,
                     [this] { world->links().heal(); }); // TCP keeps its back-off
        expect_all_to_stay();
    }
}

TEST_F(Detection, ThatWasMadeSlowerIsNotOverridden) {
    DaemonConfig config;
    config.sbr.emplace().failover_after = 200ms;
    EXPECT_TRUE(config.validate());
    config.cluster.failure_detector.acceptable_heartbeat_pause = 500ms;
    EXPECT_FALSE(config.validate());
}

TEST_F(Detection, IsAsFastRightAfterTheStart) {
    settings.failover_after = 1500ms;
    start(4);
    world->run_for(50ms);
    world->pause(3, 1min);
    EXPECT_TRUE(is_removed_within(3, 2400ms));
}

TEST_F(Detection, IsAsFastForAJoinerAmongThirty) {
    settings.failover_after = 1500ms;
    form(29);
    const std::size_t joiner = join();
    ASSERT_TRUE(world->run_until_agreed(5s));
    world->pause(joiner, 1min);
    EXPECT_TRUE(is_removed_within(joiner, 2400ms));
}

} // namespace
} // namespace muster::sim::detection_test
