// SPDX-License-Identifier: Apache-2.0
/// The withdrawal behind a broken link: the rule as a value, the hosts' part in the protocol, and whole
/// nodes.
#include "entities/shards/protocol/link_withdrawal.hpp"
#include "protocol_world.hpp"
#include "tally_cluster.hpp"
#include <gmock/gmock.h>
#include <muster/sim/random.hpp>

namespace muster::test::link_withdrawal_test {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class LinkWithdrawalRule : public testing::Test {
protected:
    void accuse() { rule.on_accusers({peer}, now); }
    void acquit() { rule.on_accusers({}, now); }
    bool is_withdrawn_after(Duration time) {
        const Instant end = now + time;
        while (rule.next_due() <= end) {
            now = std::max(now, rule.next_due());
            rule.check(has_taker, stalled_at, now);
        }
        now = end;
        return rule.is_withdrawn();
    }

    const UniqueAddress peer{Address::remote("akka.tcp", "t", "peer", 1), Uid{1}};
    sharding::LinkWithdrawal rule;
    bool has_taker = true;
    Instant stalled_at = Instant::min();
    Instant now = Instant{} + 1h;
};

TEST_F(LinkWithdrawalRule, WithdrawsAfterAnUnbrokenSecondOfAccusation) {
    EXPECT_EQ(rule.next_due(), Instant::max());
    accuse();
    EXPECT_FALSE(is_withdrawn_after(900ms));
    acquit();
    EXPECT_EQ(rule.next_due(), Instant::max());
    accuse();
    EXPECT_FALSE(is_withdrawn_after(900ms));
    accuse(); // a further state with the same records
    EXPECT_TRUE(is_withdrawn_after(100ms));
    EXPECT_THAT(rule.peers(), ElementsAre(peer));
}

TEST_F(LinkWithdrawalRule, CountsNoTimeAcrossAStallThatTheNodeHasNotReportedYet) {
    accuse();
    EXPECT_FALSE(is_withdrawn_after(900ms));
    now += 2500ms;
    EXPECT_FALSE(is_withdrawn_after(9900ms));
    EXPECT_TRUE(is_withdrawn_after(100ms));
}

TEST_F(LinkWithdrawalRule, GivesAnAccuserTimeForPausesAfterAStallOfThisNode) {
    stalled_at = now;
    accuse();
    EXPECT_FALSE(is_withdrawn_after(9900ms));
    EXPECT_TRUE(is_withdrawn_after(100ms));
}

TEST_F(LinkWithdrawalRule, ReturnsAfterTwentySecondsWithoutAnAccusation) {
    accuse();
    ASSERT_TRUE(is_withdrawn_after(1min));
    acquit();
    EXPECT_TRUE(is_withdrawn_after(19s));
    accuse();
    acquit();
    EXPECT_TRUE(is_withdrawn_after(19900ms));
    EXPECT_FALSE(is_withdrawn_after(100ms));
    EXPECT_EQ(rule.next_due(), Instant::max());
}

TEST_F(LinkWithdrawalRule, WithdrawsOnlyIfAnotherHostCanTakeItsShards) {
    accuse();
    has_taker = false;
    EXPECT_FALSE(is_withdrawn_after(5s));
    has_taker = true;
    EXPECT_TRUE(is_withdrawn_after(100ms));
    has_taker = false; // a further broken link must not move the shards back and forth
    EXPECT_TRUE(is_withdrawn_after(5s));
}

TEST(ShardSuggestions, AreDeclinedIfTheOwnerKnowsThatTheTargetShunsTheShard) {
    sharding::test::ProtocolWorld world{1, 30};
    for (const std::int32_t age : {1, 2, 3}) world.join(true, age);
    world.run_for(5s);
    auto& withdrawn = *world.nodes[1];
    const std::size_t moves = world.moves + withdrawn.running.size();
    ASSERT_FALSE(withdrawn.running.empty());

    // The advisor learns of the moves from their target, but not of their reason.
    withdrawn.hold(0);
    withdrawn.later([&] { withdrawn.core.set_withdrawn(true); });
    world.run_for(20s);
    EXPECT_THAT(withdrawn.running, IsEmpty());
    EXPECT_EQ(world.running(), world.count);
    EXPECT_EQ(world.moves, moves);
}

TEST(ShardSuggestions, AreDeclinedIfTheTargetHasAnOlderBuild) {
    sharding::test::ProtocolWorld world{1, 30};
    for (const std::int32_t age : {1, 2}) world.join(true, age);
    world.nested_fields = 1;
    world.join(true, 3);
    world.run_for(5s);
    auto& newer = *world.nodes[2];
    ASSERT_FALSE(newer.running.empty());
    const std::size_t moves = world.moves;

    const sharding::ShardAt move{*newer.running.begin(), sharding::id_of(world.nodes[1]->address)};
    world.nodes[0]->inject(newer, sharding::Suggest{{move}});
    world.run_for(1s);
    EXPECT_EQ(world.moves, moves);
}

class BrokenLinkOfAHost : public TallyCluster {
protected:
    static constexpr std::string_view withdrawal_code = "sharding.host.link_broken";

    BrokenLinkOfAHost() {
        configure = [this](RemoteAdapterConfig& config) { config.transport.io_loops = io_loops; };
    }

    void break_links(std::size_t node, const std::vector<std::size_t>& peers) {
        world->partition_one_way({node}, peers);
        world->partition_one_way(peers, {node});
    }
    std::vector<std::size_t> withdrawn() {
        std::vector<std::size_t> nodes;
        for (const std::size_t node : world->running())
            if ((*world)[node].log->count(withdrawal_code) != 0) nodes.push_back(node);
        return nodes;
    }
    void expect_no_move_beside_a_broken_link() {
        break_links(1, {0});
        world->run_for(10s);
        EXPECT_THAT(withdrawn(), IsEmpty());
        EXPECT_EQ(begins.size(), 0U);
    }

    std::size_t io_loops = 0;
};

TEST_F(BrokenLinkOfAHost, TheYoungerEndHandsEachShardOverOnceWithItsStateBeforeItIsDowned) {
    form(3);
    const std::size_t shards = shards_on(1).size();
    keep_asking(0);
    break_links(1, {0});
    world->run_for(10s);
    EXPECT_THAT(withdrawn(), ElementsAre(1));
    EXPECT_THAT(shards_on(1), IsEmpty());
    EXPECT_EQ(begins.size(), shards);

    ASSERT_TRUE(world->run_until([&] { return !(*world)[1].running(); }, 30s));
    expect_served(0, 6s);
}

TEST_F(BrokenLinkOfAHost, NoStateIsLostWithTheOlderEndIfItHasPausedBefore) {
    form(3);
    world->pause(0, 2s);
    world->run_for(30s);
    keep_asking(2);
    break_links(1, {0});
    world->run_for(10s);
    EXPECT_THAT(withdrawn(), ElementsAre(0, 1));
    EXPECT_EQ(shards_on(2).size(), options.count);

    ASSERT_TRUE(world->run_until([&] { return world->running().size() == 2; }, 30s));
    expect_served(2, 6s);
}

TEST_F(BrokenLinkOfAHost, TheOlderEndWithdrawsIfItsLinkToAThirdMemberWasBroken) {
    form(3);
    break_links(2, {0});
    world->run_for(8s);
    world->heal();
    world->run_for(40s);
    break_links(1, {0});
    world->run_for(10s);
    EXPECT_EQ(shards_on(2).size(), options.count);

    ASSERT_TRUE(world->run_until([&] { return world->running().size() == 2; }, 30s));
    world->run_for(30s);
    EXPECT_THAT(lost, IsEmpty());
}

TEST_F(BrokenLinkOfAHost, BothEndsKeepServingAfterAPauseIfTheyAreTheOnlyHosts) {
    roles[2].is_proxy = true;
    form(3);
    world->pause(0, 2s);
    world->run_for(30s);
    keep_asking(2);
    expect_no_move_beside_a_broken_link();
    expect_served(2, 1s);
}

TEST_F(BrokenLinkOfAHost, TheOnlyOtherHostGetsTheShardsOfAnOlderEndThatHasPaused) {
    roles[1].is_proxy = true;
    form(3);
    world->pause(0, 2s);
    world->run_for(30s);
    keep_asking(2);
    break_links(1, {0});
    ASSERT_TRUE(world->run_until([&] { return world->running().size() == 2; }, 40s));
    expect_served(2, 6s);
}

TEST_F(BrokenLinkOfAHost, BothWithdrawnEndsServeAgainIfTheThirdHostLeaves) {
    roles[3].is_proxy = true;
    form(4);
    world->pause(0, 2s);
    world->run_for(30s);
    keep_asking(3);
    break_links(1, {0});
    world->run_for(8s);
    ASSERT_THAT(withdrawn(), ElementsAre(0, 1));
    world->heal();
    world->run_for(2s);
    leave(2);
    EXPECT_EQ(wait_left(2), "ok");
    expect_served(3, 6s);
}

TEST_F(BrokenLinkOfAHost, AnOldPauseIsForgotten) {
    form(3);
    world->pause(0, 2s);
    world->run_for(sharding::RecentFaults::remembered + 10s);
    break_links(1, {0});
    world->run_for(10s);
    EXPECT_THAT(withdrawn(), ElementsAre(1));
}

TEST_F(BrokenLinkOfAHost, IsLoggedOnceWithBothEndsAndIsNoObstacle) {
    form(3);
    break_links(1, {0});
    world->run_for(10s);
    std::vector<std::string> lines;
    for (const LogRecord& record : (*world)[1].log->records())
        if (record.code == withdrawal_code) lines.push_back(record.to_line());
    EXPECT_THAT(lines, ElementsAre(AllOf(HasSubstr("host=" + (*world)[1].address.host_port()),
                                         HasSubstr("peers=" + (*world)[0].address.host_port()))));
    EXPECT_FALSE(type(1).group().status().obstacle);
}

TEST_F(BrokenLinkOfAHost, TheHostTakesShardsAgainTwentySecondsAfterTheRepair) {
    form(3);
    const std::vector<std::size_t> before = shards_on(1);
    keep_asking(2);
    break_links(1, {0});
    world->run_for(8s);
    world->heal();
    world->run_for(19s);
    EXPECT_THAT(shards_on(1), IsEmpty());
    world->run_for(8s);
    EXPECT_EQ(shards_on(1), before);
    expect_served(2, 6s);
}

TEST_F(BrokenLinkOfAHost, AnOlderHostWithdrawsForTwoAccusersAndItsSingletonDoesNotMoveBack) {
    options.count = 1;
    options.placement = ShardPlacement::Sticky;
    form(5);
    ASSERT_THAT(shards_on(0), ElementsAre(0));
    keep_asking(4);
    break_links(0, {1, 2});
    world->run_for(8s);
    EXPECT_THAT(withdrawn(), ElementsAre(0)) << "a third member accuses the accuser of nodes 1 and 2";
    world->heal();
    world->run_for(60s);
    EXPECT_FALSE(type(0).group().status().is_failing);
    EXPECT_THAT(shards_on(0), IsEmpty());
    EXPECT_EQ(begins.size(), 1U);
    expect_served(4, 6s);
}

TEST_F(BrokenLinkOfAHost, MovesNothingEvenAfterTheRepairIfTheOnlyOtherHostIsAtTheFarEnd) {
    roles[2].is_proxy = true;
    form(3);
    expect_no_move_beside_a_broken_link();
    world->heal();
    world->run_for(30s);
    EXPECT_EQ(begins.size(), 0U);
}

TEST_F(BrokenLinkOfAHost, MovesNothingWithoutFailoverAfter) {
    failover_after = 0s;
    form(3);
    expect_no_move_beside_a_broken_link();
}

/// The longest pause that failover-after tolerates, of whole processes or of their I/O loops.
class PausesOfHosts : public BrokenLinkOfAHost, public testing::WithParamInterface<std::size_t> {
protected:
    static constexpr Duration pause_max = 2500ms;

    void SetUp() override {
        io_loops = GetParam();
        form(3);
    }
    void pause(std::size_t node, Duration length = pause_max) {
        if (io_loops == 0) return world->pause(node, length);
        world->stall_io_loop(node, 0, length);
    }
    void expect_no_move() {
        world->run_for(30s);
        EXPECT_EQ(world->running().size(), 3U);
        EXPECT_THAT(withdrawn(), IsEmpty());
        EXPECT_EQ(begins.size(), 0U);
    }
};

/// The shorter gaps let the host see its accusation, but not the end of it.
TEST_P(PausesOfHosts, MoveNothingIfOneHostPausesAgainAndAgain) {
    std::size_t accusations = 0;
    for (const Duration gap : std::initializer_list<Duration>{1ms, 2ms, 5ms, 20ms, 100ms, 500ms, 2s}) {
        for (int i = 0; i < 2; ++i) {
            pause(2);
            world->run_for(pause_max - 1ms);
            accusations += (*world)[0].snapshot().state->unreachable_addresses().size();
            world->run_for(gap + 1ms);
        }
        world->run_for(5s);
    }
    EXPECT_GT(accusations, 0U);
    expect_no_move();
}

TEST_P(PausesOfHosts, MoveNothingIfTheAccusersPauseAsTheAccusedResumes) {
    for (const Duration overlap : std::initializer_list<Duration>{0ms, 1ms, 50ms, 200ms, 500ms, 1s}) {
        pause(2);
        world->run_for(pause_max - overlap);
        pause(0);
        pause(1);
        world->run_for(pause_max + 3s);
    }
    expect_no_move();
}

TEST_P(PausesOfHosts, MoveNothingIfAllHostsPauseInTurnOrTogether) {
    for (const Duration step : std::initializer_list<Duration>{0ms, 800ms, 2400ms, 2500ms, 2600ms}) {
        for (std::size_t turn = 0; turn < 9; ++turn) {
            pause(2 - turn % 3);
            world->run_for(step);
            if (turn % 3 == 2 && step < 1s) world->run_for(pause_max + 500ms);
        }
        world->run_for(5s);
    }
    expect_no_move();
}

TEST_P(PausesOfHosts, MoveNothingIfEachHostPausesAtRandom) {
    sim::Random random(1);
    const auto time = [&](Duration low, Duration high) {
        return 1ms * random.between(low / 1ms, high / 1ms);
    };
    for (int round = 0; round < 150; ++round) {
        for (std::size_t node = 0; node < 3; ++node) {
            for (Duration at = time(0s, 3s); at < 10s;) {
                const Duration length = random.chance(2, 3) ? pause_max : time(400ms, pause_max);
                world->after(at, [this, node, length] { pause(node, length); });
                at += length + (random.chance(1, 2) ? time(20ms, 100ms) : time(100ms, 6s));
            }
        }
        world->run_for(16s);
        ASSERT_EQ(world->running().size(), 3U) << "round " << round;
    }
    expect_no_move();
}

INSTANTIATE_TEST_SUITE_P(IoLoops, PausesOfHosts, testing::Values(0U, 1U));

} // namespace
} // namespace muster::test::link_withdrawal_test
