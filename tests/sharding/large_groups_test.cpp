// SPDX-License-Identifier: Apache-2.0
/// The rules that keep the work of one node from growing with the shards times the participants.
#include "protocol_world.hpp"

#include <muster/cluster/state/questions.hpp>

namespace muster::sharding::test {
namespace {

void join_many_hosts(ProtocolWorld& world, std::size_t hosts) {
    for (std::size_t i = 0; i < hosts; ++i)
        world.join(true, static_cast<std::int32_t>(world.nodes.size() + 1));
}

/// The routes of all running nodes that do not name the shard's owner.
std::size_t count_wrong_routes(const ProtocolWorld& world) {
    std::size_t wrong = 0;
    for (const auto& node : world.nodes) {
        for (Shard shard = 0; shard < world.count && !node->is_stopped; ++shard) {
            const std::optional<std::size_t> owner = world.shards[shard].active;
            if (!owner || node->core.owner(shard) != world.nodes[*owner]->address) ++wrong;
        }
    }
    return wrong;
}

void expect_rendezvous_owners(const ProtocolWorld& world) {
    std::vector<Member> hosts;
    for (const auto& node : world.nodes)
        if (!node->is_stopped) hosts.emplace_back(node->address, MemberStatus::Up);
    for (Shard shard = 0; shard < world.count; ++shard) {
        const Member* const owner = owner_of("/shards/t/" + std::to_string(shard), hosts);
        ASSERT_EQ(world.nodes[world.shards[shard].active.value()]->address, owner->unique_address()) << shard;
    }
}

class LargeGroup : public testing::Test {
protected:
    static constexpr std::size_t hosts = 49;
    static constexpr std::uint32_t shards = 1'200;
    static_assert(hosts * shards > 2 * Placement::hashes_per_batch);
    /// A route takes at least that much on the wire, mostly for the id of its host.
    static constexpr std::size_t route_bytes_min = 14;
    static constexpr std::size_t bytes_of_all_routes_to_all = (hosts - 1) * shards * route_bytes_min;

    LargeGroup() {
        world.kind = HostKind::Actors;
        join_many_hosts(world, hosts);
    }
    /// Returns when the last shard has begun, and the last batch of routes has had time to arrive. That is
    /// before a participant would ask for a missing route.
    void start() {
        for (int step = 0; step < 1'000 && world.running() < shards; ++step) world.run_for(10ms);
        ASSERT_EQ(world.running(), shards);
        world.run_for(200ms);
    }

    ProtocolWorld world{1, shards};
};

TEST_F(LargeGroup, CreatesItsShardsInBatchesAndEachBeginsOnceOnItsOwner) {
    ASSERT_NO_FATAL_FAILURE(start());
    for (const auto& history : world.shards) ASSERT_EQ(history.begins, 1U);
    expect_rendezvous_owners(world);
}

TEST_F(LargeGroup, IsRebalancedByANewAdvisorThatHasNoHashYet) {
    ASSERT_NO_FATAL_FAILURE(start());
    world.leave(0);
    join_many_hosts(world, 1);
    world.run_for(5s);
    expect_rendezvous_owners(world);
}

TEST_F(LargeGroup, OtherHostsForwardTheAdvisorsRoutes) {
    ASSERT_NO_FATAL_FAILURE(start());
    EXPECT_EQ(count_wrong_routes(world), 0U);
    for (const auto& node : world.nodes) EXPECT_LT(node->sent_bytes, bytes_of_all_routes_to_all / 3);
}

TEST_F(LargeGroup, TheRecipientsOfASilentForwarderAskForTheirRoutes) {
    world.run_for(500ms);
    for (std::size_t node = 1; node < hosts; ++node) world.nodes[1]->hold(node);
    ASSERT_NO_FATAL_FAILURE(start());
    ASSERT_GT(count_wrong_routes(world), 0U);
    world.run_for(10s);
    EXPECT_EQ(count_wrong_routes(world), 0U);
}

/// Shards have moved, and the forwarder, node 1, has not passed their routes on.
class FailedForwarder : public LargeGroup {
protected:
    void SetUp() override {
        ASSERT_NO_FATAL_FAILURE(start());
        world.run_for(3s);
        for (std::size_t node = 2; node < hosts; ++node) world.nodes[1]->hold(node);
        join_many_hosts(world, 30);
        world.run_for(10s);
        ASSERT_GT(count_wrong_routes(world), 0U)
            << "no participant asks for a route that is only out of date";
    }
};

TEST_F(FailedForwarder, IsReplacedByTheAdvisorWhenItIsRemoved) {
    world.crash(1);
    world.run_for(500ms);
    EXPECT_EQ(count_wrong_routes(world), 0U);
}

TEST_F(FailedForwarder, IsReplacedByTheAdvisorWhenItIsAccused) {
    world.nodes[0]->later([this] { world.nodes[0]->core.on_accused({id_of(world.nodes[1]->address)}); });
    world.run_for(500ms);
    EXPECT_EQ(count_wrong_routes(world), 0U);
}

TEST_F(LargeGroup, TheOldestHostDoesNotRepeatAllRoutesWhenItLeaves) {
    ASSERT_NO_FATAL_FAILURE(start());
    world.run_for(12s);
    world.nodes[0]->sent_bytes = 0;
    world.leave(0);
    world.run_for(1s);
    EXPECT_TRUE(world.nodes[0]->is_stopped);
    EXPECT_EQ(count_wrong_routes(world), 0U);
    EXPECT_EQ(world.losses_announced, 0U);
    EXPECT_LT(world.nodes[0]->sent_bytes, bytes_of_all_routes_to_all / 20);
}

TEST(LargeGroupSchedules, EndOnTheRightOwnersIfHostsLeaveOrCrashDuringTheCreation) {
    for (std::uint64_t seed = 1; seed <= 6 && !testing::Test::HasFailure(); ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        ProtocolWorld world{seed, 1'600};
        world.kind = HostKind::Actors;
        join_many_hosts(world, 34);
        while (world.tally(Tally::OfferSent) == 0 && world.now < Instant{10s}) world.run_for(200us);

        // The coordinator, a forwarder or any host.
        const std::size_t victim = seed % 3 == 2 ? world.below(world.nodes.size()) : seed % 3;
        if (seed % 2 == 0)
            world.crash(victim);
        else
            world.leave(victim);
        world.run_for(20s);
        ASSERT_EQ(world.running(), world.count);
        expect_rendezvous_owners(world);
        EXPECT_EQ(count_wrong_routes(world), 0U);
    }
}

/// Only the old owner knows that the sender's messages were not handled, because the heir has crashed.
TEST(Farewell, NamesAnOldDepartureToASenderThatHasPausedSince) {
    ProtocolWorld world{1, 120};
    join_many_hosts(world, 2);
    world.join(false, 3);
    for (int joiner = 0; joiner < 2; ++joiner) world.join_early(true);
    world.run_for(20s);
    const ProtocolWorld::Node& old_owner = *world.nodes[1];
    ProtocolWorld::Node& sender = *world.nodes[2];
    const std::set<Shard> told = old_owner.running;
    world.drop_percent = 100; // as when a session ends
    for (const Shard shard : told) sender.tell(shard);
    world.drop_percent = 0;

    world.move_up(3, 4);
    world.move_up(4, 5);
    const ProtocolWorld::Node& heir = *world.nodes[3];
    const ProtocolWorld::Node& other_joiner = *world.nodes[4];
    while (!heir.core.knows_participants() || !other_joiner.core.knows_participants()) world.run_for(100us);
    sender.freeze(15s);
    world.run_for(11s);
    const std::set<Shard> inherited = heir.running;
    world.crash(3);
    world.run_for(1s);
    ASSERT_TRUE(std::ranges::any_of(inherited, [&](Shard shard) {
        return told.contains(shard) && other_joiner.running.contains(shard);
    })) << "a shard that has not returned to its old owner";

    // The sender will learn of the crash, then read the farewell, and then learn of the leave.
    std::vector<Member> survivors;
    for (const std::int32_t node : {0, 1, 2, 4})
        survivors.push_back({world.nodes[node]->address, MemberStatus::Up, {}, node + 1});
    sender.misses_gossip = true;
    sender.at(world.now, [&] { sender.core.on_members(survivors, world.now); });
    sender.at(world.now + 4s, [&] {
        sender.misses_gossip = false;
        sender.update_members();
    });

    world.leave(1);
    world.run_for(2900ms);
    ASSERT_TRUE(old_owner.is_stopped);
    ASSERT_EQ(world.delivered, 0U);
    world.run_for(10s);
    EXPECT_EQ(world.delivered, world.told);
}

TEST(KnownDepartures, ADepartureIsKnownOnlyAfterTwoContactsAndTheTimeForAProbe) {
    constexpr NodeId sender{1};
    KnownDepartures departures;
    departures.on_heard(sender, 1, Instant{0s});
    const std::uint64_t first = departures.add();
    departures.on_heard(sender, 1, Instant{5s});
    departures.on_heard(sender, 1, Instant{6s});
    EXPECT_EQ(departures.known_to(sender, 1, Instant{19s}), 0U) << "it may have paused before its probe";

    const std::uint64_t second = departures.add();
    departures.on_heard(sender, 1, Instant{20s});
    EXPECT_EQ(departures.known_to(sender, 1, Instant{21s}), 0U) << "it may have just resumed";
    EXPECT_EQ(departures.known_to(sender, 2, Instant{22s}), 0U) << "this node is late, so a probe may wait";
    EXPECT_EQ(departures.known_to(sender, 1, Instant{22s}), first);
    departures.on_heard(sender, 1, Instant{25s});
    EXPECT_EQ(departures.known_to(sender, 1, Instant{25s}), first);

    departures.on_told(sender);
    EXPECT_EQ(departures.known_to(sender, 1, Instant{25s}), second);
    departures.forget(sender);
    EXPECT_EQ(departures.known_to(sender, 1, Instant{25s}), 0U);
}

} // namespace
} // namespace muster::sharding::test
