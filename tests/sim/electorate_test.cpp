// SPDX-License-Identifier: Apache-2.0
/// Membership makes progress while members keep dying (protocol.md §15.12). The settings are the defaults.
#include "../support/own_majority.hpp"
#include "../support/short_times.hpp"
#include <algorithm>
#include <deque>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <muster/node/ownership_lease.hpp>
#include <muster/sim/world.hpp>
#include <muster/sim/world/checker.hpp>
#include <numeric>

namespace muster::sim::electorate_test {
namespace {

using namespace std::chrono_literals;
using Nodes = std::vector<std::size_t>;

constexpr Duration stable_after = 20s;

Nodes nodes_from(std::size_t first, std::size_t count) {
    Nodes nodes(count);
    std::iota(nodes.begin(), nodes.end(), first);
    return nodes;
}

class LastingConditions : public testing::Test {
protected:
    LastingConditions() { world_.checker().expect_one_survivor(); }

    /// The first of them is the seed.
    void form(const Nodes& nodes) {
        seed_ = nodes.front();
        for (const std::size_t node : nodes) start(node);
        ASSERT_TRUE(world_.run_until_agreed(30s)) << world_.disagreement();
        world_.run_for(12s);
    }
    void add_machines(std::size_t count) {
        while (world_.size() < count) world_.add_node();
    }
    void start(std::size_t node) {
        add_machines(node + 1);
        world_.start(node);
    }
    void cut(const Nodes& one, const Nodes& other) {
        world_.partition_one_way(one, other);
        world_.partition_one_way(other, one);
    }
    bool is_up(std::size_t node) const {
        return world_[node].running() && world_[node].snapshot().self_status() == MemberStatus::Up;
    }
    bool comes_up(std::size_t node, Duration within) {
        start(node);
        return world_.run_until([&] { return is_up(node); }, within);
    }
    /// As the seed sees it.
    bool is_member(std::size_t node) const {
        return world_[seed_].running() && world_[seed_].snapshot().find(world_[node].address);
    }
    std::string last_record(std::size_t node, std::string_view code) const {
        std::string line;
        for (const LogRecord& record : world_[node].log->records())
            if (record.code == code) line = record.to_line();
        return line;
    }
    void expect_survivors(const Nodes& nodes) {
        world_.run_for(3 * stable_after);
        EXPECT_EQ(world_.running(), nodes);
        EXPECT_TRUE(world_.agreed()) << world_.disagreement();
    }

    /// Two of `processes` run at a time, and one is killed every `period`.
    void crash_in_turn(const Nodes& processes, Duration period) {
        const auto removed_within = static_cast<std::size_t>(2 * stable_after / period);
        for (std::size_t i = 0; i < processes.size(); ++i) {
            if (i >= 2) world_.crash(processes[i - 2]);
            start(processes[i]);
            world_.run_for(period);
            ASSERT_TRUE(is_up(processes[i])) << i;
            ASSERT_FALSE(i > removed_within && is_member(processes[i - removed_within - 1])) << i;
        }
        world_.crash(processes.back());
        world_.crash(processes[processes.size() - 2]);
    }

    WorldOptions options() {
        WorldOptions made{.seed_nodes = 1, .log_level = LogLevel::Info, .keep_events = false};
        made.configure = [this](std::size_t node, RemoteAdapterConfig& config) {
            config.daemon.sbr = resolver_;
            config.daemon.sbr->dry_run = node == dry_runner_;
            if (std::ranges::count(incompatible_, node) != 0) muster::test::keep_no_electorate(config.daemon);
            config.daemon.cluster.seed_nodes = {world_[seed_].address};
            config.daemon.cluster.voting = node != gateway_;
        };
        return made;
    }

    /// As on a node that nothing restarts. An early verdict would end most of these conditions within
    /// seconds.
    SbrSettings resolver_ = muster::test::without_early_verdicts().daemon.sbr.value();
    Nodes incompatible_; ///< they keep no electorate
    std::optional<std::size_t> dry_runner_;
    std::optional<std::size_t> gateway_;
    std::size_t seed_ = 0;
    World world_{options()};
};

TEST_F(LastingConditions, ThreeMembersOutliveTwoProcessesThatKeepCrashing) {
    form({0, 1, 2});
    crash_in_turn(nodes_from(3, 30), 2s);
    expect_survivors({0, 1, 2});
}

TEST_F(LastingConditions, TheDeadAreRemovedAlthoughEveryLeaderIsNew) {
    form({6, 7, 8}); // as text, 10.0.0.10 to 10.0.0.29 come before their addresses
    crash_in_turn(nodes_from(9, 20), 5s);
    expect_survivors({6, 7, 8});
}

TEST_F(LastingConditions, ANewLeaderTakesTheVoteOfAPredecessorThatHasLostPower) {
    form({6, 7, 8});
    for (const std::size_t process : nodes_from(9, 6)) {
        if (process >= 11) world_.power_off(process - 2);
        start(process);
        world_.run_for(5s);
    }
    for (const std::size_t process : {13U, 14U}) world_.power_off(process);
    expect_survivors({6, 7, 8});
}

TEST_F(LastingConditions, ThreeMembersOutliveProcessesThatLosePowerWithinTwoSeconds) {
    form({0, 1, 2});
    for (const std::size_t process : nodes_from(3, 10)) {
        start(process);
        world_.after(2s, [this, process] { world_.power_off(process); });
        world_.run_for(1250ms);
    }
    expect_survivors({0, 1, 2});
}

TEST_F(LastingConditions, ThreeMembersOutliveProcessesThatEachAnswerUntilTheNextIsUp) {
    form({0, 1, 2});
    for (const std::size_t process : nodes_from(3, 6)) {
        if (process >= 5) world_.crash(process - 2);
        start(process);
        world_.run_for(750ms);
    }
    for (const std::size_t process : {7U, 8U}) world_.crash(process);
    expect_survivors({0, 1, 2});
}

TEST_F(LastingConditions, KeepOldestRemovesTheDeadOfACrashLoopToo) {
    resolver_.strategy = "keep-oldest";
    form({0, 1, 2});
    crash_in_turn(nodes_from(3, 12), 5s);
    expect_survivors({0, 1, 2});
}

TEST_F(LastingConditions, ADeadNonVotingMemberIsRemovedDuringACrashLoop) {
    gateway_ = 3;
    form({0, 1, 2, 3});
    world_.after(15s, [this] { world_.power_off(3); });
    crash_in_turn(nodes_from(4, 12), 5s);
    EXPECT_FALSE(is_member(3));
}

TEST_F(LastingConditions, PromotionKeepsPaceWithARolloutThatKillsAtOnce) {
    form({0, 1, 2});
    for (std::size_t fresh = 3; fresh < 20; ++fresh) {
        start(fresh);
        const auto is_ready = [&] {
            return is_up(fresh) || world_[fresh].snapshot().self_status() == MemberStatus::WeaklyUp;
        };
        ASSERT_TRUE(world_.run_until(is_ready, 15s));
        EXPECT_TRUE(is_up(fresh));
        world_.power_off(fresh - 2);
    }
    expect_survivors({0, 18, 19});
}

TEST_F(LastingConditions, ThreeMembersOutliveADeathEveryFiveSecondsIfEachIsReplaced) {
    form({0, 1, 2});
    for (std::size_t dead = 0; dead < 40; ++dead) {
        world_.power_off(dead);
        seed_ = dead + 2;
        start(dead + 3);
        world_.run_for(5s);
    }
    expect_survivors({40, 41, 42});
}

TEST_F(LastingConditions, LeaversCountUntilTheyAreOutOfTheElectorate) {
    form(nodes_from(0, 14));
    for (const std::size_t frozen : nodes_from(10, 4)) world_.power_off(frozen);
    for (const std::size_t leaver : nodes_from(3, 7)) world_.leave(leaver);
    world_.run_for(15s);
    for (const std::size_t leaver : nodes_from(3, 7))
        EXPECT_EQ(world_[leaver].reason, ShutdownReason::Leaving);
    expect_survivors({0, 1, 2});
}

TEST_F(LastingConditions, AReplacementDoesNotPutOffTheRemovalOfItsPredecessor) {
    form({0, 1, 2});
    world_.crash(2);
    world_.run_for(15s);
    EXPECT_TRUE(comes_up(3, 1s));
    EXPECT_TRUE(world_.run_until([&] { return !is_member(2); }, 8s));
}

TEST_F(LastingConditions, TheGuardVotesBeforeItsDeadlineAndLogsTheLimitThatHasPassed) {
    form(nodes_from(0, 7));
    world_.crash(6);
    world_.run_for(15s);
    world_.crash(5); // the stable timer starts again
    EXPECT_TRUE(world_.run_until([&] { return !is_member(6); }, 17s));
    EXPECT_THAT(last_record(0, "cluster.sbr.unstable"), testing::HasSubstr("limit_ms=25000"));
}

TEST_F(LastingConditions, AMemberThatLostItsVoteInAPauseGetsItBack) {
    form({0, 1, 2, 3});
    world_.pause(3, 8s);
    world_.run_for(5s);
    EXPECT_TRUE(comes_up(4, 1s));
    world_.run_for(20s);
    world_.crash(0);
    world_.crash(1);
    expect_survivors({2, 3, 4});
}

TEST_F(LastingConditions, AMemberThatPausesDuringARestartStillVotesAtTheNextDeath) {
    form({0, 1, 2});
    world_.pause(2, 12s);
    world_.run_for(2s);
    world_.leave(1);
    ASSERT_TRUE(world_.run_until([&] { return !world_[1].running(); }, 7s));
    // Two electors are left, so the joiner waits for the end of the pause.
    ASSERT_FALSE(comes_up(1, 2s));
    ASSERT_TRUE(world_.run_until_agreed(6s)) << world_.disagreement();
    world_.power_off(0);
    expect_survivors({1, 2});
}

TEST_F(LastingConditions, AMemberThatHasMissedARestartStaysAfterTheNextDeath) {
    form({0, 1, 2, 3});
    cut({2}, {0, 1, 3});
    world_.run_for(1s);
    world_.leave(1);
    ASSERT_TRUE(world_.run_until([&] { return !world_[1].running(); }, 8s));
    ASSERT_TRUE(comes_up(1, 2s));
    world_.power_off(0);
    world_.heal();
    expect_survivors({1, 2, 3});
}

TEST_F(LastingConditions, JoinersThatCrashDuringAPauseOfThreeSecondsCostNoMember) {
    form({2, 3, 4});
    world_.pause(4, 3s);
    world_.run_for(1s);
    for (const std::size_t joiner : {0U, 1U}) start(joiner);
    world_.run_for(1900ms);
    for (const std::size_t joiner : {0U, 1U}) world_.crash(joiner);
    expect_survivors({2, 3, 4});
}

TEST_F(LastingConditions, AJoinerThatCameAtOnceReplacesItsSilentPredecessorLater) {
    form(nodes_from(0, 5));
    world_.power_off(0);
    seed_ = 3;
    ASSERT_TRUE(comes_up(5, 2s));
    world_.run_for(5s);
    for (const std::size_t node : {1U, 2U}) world_.power_off(node);
    expect_survivors({3, 4, 5});
}

TEST_F(LastingConditions, JoinersMakeNoQuorumOfAMinority) {
    form({0, 1, 2});
    add_machines(7);
    world_.partition({1, 2});
    for (const std::size_t joiner : nodes_from(3, 4)) EXPECT_FALSE(comes_up(joiner, 2s));
    expect_survivors({1, 2});
}

TEST_F(LastingConditions, ACutOffMemberLosesItsLeaseAndStopsInItsMarginWhileOthersKeepDying) {
    world_.checker().expect_removal_margin();
    form({0, 1, 2, 3, 4});
    add_machines(25);
    const OwnershipLease lease{world_[4].daemon()};
    world_.after(22s, [&] {
        EXPECT_TRUE(lease.is_valid());
        world_.partition({4});
    });
    world_.after(27s, [&] { EXPECT_FALSE(lease.is_valid()); });
    crash_in_turn(nodes_from(5, 14), 5s);
    expect_survivors({0, 1, 2, 3});
}

TEST_F(LastingConditions, FirewalledJoinersAreBlamedAndNameTheMembersThatTheyCannotReach) {
    form(nodes_from(0, 5));
    add_machines(11);
    cut(nodes_from(5, 6), {3, 4});
    for (const std::size_t joiner : nodes_from(5, 6)) EXPECT_FALSE(comes_up(joiner, 1s));
    EXPECT_THAT(last_record(5, "cluster.join.cannot_reach"),
                testing::HasSubstr("10.0.0.4:2551, 10.0.0.5:2551"));
    EXPECT_TRUE(comes_up(11, 3s)) << "they hold up no healthy joiner";
    expect_survivors({0, 1, 2, 3, 4, 11});
}

TEST_F(LastingConditions, BrokenLinksThatNoMinorityExplainsCostNobody) {
    form(nodes_from(0, 6));
    for (const std::size_t node : {0U, 2U, 4U}) cut({node}, {node + 1});
    world_.run_for(2min);
    world_.heal();
    expect_survivors(nodes_from(0, 6));
}

/// Each member reaches a majority, but no three reach each other.
TEST_F(LastingConditions, ARingOfBrokenLinksCostsNoMemberOrLeaseAndIsNamed) {
    form(nodes_from(0, 5));
    std::deque<OwnershipLease> leases;
    for (const std::size_t node : nodes_from(0, 5)) leases.emplace_back(world_[node].daemon());
    world_.run_for(2s);
    for (const std::size_t node : nodes_from(0, 5)) cut({node}, {(node + 2) % 5});
    const auto lacks_lease = [&] { return !std::ranges::all_of(leases, &OwnershipLease::is_valid); };
    EXPECT_FALSE(world_.run_until(lacks_lease, 2min));

    std::string cause;
    world_[0].daemon().not_converged_report(
        [&](const ConvergenceReport& why) { cause = why.resolver_waits_for; });
    world_.run_for(1s);
    EXPECT_THAT(cause, testing::HasSubstr("no minority explains the broken links"));

    world_.heal();
    expect_survivors(nodes_from(0, 5));
}

TEST_F(LastingConditions, AJoinerComesUpAlthoughEveryMemberHasABrokenLink) {
    form(nodes_from(0, 6));
    for (const std::size_t node : {0U, 2U, 4U}) cut({node}, {node + 1});
    world_.run_for(30s);
    EXPECT_TRUE(comes_up(6, 10s));
}

TEST_F(LastingConditions, RarePausesDoNotAddUpDuringACrashLoop) {
    form(nodes_from(0, 5));
    for (int pause = 0; pause < 6; ++pause) world_.after(15s + pause * 35s, [this] { world_.pause(4, 8s); });
    for (const std::size_t process : nodes_from(5, 22)) {
        start(process);
        world_.run_for(10s);
        world_.crash(process);
    }
    expect_survivors(nodes_from(0, 5));
}

TEST_F(LastingConditions, AVoterInADryRunKeepsTheElectorateInForce) {
    dry_runner_ = 3;
    form({0, 1, 2});
    ASSERT_TRUE(comes_up(3, 1s));
    for (const std::size_t node : {0U, 1U, 2U, 3U})
        EXPECT_THAT(last_record(node, "cluster.sbr.electorate"), testing::HasSubstr("in force"));
    world_.crash(2);
    world_.run_for(4s); // until then it may only be pausing
    EXPECT_TRUE(comes_up(4, 1s)) << "the quorum of three needs the dry run's vote";
    expect_survivors({0, 1, 3, 4});
}

TEST_F(LastingConditions, ALeaderInADryRunAdmitsJoinersAndDownsNobody) {
    dry_runner_ = 0;
    form({0, 1, 2, 3});
    const UniqueAddress dead = *world_[3].identity;
    world_.crash(3);
    world_.run_for(4s);
    EXPECT_TRUE(comes_up(4, 1s));
    world_.run_for(25s);

    const auto decisions = world_[0].daemon().decisions();
    ASSERT_FALSE(decisions.empty());
    EXPECT_TRUE(decisions.back()->dry_run);
    const auto state = world_[1].snapshot().state;
    ASSERT_TRUE(state->latest().has_member(dead));
    EXPECT_EQ(state->latest().find(dead)->status(), MemberStatus::Up);
}

TEST_F(LastingConditions, TheElectorateIsSuspendedWhileAnIncompatibleVoterIsAMember) {
    incompatible_ = {3};
    form({0, 1, 2});
    ASSERT_TRUE(comes_up(3, 1s));
    for (const std::size_t node : {0U, 1U, 2U})
        EXPECT_THAT(last_record(node, "cluster.sbr.electorate"), testing::HasSubstr("suspended"));
    world_.crash(2);
    EXPECT_FALSE(comes_up(4, 15s)) << "a promotion needs convergence again";
    expect_survivors({0, 1, 3, 4});

    world_.leave(3);
    world_.run_for(5s);
    world_.crash(1);
    world_.run_for(4s); // until then it may only be pausing
    EXPECT_TRUE(comes_up(5, 1s));
}

/// From the start of a fourth node until it is Up.
Duration join_time(Duration round_trip, bool has_electorate) {
    WorldOptions options{.nodes = 3, .seed_nodes = 1, .links = {.delay = {.min = round_trip / 2}}};
    if (!has_electorate) muster::test::keep_no_electorate(options.config.daemon);
    World world{options};
    world.start_all();
    EXPECT_TRUE(world.run_until_agreed(30s));
    world.run_for(12s);

    const Instant started = world.now();
    const World::Node& joiner = world.start(world.add_node());
    EXPECT_TRUE(world.run_until([&] { return joiner.snapshot().self_status() == MemberStatus::Up; }, 5s));
    return world.now() - started;
}

TEST(HealthyJoin, TakesAtMostTwoRoundTripsLongerWithAnElectorate) {
    constexpr Duration round_trip = 20ms;
    const Duration longer = join_time(round_trip, true) - join_time(round_trip, false);
    EXPECT_LE(longer / 1ms, 2 * round_trip / 1ms);
}

} // namespace
} // namespace muster::sim::electorate_test
