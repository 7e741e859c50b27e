// SPDX-License-Identifier: Apache-2.0
/// What the protocol of a shard group costs when many nodes start, leave or are slow.
#include "protocol_world.hpp"

namespace muster::sharding::test {
namespace {

class ShardCosts : public testing::Test {
protected:
    ShardCosts() { world.placement = ShardPlacement::Balanced; }

    void join_hosts(std::size_t hosts, Duration apart = {}) {
        for (std::size_t i = 0; i < hosts; ++i) {
            world.join(true, static_cast<std::int32_t>(world.nodes.size() + 1));
            world.run_for(apart);
        }
    }
    void form(std::size_t hosts) {
        join_hosts(hosts);
        world.run_for(10s);
        ASSERT_EQ(world.running(), world.count);
    }
    void expect_balance() {
        std::vector<std::size_t> loads;
        for (const auto& node : world.nodes)
            if (!node->is_stopped) loads.push_back(node->running.size());
        EXPECT_LE(std::ranges::max(loads) - std::ranges::min(loads), 1U);
        EXPECT_EQ(world.running(), world.count);
    }
    /// The shards that the node would not send to their owner.
    std::size_t wrong_routes(std::size_t node) {
        std::size_t wrong = 0;
        for (Shard shard = 0; shard < world.count; ++shard) {
            const auto owner = world.shards[shard].active;
            wrong += owner && world.nodes[node]->core.owner(shard) == world.nodes[*owner]->address ? 0 : 1;
        }
        return wrong;
    }
    void expect_current_routes() {
        for (std::size_t node = 0; node < world.nodes.size(); ++node)
            EXPECT_TRUE(world.nodes[node]->is_stopped || wrong_routes(node) == 0) << node;
    }

    ProtocolWorld world{1, 120};
};

TEST_F(ShardCosts, ThePeersVersionRisesWithEveryChangeOfThePeersAndNotInAnIdleGroup) {
    world.kind = HostKind::Actors;
    form(4);
    const GroupCore& core = world.nodes[0]->core;
    const auto expect_peers_soon = [&](std::size_t count) {
        for (int step = 0; step < 100'000; ++step) {
            const auto peers = core.peers(HostKind::Actors);
            const std::uint64_t version = core.peers_version();
            world.run_for(100us);
            if (core.peers(HostKind::Actors) == peers) continue;
            EXPECT_GT(core.peers_version(), version);
        }
        EXPECT_EQ(core.peers(HostKind::Actors).size(), count);
    };
    world.join_early(true);
    expect_peers_soon(3);
    world.move_up(4, 5);
    expect_peers_soon(4);
    world.leave(1);
    expect_peers_soon(3);
    world.crash(2);
    expect_peers_soon(2);

    const std::uint64_t version = core.peers_version();
    world.run_for(60s);
    EXPECT_EQ(core.peers_version(), version);
}

using JoinBursts = ShardCosts;

TEST_F(JoinBursts, ShardsOfEntitiesBeginOnceAndInPlace) {
    world.kind = HostKind::Actors;
    join_hosts(30, 300ms);
    world.run_for(3s);
    expect_balance();
    expect_current_routes();
    for (const auto& history : world.shards) EXPECT_EQ(history.begins, 1U);
    EXPECT_EQ(world.tally(Tally::Survey), 2U) << "before the takeover, and after it";
}

TEST_F(JoinBursts, TheFirstMessageOfAnyParticipantEndsTheWaitForMoreHosts) {
    world.kind = HostKind::Actors;
    join_hosts(2);
    world.join_early(false);
    world.run_for(100ms);
    ASSERT_EQ(world.running(), 0U);
    world.nodes[2]->tell(0);
    world.run_for(50ms);
    EXPECT_EQ(world.delivered, 1U);
}

TEST_F(JoinBursts, PlainShardsBeginAtOnceAndMoveOnce) {
    join_hosts(1, 50ms);
    EXPECT_EQ(world.running(), world.count);
    for (std::size_t node = 1; node < 30; ++node) world.join_early(true);
    for (std::size_t node = 1; node < 30; ++node) {
        world.run_for(200ms);
        world.move_up(node, static_cast<std::int32_t>(node + 1));
    }
    world.run_for(3s);
    expect_balance();
    EXPECT_EQ(world.moves, world.count - world.count / 30);
}

TEST_F(JoinBursts, AFewHostsGetTheirShardsAtOnce) {
    form(10);
    for (int host = 0; host < 5; ++host) {
        join_hosts(1, 200ms);
        expect_balance();
    }
    join_hosts(1, 200ms);
    EXPECT_TRUE(world.nodes.back()->running.empty());
}

TEST_F(JoinBursts, JoinsThatNeverEndDelayARebalanceByTwentySecondsAtMost) {
    form(1);
    join_hosts(10, 500ms);
    ASSERT_TRUE(world.nodes.back()->running.empty());
    join_hosts(40, 500ms);
    EXPECT_FALSE(world.nodes[10]->running.empty());
}

TEST_F(JoinBursts, LostShardsDoNotWaitForThem) {
    world.kind = HostKind::Actors;
    form(3);
    join_hosts(20, 50ms);
    world.crash(1);
    world.run_for(200ms);
    EXPECT_EQ(world.running(), world.count);
}

using BroadcastRoutes = ShardCosts;

TEST_F(BroadcastRoutes, ALeaveMakesNoHeirTalkToAnybodyButTheLeaverAndTheAdvisor) {
    form(12);
    world.contacts.clear();
    world.leave(11);
    world.run_for(10s);
    expect_balance();
    expect_current_routes();
    for (const auto& [lower, higher] : world.contacts) EXPECT_TRUE(lower == 0 || higher == 11) << lower;
}

TEST_F(BroadcastRoutes, ReachEverybodyAfterACrashThroughTheAdvisorAlone) {
    form(12);
    world.contacts.clear();
    world.crash(11);
    world.run_for(200ms);
    expect_current_routes();
    for (const auto& [lower, higher] : world.contacts) EXPECT_EQ(lower, 0U);
}

TEST_F(BroadcastRoutes, AreBroadcastByTheNextAdvisorIfTheFirstHasNotDoneIt) {
    form(6);
    for (std::size_t node = 1; node < 6; ++node) world.nodes[0]->hold(node);
    world.leave(5);
    world.nodes[5]->hold(4); // it misses the farewell too
    world.run_for(900ms);
    ASSERT_GT(wrong_routes(4), 0U);
    for (std::size_t node = 1; node < 6; ++node)
        world.nodes[node]->later(
            [this, node] { world.nodes[node]->core.on_accused({id_of(world.nodes[0]->address)}); });
    world.run_for(100ms);
    for (Shard shard = 0; shard < world.count; ++shard)
        if (const auto owner = world.shards[shard].active; owner != 0U && owner != 5U && owner)
            EXPECT_EQ(world.nodes[4]->core.owner(shard), world.nodes[*owner]->address) << shard;
}

TEST_F(BroadcastRoutes, AreFoundByASenderThatTheAdvisorCannotReach) {
    form(4);
    world.join(false, 5);
    world.run_for(1s);
    world.nodes[0]->hold(4);
    world.crash(3);
    world.run_for(500ms);
    ASSERT_GT(wrong_routes(4), 0U);
    world.contacts.clear();
    world.run_for(20s);
    for (const auto& [lower, higher] : world.contacts) EXPECT_EQ(lower, 0U) << "it has nothing to send";
    for (Shard shard = 0; shard < world.count; ++shard)
        if (!world.nodes[4]->core.owner(shard)) world.nodes[4]->tell(shard);
    world.run_for(8s);
    EXPECT_EQ(wrong_routes(4), 0U);
}

TEST_F(BroadcastRoutes, ReachANewcomerThatTheAdvisorAdmitsAfterItsBatch) {
    form(4);
    world.nodes[0]->misses_gossip = true;
    world.join(false, 5);
    world.run_for(50ms);
    world.nodes[3]->hold(4);
    world.leave(3);
    world.run_for(200ms);
    world.nodes[0]->misses_gossip = false;
    world.nodes[0]->later([this] { world.nodes[0]->update_members(); });
    world.run_for(600ms);
    EXPECT_EQ(wrong_routes(4), 0U);
}

TEST_F(BroadcastRoutes, ASenderWithUnconfirmedMessagesAsksTheHeirForItsMark) {
    form(2);
    world.join(false, 3);
    world.run_for(1s);
    world.nodes[1]->hold(2); // neither receipts nor routes of the old owner arrive
    for (const Shard shard : world.nodes[1]->running) world.nodes[2]->tell(shard);
    world.run_for(10ms);
    join_hosts(1, 200ms);
    EXPECT_EQ(wrong_routes(2), 0U);
    EXPECT_EQ(world.delivered, world.told); // and the world checks for duplicates
}

TEST_F(ShardCosts, MostPairsOfNodesThatStartTogetherNeedOneGreeting) {
    constexpr std::size_t hosts = 100;
    join_hosts(hosts);
    world.run_for(100ms);
    for (const auto& node : world.nodes) EXPECT_TRUE(node->core.knows_participants());
    EXPECT_LT(world.greetings, hosts * (hosts - 1) * 2 / 3);
}

TEST_F(ShardCosts, AJoinerThatIsUpSoonGreetsOnlyOnce) {
    form(10);
    world.greetings = 0;
    world.join_early(true);
    world.run_for(500ms);
    world.move_up(10, 11);
    world.run_for(2s);
    EXPECT_EQ(world.greetings, 10U);
}

TEST_F(ShardCosts, GreetingsToASilentMemberSlowDownAndMoreSoOnALateNode) {
    form(1);
    world.nodes[0]->is_stopped = true;
    const auto greetings_of_joiner = [this](unsigned lateness) {
        world.greetings = 0;
        join_hosts(1);
        world.nodes.back()->lateness = lateness;
        world.run_for(32s);
        world.crash(world.nodes.size() - 1);
        world.run_for(1s);
        return world.greetings;
    };
    EXPECT_LT(greetings_of_joiner(1), 50U);
    EXPECT_LT(greetings_of_joiner(4), 15U);
}

TEST_F(ShardCosts, ALateHostWaitsLongerForItsTarget) {
    form(3);
    world.nodes[2]->lateness = 4;
    world.nodes[1]->freeze(1500ms);
    world.moves = 0;
    world.leave(2);
    world.run_for(5s);
    expect_balance();
    EXPECT_EQ(world.moves, world.count / 3) << "none goes to host 0 first";
}

TEST_F(ShardCosts, AFrozenParticipantGetsNoSegmentTwice) {
    form(2);
    world.nodes[1]->freeze(30s);
    world.run_for(6s); // the coordinator has sent a ping
    world.segments = 0;
    world.run_for(20s);
    EXPECT_EQ(world.segments, 0U);
}

TEST(GreetingQueue, KeepsFewUnderWayAndPassesOverDeadMembers) {
    GreetingQueue queue{NodeId{50}};
    const Instant start{};
    for (std::uint64_t id = 1; id < 100; id += 2) queue.schedule(NodeId{id}, id != 51, start);
    EXPECT_EQ(queue.take(2, start), NodeId{53}) << "the next voter on the ring";
    for (std::size_t slot = 1; slot < GreetingQueue::slots; ++slot) ASSERT_TRUE(queue.take(2, start));
    EXPECT_FALSE(queue.take(2, start));

    queue.on_completed(NodeId{53});
    EXPECT_TRUE(queue.take(2, start));
    EXPECT_EQ(queue.next_due(), start + 500ms);
    EXPECT_FALSE(queue.take(2, start + 499ms));
    EXPECT_TRUE(queue.take(2, start + 500ms));
}

class StalledChannel : public testing::Test {
protected:
    void SetUp() override {
        channel.put("message");
        flush(0s);
        ASSERT_TRUE(flush(1s));
    }
    bool flush(Duration at) {
        return channel.flush(1, Instant{at}, [this](const Segment&) { return ++segments != 0; });
    }

    Channel channel;
    std::size_t segments = 0;
};

TEST_F(StalledChannel, SendsNothingTwiceToAPeerThatIsOnlySlow) {
    flush(10s);
    channel.on_greeted(Instant{10s});
    channel.receive({.acknowledged = channel.written()}, Instant{10s + limits::acknowledge_after});
    flush(20s);
    EXPECT_EQ(segments, 1U);
}

TEST_F(StalledChannel, SendsAgainWhatAGreetingHasOvertaken) {
    channel.on_greeted(Instant{1s});
    flush(channel.next_due().time_since_epoch());
    EXPECT_EQ(segments, 2U);
}

/// The roster of node 0, which is Up and has not greeted node 1 yet.
class CrossingGreetings : public testing::Test {
protected:
    void SetUp() override {
        for (const std::int32_t age : {1, 2}) world.join(true, age);
        const UniqueAddress& self = world.nodes[0]->address;
        roster.emplace(settings, self, *world.nodes[0]);
        roster->on_members(
            std::vector<Member>{{self, MemberStatus::Up, {}, 1}, {other(), MemberStatus::Up, {}, 2}},
            world.now);
    }
    const UniqueAddress& other() const { return world.nodes[1]->address; }
    bool is_ready_after_greeting(NodeId awaited) {
        roster->on_greeting(other(), {.instance = 1, .count = 2, .is_host = true, .awaited = awaited});
        return roster->is_ready();
    }

    ProtocolWorld world{1, 2};
    const GroupSettings settings{.name = "t", .count = 2, .is_host = true, .instance = 1};
    std::optional<Roster> roster;
};

TEST_F(CrossingGreetings, OnlyOneWhoseSenderAwaitsTheReplyReplacesTheOwn) {
    EXPECT_FALSE(is_ready_after_greeting(NodeId::None));
    EXPECT_FALSE(is_ready_after_greeting(NodeId{7})) << "it was meant for an earlier incarnation";
    EXPECT_TRUE(is_ready_after_greeting(id_of(world.nodes[0]->address)));
}

TEST_F(CrossingGreetings, OneThatHasBeenSentMustGetItsReply) {
    roster->flush(world.now);
    roster->on_greeted(other(), {}, world.now);
    EXPECT_FALSE(is_ready_after_greeting(id_of(world.nodes[0]->address)));
}

class LateGreetingReplies : public CrossingGreetings {
protected:
    const Roster::Entry& entry() { return roster.value().entries().at(id_of(other())); }
    SentGreeting greet() {
        world.now = std::max(world.now, roster.value().next_due());
        roster.value().flush(world.now);
        EXPECT_TRUE(entry().awaits_outcome);
        return entry().greeting;
    }
    SentGreeting greet_in_vain() {
        const SentGreeting greeting = greet();
        world.now += greeting.timeout;
        roster.value().on_greeted(other(), {}, world.now);
        return greeting;
    }
    bool is_ready_after(const SentGreeting& greeting, const Greeted& reply) {
        roster.value().on_late_reply(other(), greeting, reply, world.now);
        return roster.value().is_ready();
    }

    const Greeted as_host{true, Profile{.instance = 1, .count = 2, .is_host = true}};
    const Greeted without_group{true};
};

TEST_F(LateGreetingReplies, OneMakesTheRepetitionNeedless) {
    EXPECT_TRUE(is_ready_after(greet_in_vain(), without_group));
    EXPECT_FALSE(roster.value().is_greeting(entry()));
}

TEST_F(LateGreetingReplies, ThatOfAParticipantCountsAlsoAfterARepetition) {
    const SentGreeting first = greet_in_vain();
    greet();
    EXPECT_TRUE(is_ready_after(first, as_host));
    EXPECT_TRUE(entry().is_host());
}

TEST_F(LateGreetingReplies, ThatOfAMemberWithoutTheGroupIsOutdatedByARepetition) {
    const SentGreeting first = greet_in_vain();
    greet();
    EXPECT_FALSE(is_ready_after(first, without_group));
}

TEST_F(LateGreetingReplies, WithoutOneTheGreetingIsRepeatedWithAGrowingTimeout) {
    for (const auto timeout : {2s, 4s, 8s, 8s}) EXPECT_EQ(greet_in_vain().timeout, timeout);
}

TEST(GreetingPace, SlowsDownWhileSeveralRepliesAreLate) {
    GreetingQueue queue{NodeId{1}};
    const Instant now{1h};
    queue.on_reply(now - 15s, now);
    EXPECT_EQ(queue.extra_wait(now), 0s) << "that member may have been paused";
    for (int i = 0; i < 20; ++i) queue.on_reply(now - 15s, now);
    EXPECT_GT(queue.extra_wait(now), 3s);
    EXPECT_LE(queue.extra_wait(now), 4s);
    EXPECT_EQ(queue.extra_wait(now + 11s), 0s);
}

} // namespace
} // namespace muster::sharding::test
