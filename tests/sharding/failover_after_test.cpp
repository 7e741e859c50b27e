// SPDX-License-Identifier: Apache-2.0
/// failover-after (protocol.md §15.11) on whole nodes with entities.
#include "tally_cluster.hpp"
#include <muster/node/ownership_lease.hpp>

namespace muster::test {
namespace {

class FailoverAfter : public TallyCluster {
protected:
    void start(std::size_t nodes) {
        failover_after = 1500ms;
        form(nodes);
    }
    sim::World::Node& at(std::size_t node) { return (*world)[node]; }
    bool is_accused(std::size_t node) {
        return !at(1).snapshot().state->latest().reachability().is_reachable(*at(node).identity);
    }
    bool is_removed_within(std::size_t node, Duration limit) {
        return world->run_until(
            [&] { return !at(1).snapshot().state->latest().has_member(*at(node).identity); }, limit);
    }
    /// Whether a new member becomes Up while `node` is unreachable.
    bool joins_while_accused(std::size_t node) {
        if (!world->run_until([&] { return is_accused(node); }, 5s)) return false;
        const std::size_t joiner = join();
        const auto is_up = [&] { return at(joiner).snapshot().self_status() == MemberStatus::Up; };
        return world->run_until(is_up, 5s) && is_accused(node);
    }
    /// The new processes join node 2.
    void restart_majority(Duration after) {
        world->crash(0);
        world->crash(1);
        world->heal();
        world->run_for(after);
        world->start(0);
        world->start(1);
    }
    void expect_node_2_to_stop() {
        const OwnershipLease lease{at(2).daemon()};
        ASSERT_TRUE(world->run_until([&] { return lease.is_valid() || !at(2).running(); }, 15s));
        EXPECT_FALSE(lease.is_valid());
        EXPECT_FALSE(at(2).running());
    }
    void expect_node_2_to_stay() {
        world->run_for(30s);
        ASSERT_TRUE(at(2).running());
        EXPECT_TRUE(OwnershipLease{at(2).daemon()}.is_valid());
    }
    /// The leader has just failed. All that is sent from its detection on must be handled once.
    void expect_failover_within(Duration limit) {
        const Instant failed = world->now();
        ASSERT_TRUE(world->run_until([&] { return is_accused(0); }, 1s));
        world->run_for(1ms);
        for (std::size_t shard = 0; shard < keys.size(); ++shard) {
            EXPECT_EQ(type(1).tell(keys[shard], text("add")), TellResult::Queued);
            ++sent[shard];
        }
        keep_asking(1);
        const Duration left = failed + limit - world->now();
        world->run_for(left);
        EXPECT_FALSE(std::exchange(lost, {}).empty());
        expect_served(1, left);
        EXPECT_EQ(at(1).daemon().decisions().at(0)->trigger, SbrTrigger::Early);
    }
};

TEST_F(FailoverAfter, CallersWaitForTheSuccessorOfAKilledLeader) {
    start(3);
    world->crash(0);
    expect_failover_within(2500ms);
}

TEST_F(FailoverAfter, CallersWaitForTheSuccessorOfASilentLeader) {
    start(9);
    world->power_off(0);
    expect_failover_within(3s);
}

TEST_F(FailoverAfter, ACutOrPauseOfASecondCostsNothing) {
    start(3);
    keep_asking(1);
    world->partition({2});
    world->run_for(1s);
    EXPECT_TRUE(is_accused(2));
    world->heal();
    world->run_for(10s);
    world->pause(2, 1s);
    world->run_for(10s);
    expect_served(1, 2s);
}

TEST_F(FailoverAfter, ABrokenLinkHardlyDelaysAThirdNode) {
    start(5);
    keep_asking(1);
    world->partition_one_way({3}, {4});
    world->run_for(10s);
    EXPECT_TRUE(is_accused(3));
    world->heal();
    world->run_for(5s);
    expect_served(1, 2s); // until a round of gossip shows that both ends live
}

TEST_F(FailoverAfter, ABlackoutWhoseLeaderReturnsLastCostsNoMember) {
    start(16);
    for (const std::size_t node : world->running()) world->partition({node});
    world->run_for(11s);
    world->heal();
    world->partition({0, 7});
    world->run_for(7s);
    world->heal();
    EXPECT_FALSE(is_removed_within(0, 30s));
    EXPECT_EQ(world->running().size(), 16U);
}

TEST_F(FailoverAfter, LeavesAMajorityOfTheLastHoursSize) {
    start(4);
    world->crash(3);
    ASSERT_TRUE(is_removed_within(3, 2s));
    world->pause(2, 10s);
    EXPECT_FALSE(is_removed_within(2, 1h));
    world->pause(2, 10s);
    EXPECT_TRUE(is_removed_within(2, 3s));
}

TEST_F(FailoverAfter, CountsAReplacementThatIsUpBeforeTheRemoval) {
    failover_after = 5s;
    form(5);
    world->power_off(4);
    ASSERT_TRUE(joins_while_accused(4));
    ASSERT_TRUE(is_removed_within(4, 10s));
    world->run_for(30s);

    for (const std::size_t node : {2U, 3U}) world->power_off(node);
    EXPECT_TRUE(is_removed_within(2, 10s));
}

TEST_F(FailoverAfter, ANewMemberDoesNotReplaceOneThatReturns) {
    failover_after = 10s;
    form(5);
    world->pause(4, 7s);
    ASSERT_TRUE(joins_while_accused(4));
    ASSERT_FALSE(is_removed_within(4, 30s));
    world->power_off(4);
    ASSERT_TRUE(is_removed_within(4, 16s));
    world->run_for(30s);

    for (const std::size_t node : {2U, 3U}) world->power_off(node);
    EXPECT_FALSE(is_removed_within(2, 18s)); // three of six are no majority
}

TEST_F(FailoverAfter, TheMarginOutlastsTheLoserAndStaysAfterAPatientVerdict) {
    start(4);
    world->partition({3});
    ASSERT_TRUE(is_removed_within(3, 3s));
    ASSERT_TRUE(world->run_until([&] { return !at(3).running(); }, 40s));
    EXPECT_FALSE(at(1).snapshot().are_removals_settled(at(1).runtime->monotonic_now()));
    world->crash(2);
    ASSERT_TRUE(is_removed_within(2, 25s));
    EXPECT_EQ(at(1).snapshot().removals_settled_at, at(1).runtime->monotonic_now() + 20s);
    EXPECT_EQ(at(0).daemon().decisions().back()->held_back,
              "no majority of the last hour's members would remain");
}

TEST_F(FailoverAfter, TakesEffectWhenTheLastMemberWithoutItHasLeft) {
    start(3);
    failover_after = 0s;
    const std::size_t without = join();
    settle();
    world->pause(2, 3500ms);
    EXPECT_FALSE(is_removed_within(2, 10s));
    EXPECT_EQ(total("node.ownership.expiries"), 0);
    leave(without);
    EXPECT_EQ(wait_left(without), "ok");
    world->run_for(2s); // the new neighbours settle their heartbeats
    world->pause(2, 3500ms);
    EXPECT_TRUE(is_removed_within(2, 3s));
}

TEST_F(FailoverAfter, ARemovedNodeNeverResumesThoughAllOthersRestartAndJoinIt) {
    start(3);
    world->partition({2});
    ASSERT_TRUE(is_removed_within(2, 3s));
    world->run_for(2s);
    restart_majority(1s);
    expect_node_2_to_stop();
}

TEST_F(FailoverAfter, NorDoesOneThatWasPausedThroughItsRemoval) {
    start(3);
    world->partition({2});
    world->pause(2, 6s);
    ASSERT_TRUE(is_removed_within(2, 3s));
    world->run_for(2s);
    restart_majority(1s);
    expect_node_2_to_stop();
}

TEST_F(FailoverAfter, TheRestStopsAlsoWhenAMajorityRestartsWithinTheLease) {
    start(3);
    restart_majority(200ms);
    EXPECT_TRUE(world->run_until([&] { return !at(2).running(); }, 15s));
}

TEST_F(FailoverAfter, AnOperatorCanKeepAMinority) {
    start(3);
    world->power_off(0);
    world->power_off(1);
    world->run_for(7s);
    at(2).daemon().down(at(0).address);
    at(2).daemon().down(at(1).address);
    expect_node_2_to_stay();
}

TEST_F(FailoverAfter, WithoutItAMinorityStopsTooWhenTheMajorityRestarts) {
    failover_after = crash_after = 0s;
    form(3);
    restart_majority(7s);
    expect_node_2_to_stop();
}

TEST_F(FailoverAfter, RefusesWhatItCannotHonour) {
    const auto expect_refused = [](std::string_view reason, const auto& change) {
        DaemonConfig config;
        config.sbr.emplace().failover_after = 1500ms;
        change(config);
        const auto valid = config.validate();
        ASSERT_FALSE(valid) << reason;
        EXPECT_NE(valid.error().message().find(reason), std::string::npos) << valid.error().message();
    };
    expect_refused("at least 100ms", [](auto& c) { c.sbr->failover_after = 99ms; });
    expect_refused("less than stable-after", [](auto& c) { c.sbr->stable_after = 1500ms; });
    expect_refused("down-all holds none", [](auto& c) { c.sbr->strategy = "down-all"; });
    expect_refused("dry-run", [](auto& c) { c.sbr->dry_run = true; });
    expect_refused("2500ms", [](auto& c) { c.cluster.failure_detector = FailureDetectorSettings::wan(); });
    expect_refused("reserved", [](auto& c) { c.cluster.roles = {"muster:failover"}; });
}

} // namespace
} // namespace muster::test
