// SPDX-License-Identifier: Apache-2.0
/// Participants of a shard group that have become ready with members that were out of date.
#include "protocol_world.hpp"

namespace muster::sharding::test {
namespace {

/// Nodes 1 and 2 have each become ready while its gossip lacked the other. Node 0 knows both.
class StaleMembers : public testing::Test {
protected:
    void form(bool is_second_a_host = true) {
        world.join(true, 1);
        world.run_for(3s);
        world.join(true, 2);
        world.join(is_second_a_host, 3);
        at(1).unknown = {at(2).address};
        at(2).unknown = {at(1).address};
        world.run_for(3s);
        ASSERT_TRUE(at(1).core.knows_participants() && at(2).core.knows_participants());
    }
    ProtocolWorld::Node& at(std::size_t node) { return *world.nodes[node]; }
    void learn_all_members(std::size_t node) {
        at(node).unknown.clear();
        at(node).later([this, node] { at(node).update_members(); });
    }
    bool knows_host(std::size_t node, std::size_t host) {
        return std::ranges::count(at(node).core.hosts(), at(host).address) != 0;
    }

    ProtocolWorld world{1, 32};
};

TEST_F(StaleMembers, AProxyAndAHostMeetAlthoughNeitherCoordinates) {
    form(false);
    learn_all_members(1);
    learn_all_members(2);
    world.run_for(3s);
    EXPECT_TRUE(knows_host(2, 1));
}

TEST_F(StaleMembers, TheyAlsoMeetIfEachFirstSeesTheOtherJoining) {
    form(false);
    for (const std::size_t node : {1U, 2U}) {
        const std::vector<Member> members{{at(0).address, MemberStatus::Up, {}, 1},
                                          {at(node).address, MemberStatus::Up, {}, 2},
                                          {at(3 - node).address, MemberStatus::Joining}};
        at(node).core.on_members(members, world.now);
        learn_all_members(node);
    }
    world.run_for(3s);
    EXPECT_TRUE(knows_host(2, 1));
}

TEST_F(StaleMembers, ACoordinatorCreatesNoShardUntilItHasMetEveryUpMember) {
    form();
    ASSERT_FALSE(at(2).running.empty());
    at(2).freeze(5s);
    learn_all_members(1);
    learn_all_members(2);
    const std::size_t lost = at(0).running.size();
    world.crash(0);
    world.run_for(4s);
    EXPECT_EQ(world.running(), world.count - lost); // and the world checks for two owners
    world.run_for(3s);
    EXPECT_EQ(world.running(), world.count);
}

TEST_F(StaleMembers, ACoordinatorThatMustRecoverMeetsThemAtOnce) {
    form();
    learn_all_members(1);
    learn_all_members(2);
    world.run_for(1ms);
    world.crash(0);
    world.run_for(90ms);
    EXPECT_EQ(world.running(), world.count);
}

TEST_F(StaleMembers, ATakeoverWaitsForAMemberThatWasAlreadyUpWhenItWasFirstSeen) {
    form();
    at(2).freeze(5s);
    learn_all_members(1);
    world.run_for(1s);
    EXPECT_EQ(std::ranges::count(at(1).core.former_participants(), at(2).address), 1);
}

TEST(ShardMeetings, TheShardsOfAHostThatIsRemovedUnmetAreCreated) {
    ProtocolWorld world{1, 32};
    for (const std::int32_t age : {1, 2}) world.join(true, age);
    world.run_for(3s);
    world.nodes[1]->core.on_accused({id_of(world.nodes[0]->address)}); // so it suggests moves itself
    world.join(true, 3);
    world.nodes[2]->unknown = {world.nodes[0]->address};
    world.run_for(3s);
    ASSERT_FALSE(world.nodes[2]->running.empty());

    world.crash(2);
    world.run_for(1s);
    EXPECT_EQ(world.running(), world.count);
}

TEST(ShardMeetings, AMemberWithoutTheGroupThatDiesSoonDelaysNoRecovery) {
    ProtocolWorld world{1, 32};
    for (const std::int32_t age : {1, 2}) world.join(true, age);
    world.run_for(3s);
    world.join_early(false);
    world.nodes[2]->is_displaced = true; // it greets nobody, and replies without the group
    world.run_for(10ms);
    world.move_up(2, 3);
    world.run_for(200ms);
    world.nodes[2]->is_displaced = false;
    world.nodes[2]->is_stopped = true;

    world.crash(1);
    world.run_for(1s);
    EXPECT_EQ(world.running(), world.count);
}

TEST(ShardMeetings, AHostInACrashLoopLearnsOfItFromTheGreetingOfAnother) {
    ProtocolWorld world{1, 2};
    for (const std::int32_t age : {1, 2}) world.join(true, age);
    const UniqueAddress& other = world.nodes[0]->address;
    const UniqueAddress& self = world.nodes[1]->address;
    const GroupSettings settings{
        .name = "t", .count = 2, .is_host = true, .instance = 1, .has_restarted_often = true};
    Roster roster{settings, self, *world.nodes[1]};
    std::vector<Member> members{{other, MemberStatus::Up, {}, 1}, {self, MemberStatus::Joining}};
    roster.on_members(members, world.now);
    roster.on_greeting(
        other, {.instance = 1, .count = 2, .is_host = true, .is_ready = true, .sees_crash_loop = true});

    members.back() = {self, MemberStatus::Up, {}, 2};
    roster.on_members(members, world.now);
    EXPECT_TRUE(roster.is_holding_back());
}

} // namespace
} // namespace muster::sharding::test
