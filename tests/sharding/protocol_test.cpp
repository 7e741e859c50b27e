// SPDX-License-Identifier: Apache-2.0
/// The protocol of a shard group without a node: seeded schedules, its cost, and single rules.
#include "protocol_world.hpp"

#include <cstdlib>
#include <muster/cluster/state/questions.hpp>

namespace muster::sharding::test {
namespace {

/// MUSTER_SHARD_SEEDS sets how many schedules run.
std::uint64_t seed_count() {
    const char* const given = std::getenv("MUSTER_SHARD_SEEDS");
    return given ? std::stoull(given) : 40;
}

/// Nodes join, leave and, with `crashes`, crash within milliseconds of each other. One host always stays.
void churn(ProtocolWorld& world, bool crashes) {
    world.reorders = world.chance(25);
    world.loss_percent = world.chance(25) ? 5 : 0;
    world.failure_percent = world.below(2) * 10;
    world.large_percent = world.below(2) * 5;
    world.slow_percent = world.below(3) * 5;
    world.join(true, 50);
    for (int step = 0; step < 24; ++step) {
        const std::size_t chosen = world.below(world.nodes.size());
        const bool may_go = chosen != 0 && !world.nodes[chosen]->is_stopped;
        if (!may_go || world.chance(20)) {
            const bool is_host = world.chance(80);
            world.join(is_host, static_cast<std::int32_t>(world.below(100)));
        } else if (crashes && world.chance(50)) {
            world.crash(chosen);
        } else {
            world.leave(chosen);
        }
        const std::size_t pause_us_max = world.chance(20) ? 300'000 : 1'000;
        for (int burst = 0; burst < 6; ++burst) {
            for (const auto& node : world.nodes)
                if (!node->is_stopped) node->tell(static_cast<Shard>(world.below(world.count)));
            world.run_for(std::chrono::microseconds{world.below(pause_us_max)});
        }
    }
    world.loss_percent = world.failure_percent = 0;
    world.reorders = false;
    world.run_for(40s);
    EXPECT_EQ(world.running(), world.count);
    for (const auto& node : world.nodes) EXPECT_TRUE(!node->is_leaving || node->is_stopped);
}

TEST(ShardProtocol, LosesNoStateAndNoMessageWhileNodesJoinAndLeave) {
    for (std::uint64_t seed = 1; seed <= seed_count() && !HasFailure(); ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        ProtocolWorld world{seed, 8};
        churn(world, false);
        EXPECT_EQ(world.losses_announced, 0U);
        EXPECT_EQ(world.delivered, world.told);
    }
}

TEST(ShardProtocol, KeepsOneOwnerRisingTokensAndFreshStatesWhileNodesCrash) {
    for (std::uint64_t seed = 1; seed <= seed_count() && !HasFailure(); ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        ProtocolWorld world{seed, 8};
        churn(world, true);
    }
}

TEST(ShardProtocol, WaitsForTheRemovalOfAHostWhoseAddressAnotherProcessHasTaken) {
    ProtocolWorld world{1, 8};
    for (std::int32_t age = 1; age <= 2; ++age) world.join(true, age);
    world.run_for(1s);
    const std::size_t kept = world.nodes[0]->running.size();
    ASSERT_LT(kept, world.count);
    world.nodes[1]->is_displaced = true;
    world.run_for(15s);
    EXPECT_EQ(world.nodes[0]->running.size(), kept);
    world.crash(1);
    world.run_for(1s);
    EXPECT_EQ(world.nodes[0]->running.size(), world.count);
}

TEST(ShardProtocol, MovesShardsWithMessagesThatGrowWithTheShardsPlusTheMembers) {
    constexpr std::int32_t members = 30;
    ProtocolWorld world{1, 1500};
    for (std::int32_t age = 1; age <= members; ++age) world.join(true, age);
    world.run_for(3s);
    for (const auto& node : world.nodes)
        for (Shard shard = 0; shard < world.count; shard += 10) node->tell(shard);
    world.segments = world.moves = 0;
    world.join(true, members + 1);
    world.run_for(1s);
    EXPECT_EQ(world.running(), world.count);
    EXPECT_GT(world.moves, 30U);
    EXPECT_LT(world.segments, 6 * world.moves + 20 * members);
}

TEST(ShardProtocol, ResumesPausedShardsIfAParticipantFallsSilentDuringThePause) {
    bool has_paused = false;
    for (auto silent_after = 0us; silent_after < 4ms; silent_after += 100us) {
        ProtocolWorld world{1, 8};
        world.join(true, 1);
        world.join(false, 2);
        world.run_for(1s);
        world.join(true, 3);
        world.run_for(silent_after);
        world.nodes[1]->is_stopped = true; // and never removed
        world.run_for(100ms);
        for (Shard shard = 0; shard < world.count; ++shard) world.nodes[0]->tell(shard);
        world.run_for(100ms);
        has_paused = has_paused || world.delivered < world.count;
        world.run_for(1s);
        EXPECT_EQ(world.delivered, world.count);
    }
    EXPECT_TRUE(has_paused);
}

/// A coordinator, a second host, and a proxy in whose name the test sends to that host.
class ShardRival : public testing::Test {
protected:
    void SetUp() override {
        for (const std::int32_t age : {1, 2, 3}) world.join(age < 3, age);
        world.run_for(1s);
    }
    void send(const Message& message) {
        channel.put(encode(message));
        channel.flush(world.now, [&](Segment segment) {
            segment.from_instance = segment.to_instance = 1;
            host().later([this, bytes = encode(segment)] {
                host().core.on_segment(world.nodes[2]->address, bytes, world.now);
            });
            return true;
        });
        world.run_for(100ms);
    }
    ProtocolWorld::Node& host() { return *world.nodes[1]; }

    ProtocolWorld world{1, 8};
    Channel channel;
};

TEST_F(ShardRival, GivesNoOrdersWithoutAnAcceptedClaim) {
    ASSERT_FALSE(host().running.empty());
    const Shard shard = *host().running.begin();
    const Epoch epoch = host().core.epoch();
    send(Claim{epoch});
    send(Release{epoch, {{shard, id_of(world.nodes[0]->address)}}});
    EXPECT_TRUE(host().running.contains(shard));
}

TEST_F(ShardRival, WhoseClaimReachesOnlyOneHostMakesTheCoordinatorRaiseItsEpoch) {
    const Epoch claimed = host().core.epoch() + 10;
    send(Claim{claimed});
    EXPECT_GT(host().core.epoch(), claimed);
    EXPECT_EQ(host().core.epoch(), world.nodes[0]->core.epoch());
}

/// Records what a Host sends.
struct RecordedOutbox final : Outbox {
    void send(NodeId, const Message& message) override { sent.push_back(message); }
    bool has_room(NodeId) const override { return true; }
    std::vector<Message> sent;
};

TEST(ShardHostRules, RefusesAHandOverFromAFormerOwner) {
    ProtocolWorld world{1, 2};
    world.join(true, 1);
    ProtocolWorld::Node& port = *world.nodes[0];
    const GroupSettings settings{.name = "t", .count = 2, .is_host = true};
    RecordedOutbox outbox;
    Host host{settings, outbox, port};
    host.follow(NodeId{1}, 7);

    host.on(NodeId{3}, Chunk{6, 0, StateOrigin::HandedOver, true, "of a former epoch"});
    EXPECT_TRUE(host.is_empty());
    host.on(NodeId{5}, Chunk{7, 0, StateOrigin::HandedOver, true, "current"});
    host.on(NodeId{3}, Chunk{7, 0, StateOrigin::HandedOver, true, "of a shard that is here"});
    EXPECT_EQ(port.incidents[Incident::HandOverRefused], 2U);
    EXPECT_EQ(outbox.sent.size(), 1U) << "only the current one is accepted";

    world.shards[0].ended_with = "current"; // which the world expects of the begin
    host.on(Begin{7, 0, 1});
    host.tend(world.now);
    EXPECT_EQ(world.shards[0].active, 0U);
}

TEST(ShardRosterRules, TakesNoReplyAsTheWordOfAMemberWhoseAddressHasASuccessor) {
    ProtocolWorld world{1, 2};
    world.join(true, 1);
    ProtocolWorld::Node& port = *world.nodes[0];
    const GroupSettings settings{.name = "t", .count = 2, .is_host = true, .instance = 1};
    const Address address = Address::remote("akka.tcp", "t", "other", 1);
    const std::vector<Member> members{{port.address, MemberStatus::Up, {}, 1},
                                      {{address, Uid{1}}, MemberStatus::Down, {}, 2},
                                      {{address, Uid{2}}, MemberStatus::Joining}};
    Roster roster{settings, port.address, port};
    roster.on_members(members, world.now);
    for (const Uid uid : {Uid{1}, Uid{2}})
        roster.on_greeted({address, uid}, {.has_replied = true}, world.now);
    EXPECT_FALSE(roster.is_ready());
    roster.on_members(std::vector{members[0], members[2]}, world.now);
    roster.on_greeted({address, Uid{2}}, {.has_replied = true}, world.now);
    EXPECT_TRUE(roster.is_ready());
}

TEST(ShardPlacementRules, EqualsOwnerOfAfterAnySequenceOfChanges) {
    std::mt19937_64 random{1};
    Placement placement{"t", 50};
    for (int change = 0; change < 30; ++change) {
        std::vector<Member> hosts;
        for (std::uint16_t port = 1; port <= 6; ++port)
            if (port == 1 || random() % 3 != 0)
                hosts.emplace_back(
                    UniqueAddress{Address::remote("akka.tcp", "t", "h", port), Uid{change / 9}},
                    MemberStatus::Up);
        placement.update(hosts);
        for (Shard shard = 0; shard < 50; ++shard)
            EXPECT_EQ(placement.owner(shard),
                      id_of(owner_of("/shards/t/" + std::to_string(shard), hosts)->unique_address()));
    }
}

TEST(ShardMessageCodec, KeepsItsBytes) {
    using namespace std::string_literals;
    EXPECT_EQ(encode(Profile{1, 300, ShardPlacement::Sticky, true, 5}), "\x01\xac\x02\x01\x01\x05\x00"s);
    EXPECT_EQ(encode(Segment{1, 2, false, 3, 4, "x"}), "\x01\x02\x00\x03\x04\x01x"s);
    EXPECT_EQ(encode(Message{Release{7, {{1, NodeId{9}}}, {{NodeId{3}, 4}}}}),
              "\x02\x07\x01\x01\x09\x01\x03\x04"s);
    EXPECT_EQ(encode(Message{Chunk{7, 1, StateOrigin::Lost, true, "s"}}), "\x0a\x07\x01\x02\x01\x01s"s);
}

TEST(ShardMessageCodec, RefusesTruncatedMessagesAndValuesOutOfRange) {
    const Plan plan{.epoch = 7, .owners = {NodeId{3}}, .routes = {1, 0}, .discard = {1}};
    const std::string bytes = encode(Message{plan});
    EXPECT_TRUE(decode_message(bytes, 2));
    for (std::size_t size = 0; size < bytes.size(); ++size)
        EXPECT_FALSE(decode_message(bytes.substr(0, size), 2));
    EXPECT_FALSE(decode_message(bytes, 3));
    EXPECT_FALSE(decode_message(encode(Message{Plan{.routes = {1}}}), 1)) << "a route without an owner";
    EXPECT_FALSE(decode_message(encode(Message{Begin{7, 2, 1}}), 2));
    EXPECT_FALSE(decode_message(encode(Message{Progress{7, 0, static_cast<Step>(9)}}), 2));
    EXPECT_FALSE(decode_message("\x7f", 2));
}

} // namespace
} // namespace muster::sharding::test
