// SPDX-License-Identifier: Apache-2.0
#include "entities/shards/protocol/failed_begins.hpp"
#include "entities/shards/protocol/placement.hpp"
#include <algorithm>
#include <gtest/gtest.h>
#include <muster/cluster/state/questions.hpp>
#include <muster/sim/random.hpp>
#include <set>

namespace muster::sharding {
namespace {

using namespace std::chrono_literals;
using Health = Placement::Health;
constexpr std::array all_placements{ShardPlacement::Spread, ShardPlacement::Sticky, ShardPlacement::Balanced};

/// Follows the advice as a coordinator does: it asks again after each move, and moves end in any order.
class Fleet {
public:
    Fleet(ShardPlacement policy, std::uint32_t count, std::size_t size = 0, const std::string& name = "g")
        : shards(count), policy_(policy), placement_(name, count) {
        for (std::size_t i = 0; i < size; ++i) add();
        settle();
    }

    NodeId add(const char* version = "1.0.0", std::uint32_t weight = 1) {
        const int number = ++added_;
        const auto address = Address::parse("akka.tcp://c@10.0.0.1:" + std::to_string(number)).value();
        const Member member{
            {address, Uid{number}}, MemberStatus::Up, {}, number, AppVersion::parse(version).value()};
        return id(hosts.emplace_back(Placement::Host{member, weight}));
    }
    static NodeId id(const Placement::Host& host) { return id_of(host.member.unique_address()); }
    Placement::Host& host(NodeId node) { return *std::ranges::find(hosts, node, id); }
    std::size_t load(NodeId node) const {
        return static_cast<std::size_t>(std::ranges::count(shards, node, &Placement::Position::owner));
    }
    Placement::Advice advise() { return placement_.advise(policy_, hosts, shards); }

    /// Returns the moves that it took.
    std::vector<ShardAt> settle() {
        std::vector<ShardAt> done;
        std::vector<ShardAt> under_way;
        while (done.size() <= 3 * shards.size()) {
            const Placement::Advice advice = advise();
            for (const ShardAt& home : advice.homes) shards[home.shard].owner = home.node;
            for (const ShardAt& move : advice.moves) {
                EXPECT_EQ(std::exchange(shards[move.shard].target, move.node), NodeId::None);
                EXPECT_NE(shards[move.shard].owner, move.node);
                under_way.push_back(move);
            }
            most_at_once = std::max(most_at_once, under_way.size());
            if (under_way.empty() && advice.homes.empty() && !advice.stopped_at) return done;
            if (under_way.empty()) continue;
            std::swap(under_way[random_.below(under_way.size())], under_way.back());
            Placement::Position& position = shards[done.emplace_back(under_way.back()).shard];
            position.owner = std::exchange(position.target, NodeId::None);
            under_way.pop_back();
        }
        ADD_FAILURE() << "the moves do not end";
        return done;
    }

    std::vector<ShardAt> leave(NodeId node) {
        host(node).health = Health::Leaving;
        auto moves = settle();
        EXPECT_EQ(load(node), 0U);
        crash(node);
        return moves;
    }
    void crash(NodeId node) {
        hosts.erase(std::ranges::find(hosts, node, id));
        for (Placement::Position& position : shards)
            if (position.owner == node) position = {};
    }

    void expect_shares() const {
        double weights = 0;
        for (const auto& one : hosts) weights += one.weight;
        for (const auto& one : hosts) {
            const double share = static_cast<double>(shards.size()) * one.weight / weights;
            EXPECT_LT(std::abs(static_cast<double>(load(id(one))) - share), 1.0);
        }
    }

    std::vector<Placement::Host> hosts;
    std::vector<Placement::Position> shards;
    std::size_t most_at_once = 0;

private:
    ShardPlacement policy_;
    Placement placement_;
    sim::Random random_{1};
    int added_ = 0;
};

TEST(BalancedPlacement, EveryHostRunsItsShareAfterAnyChangeAndNoShardMovesTwice) {
    for (std::uint64_t seed = 0; seed < 30; ++seed) {
        SCOPED_TRACE(seed);
        sim::Random random{seed};
        Fleet fleet{ShardPlacement::Balanced, static_cast<std::uint32_t>(1 + random.below(120)), 1};
        for (int step = 0; step < 15; ++step) {
            const NodeId any = Fleet::id(fleet.hosts[random.below(fleet.hosts.size())]);
            const auto change = fleet.hosts.size() == 1 ? 0 : random.below(4);
            const auto weight = static_cast<std::uint32_t>(seed % 2 == 0 ? 1 : 1 + random.below(20));
            if (change <= 1) fleet.add("1.0.0", weight);
            if (change == 2) fleet.crash(any);
            std::set<Shard> moved;
            for (const ShardAt& move : change == 3 ? fleet.leave(any) : fleet.settle())
                EXPECT_TRUE(moved.insert(move.shard).second);
            fleet.expect_shares();
        }
    }
}

TEST(BalancedPlacement, AJoinMovesOnlyTheNewcomersShareAFewAtATime) {
    Fleet fleet{ShardPlacement::Balanced, 100, 1};
    for (std::size_t size = 2; size <= 12; ++size) {
        const NodeId joiner = fleet.add();
        const auto moves = fleet.settle();
        EXPECT_EQ(moves.size(), 100 / size);
        EXPECT_EQ(fleet.load(joiner), moves.size());
    }
    EXPECT_EQ(fleet.most_at_once, 4U);
}

TEST(BalancedPlacement, ALeaveMovesOnlyTheLeaversShardsAndACrashNone) {
    Fleet fleet{ShardPlacement::Balanced, 100, 12};
    while (fleet.hosts.size() > 2) {
        const NodeId leaver = Fleet::id(fleet.hosts.front());
        const std::size_t load = fleet.load(leaver);
        EXPECT_EQ(fleet.leave(leaver).size(), load);
        fleet.crash(Fleet::id(fleet.hosts.back()));
        if (!fleet.hosts.empty()) {
            EXPECT_TRUE(fleet.settle().empty());
        }
    }
}

TEST(BalancedPlacement, ARollingUpgradeMovesNothingToOldHostsAndPilesNothingOnTheFirstNewOne) {
    for (const std::size_t size : {3U, 6U, 20U}) {
        Fleet fleet{ShardPlacement::Balanced, 100, size};
        for (std::size_t step = 0; step < size; ++step) {
            fleet.add("1.10.0");
            auto moves = fleet.settle();
            const NodeId old = Fleet::id(fleet.hosts.front());
            std::ranges::copy(fleet.leave(old), std::back_inserter(moves));
            for (const ShardAt& move : moves) {
                ASSERT_NE(move.node, old);
                EXPECT_EQ(fleet.host(move.node).member.app_version().text(), "1.10.0");
            }
            for (const auto& host : fleet.hosts) EXPECT_LE(fleet.load(Fleet::id(host)), 200 / size + 1);
        }
        fleet.expect_shares();
    }
}

TEST(BalancedPlacement, OneNewHostTakesTwiceItsShareAtMostAndARollbackEndsBalanced) {
    Fleet fleet{ShardPlacement::Balanced, 100, 14};
    const NodeId canary = fleet.add("2.0.0");
    fleet.settle();
    EXPECT_EQ(fleet.load(canary), 6U);
    for (std::size_t i = 0; i < 5; ++i) fleet.host(Fleet::id(fleet.hosts[i])).health = Health::Leaving;
    fleet.settle();
    EXPECT_EQ(fleet.load(canary), 20U);
    for (std::size_t i = 0; i < 5; ++i) fleet.crash(Fleet::id(fleet.hosts.front()));
    for (std::size_t i = 0; i < 10; ++i) fleet.add();
    fleet.settle();
    EXPECT_EQ(fleet.load(canary), 10U);
    fleet.leave(canary);
    fleet.expect_shares();
}

TEST(BalancedPlacement, HealthCountsBeforeTheVersion) {
    Fleet fleet{ShardPlacement::Balanced, 30, 3};
    const NodeId newest = fleet.add("2.0.0");
    fleet.host(newest).health = Health::Failing;
    fleet.leave(Fleet::id(fleet.hosts.front()));
    EXPECT_EQ(fleet.load(newest), 0U);
    EXPECT_EQ(fleet.load(Fleet::id(fleet.hosts.front())), 15U);
}

TEST(BalancedPlacement, PinnedShardsStayAndTheOthersMakeUpForThem) {
    Fleet fleet{ShardPlacement::Balanced, 20, 1};
    for (std::size_t shard = 0; shard < 10; ++shard) fleet.shards[shard].is_pinned = true;
    fleet.add();
    for (const ShardAt& move : fleet.settle()) EXPECT_GE(move.shard, 10U);
    fleet.expect_shares();
}

TEST(BalancedPlacement, GroupsOfOneShardChooseDifferentHosts) {
    std::set<NodeId> owners;
    for (int group = 0; group < 30; ++group) {
        Fleet fleet{ShardPlacement::Balanced, 1, 4, "g" + std::to_string(group)};
        owners.insert(fleet.shards.front().owner);
    }
    EXPECT_EQ(owners.size(), 4U);
}

TEST(BalancedPlacement, AHostsShardsReachAllOfItsWorkers) {
    const Fleet fleet{ShardPlacement::Balanced, 100, 4};
    std::set<std::pair<NodeId, std::size_t>> used;
    for (std::size_t shard = 0; shard < 100; ++shard) used.emplace(fleet.shards[shard].owner, shard % 4);
    EXPECT_EQ(used.size(), 16U);
}

TEST(SpreadPlacement, ShardsEndWhereOwnerOfSays) {
    Fleet fleet{ShardPlacement::Spread, 100, 3};
    fleet.add("2.0.0");
    fleet.settle();
    fleet.leave(Fleet::id(fleet.hosts.front()));
    std::vector<Member> members;
    for (const auto& host : fleet.hosts) members.push_back(host.member);
    for (std::size_t shard = 0; shard < 100; ++shard)
        EXPECT_EQ(fleet.shards[shard].owner,
                  id_of(owner_of("/shards/g/" + std::to_string(shard), members)->unique_address()));
}

TEST(SpreadPlacement, ALargeGroupIsPlacedInBatchesThatEndWhereOwnerOfSays) {
    constexpr std::size_t hosts = 100;
    constexpr std::size_t shards_per_batch = Placement::hashes_per_batch / hosts;
    Fleet fleet{ShardPlacement::Spread, 3 * shards_per_batch};
    for (std::size_t host = 0; host < hosts; ++host) fleet.add();
    const Placement::Advice first = fleet.advise();
    EXPECT_EQ(first.stopped_at, shards_per_batch);
    EXPECT_EQ(first.homes.size(), shards_per_batch);
    EXPECT_EQ(fleet.advise().stopped_at, 2 * shards_per_batch)
        << "although the first advice was not followed";

    fleet.settle();
    std::vector<Member> members;
    for (const auto& host : fleet.hosts) members.push_back(host.member);
    for (std::size_t shard = 0; shard < fleet.shards.size(); ++shard)
        ASSERT_EQ(fleet.shards[shard].owner,
                  id_of(owner_of("/shards/g/" + std::to_string(shard), members)->unique_address()));
    fleet.add();
    EXPECT_EQ(fleet.advise().stopped_at, std::nullopt) << "only the newcomer is hashed";
}

TEST(SpreadPlacement, HashesNoShardThatNeedsNoAdvice) {
    Fleet fleet{ShardPlacement::Spread, 1'000};
    for (std::size_t host = 0; host < 100; ++host) fleet.add();
    for (Placement::Position& position : fleet.shards) position.needs_advice = false;
    fleet.shards.back().needs_advice = true;
    const Placement::Advice advice = fleet.advise();
    EXPECT_EQ(advice.stopped_at, std::nullopt);
    ASSERT_EQ(advice.homes.size(), 1U);
    EXPECT_EQ(advice.homes.front().shard, 999U);
}

TEST(StickyPlacement, ShardsStayUntilTheirHostLeavesAndThenGoToTheOldest) {
    Fleet fleet{ShardPlacement::Sticky, 5, 3};
    fleet.add("2.0.0");
    EXPECT_TRUE(fleet.settle().empty());
    EXPECT_EQ(fleet.leave(Fleet::id(fleet.hosts.front())).size(), 5U);
    EXPECT_EQ(fleet.load(Fleet::id(fleet.hosts.front())), 5U);
}

TEST(EveryPlacement, AnAccusedHostKeepsItsShardsAndGetsOnlyThoseOfALeaverWithoutAnotherTarget) {
    for (const ShardPlacement policy : all_placements) {
        Fleet fleet{policy, 40, 3};
        const NodeId accused = Fleet::id(fleet.hosts[1]);
        const std::size_t load = fleet.load(accused);
        fleet.host(accused).health = Health::Accused;
        const NodeId last = fleet.add();
        fleet.settle();
        fleet.leave(Fleet::id(fleet.hosts[0]));
        fleet.crash(Fleet::id(fleet.hosts[1]));
        fleet.settle();
        EXPECT_EQ(fleet.load(accused), load);
        fleet.leave(last);
        EXPECT_EQ(fleet.load(accused), 40U);
        fleet.shards.front() = {};
        EXPECT_TRUE(fleet.advise().homes.empty());
    }
}

TEST(EveryPlacement, AShardThatFailsEverywhereTriesEachHostOnceAndComesToRest) {
    for (const ShardPlacement policy : all_placements) {
        Fleet fleet{policy, 20, 4};
        for (std::size_t tried = 1; tried <= 4; ++tried) {
            const NodeId owner = fleet.shards[7].owner;
            ASSERT_TRUE(fleet.host(owner).shunned.empty());
            fleet.host(owner).shunned = {7};
            fleet.settle();
            EXPECT_EQ(fleet.shards[7].owner == owner, tried == 4);
        }
    }
}

TEST(EveryPlacement, AFailingHostGetsShardsOnlyIfNoOtherIsLeft) {
    for (const ShardPlacement policy : all_placements) {
        Fleet fleet{policy, 20, 1};
        const NodeId failing = fleet.add();
        fleet.host(failing).health = Health::Failing;
        const NodeId healthy = fleet.add();
        fleet.leave(Fleet::id(fleet.hosts.front()));
        EXPECT_EQ(fleet.load(healthy), 20U);
        fleet.leave(healthy);
        EXPECT_EQ(fleet.load(failing), 20U);
    }
}

TEST(EveryPlacement, AShardOfAnUnknownOwnerIsLeftAlone) {
    for (const ShardPlacement policy : all_placements) {
        Fleet fleet{policy, 1, 2};
        fleet.shards.front().owner = NodeId{2};
        fleet.settle();
        EXPECT_EQ(fleet.shards.front().owner, NodeId{2});
    }
}

TEST(EveryPlacement, AnyMixOfHostsSettlesWithAdviceThatIgnoresTheirOrder) {
    for (std::uint64_t seed = 0; seed < 150; ++seed) {
        SCOPED_TRACE(seed);
        sim::Random random{seed};
        Fleet fleet{all_placements.at(seed % 3), 40, 1};
        for (int step = 0; step < 6; ++step) {
            const char* const version = std::array{"1.0.0", "1.1.0", "2.0.0"}.at(random.below(3));
            fleet.add(version, static_cast<std::uint32_t>(1 + random.below(5)));
            Placement::Host& host = fleet.hosts[random.below(fleet.hosts.size())];
            host.health = static_cast<Health>(random.below(4));
            host.shunned.clear();
            for (Shard shard = 0; shard < 40; ++shard)
                if (random.chance(1, 4)) host.shunned.push_back(shard);
            const auto moves = fleet.advise().moves;
            std::ranges::reverse(fleet.hosts);
            EXPECT_TRUE(std::ranges::equal(moves, fleet.advise().moves, [](const auto& a, const auto& b) {
                return a.shard == b.shard && a.node == b.node;
            }));
            for (const ShardAt& move : fleet.settle())
                EXPECT_NE(fleet.host(move.node).health, Health::Leaving);
        }
    }
}

NodeId add_newer_build(Fleet& fleet) {
    const NodeId node = fleet.add();
    fleet.host(node).nested_fields = 1;
    return node;
}

TEST(MixedBuilds, AHigherAppVersionWithFewerNestedFieldsIsNotOlder) {
    Fleet fleet{ShardPlacement::Balanced, 60, 3};
    for (Placement::Host& host : fleet.hosts) host.nested_fields = 1;
    const NodeId leaver = Fleet::id(fleet.hosts.front());
    const NodeId updated = fleet.add("99.0.0");
    EXPECT_FALSE(fleet.settle().empty());
    EXPECT_GT(std::ranges::count(fleet.leave(leaver), updated, &ShardAt::node), 0);
}

TEST(MixedBuilds, NoShardReturnsToAnOlderBuildDuringAnUpdateInAnyOrder) {
    for (std::uint64_t seed = 0; seed < 90; ++seed) {
        SCOPED_TRACE(seed);
        sim::Random random{seed};
        const std::size_t size = 2 + random.below(8);
        Fleet fleet{all_placements.at(seed % 3), 60, size};
        std::vector<NodeId> old;
        for (const auto& host : fleet.hosts) old.push_back(Fleet::id(host));
        std::set<Shard> upgraded;
        for (std::size_t added = 0; added < size || !old.empty();) {
            std::vector<ShardAt> moves;
            if (old.empty() || fleet.hosts.size() == 1 || (added < size && random.chance(1, 2))) {
                add_newer_build(fleet);
                ++added;
                moves = fleet.settle();
            } else {
                std::swap(old[random.below(old.size())], old.back());
                moves = fleet.leave(old.back());
                old.pop_back();
            }
            for (const ShardAt& move : moves) {
                if (fleet.host(move.node).nested_fields == 1) upgraded.insert(move.shard);
                ASSERT_EQ(fleet.host(move.node).nested_fields, upgraded.count(move.shard));
            }
        }
        if (all_placements.at(seed % 3) == ShardPlacement::Balanced) fleet.expect_shares();
    }
}

TEST(MixedBuilds, TheShardsOfANewerHostThatLeavesOrCrashesGoToAnotherOne) {
    for (const ShardPlacement policy : all_placements)
        for (const bool crashes : {false, true}) {
            Fleet fleet{policy, 60, 2};
            const NodeId first = add_newer_build(fleet);
            fleet.leave(Fleet::id(fleet.hosts.front()));
            const NodeId second = add_newer_build(fleet);
            fleet.settle();
            const std::size_t both = fleet.load(first) + fleet.load(second);
            ASSERT_GT(fleet.load(first), 0U);
            crashes ? fleet.crash(first) : void(fleet.leave(first));
            fleet.settle();
            EXPECT_GE(fleet.load(second), both);
        }
}

TEST(MixedBuilds, ACanaryGetsItsShareAndAtMostAsMuchAgainFromLeavers) {
    Fleet fleet{ShardPlacement::Balanced, 100, 19};
    const NodeId canary = add_newer_build(fleet);
    fleet.settle();
    EXPECT_EQ(fleet.load(canary), 5U);
    for (std::size_t i = 0; i < 10; ++i) fleet.leave(Fleet::id(fleet.hosts.front()));
    EXPECT_EQ(fleet.load(canary), 20U);
    fleet.leave(canary);
    fleet.expect_shares();
}

TEST(MixedBuilds, ARollbackOverloadsNoHostAndEndsBalanced) {
    constexpr std::size_t size = 11;
    Fleet fleet{ShardPlacement::Balanced, 100, size};
    for (auto& host : fleet.hosts) host.nested_fields = 1;
    for (std::size_t step = 0; step < size; ++step) {
        fleet.leave(Fleet::id(fleet.hosts.front()));
        fleet.add();
        fleet.settle();
        for (const auto& host : fleet.hosts) EXPECT_LE(fleet.load(Fleet::id(host)), 200 / (size - 1));
    }
    fleet.expect_shares();
}

TEST(MixedBuilds, AnIdleOlderHostDoesNotKeepTheNewerOnesFromBalancing) {
    Fleet fleet{ShardPlacement::Balanced, 60, 1};
    fleet.hosts.front().nested_fields = 1;
    const NodeId older = fleet.add();
    const NodeId newer = add_newer_build(fleet);
    fleet.settle();
    EXPECT_EQ(fleet.load(older), 0U);
    EXPECT_EQ(fleet.load(newer), 30U);
}

TEST(MixedBuilds, HealthCountsBeforeTheBuild) {
    for (const ShardPlacement policy : all_placements) {
        Fleet fleet{policy, 30, 2};
        const NodeId newer = add_newer_build(fleet);
        fleet.host(newer).health = Health::Failing;
        fleet.leave(Fleet::id(fleet.hosts.front()));
        EXPECT_EQ(fleet.load(newer), 0U);
    }
}

void use_up_attempts(FailedBegins& failures, Shard shard, Instant now) {
    EXPECT_FALSE(failures.on_failed(shard, now));
    EXPECT_FALSE(failures.on_failed(shard, now));
    EXPECT_TRUE(failures.on_failed(shard, now));
}

TEST(FailedBegins, AShardIsShunnedAfterThreeFailuresForLongerEachTime) {
    FailedBegins failures;
    Instant now{};
    use_up_attempts(failures, 5, now);
    for (const auto time : {1min, 2min, 4min, 8min, 16min, 16min}) {
        EXPECT_EQ(failures.shunned(), std::vector<Shard>{5});
        EXPECT_FALSE(failures.is_failing());
        EXPECT_EQ(failures.next_due(), now + time);
        EXPECT_FALSE(failures.expire(now + time - 1s));
        EXPECT_TRUE(failures.expire(now += time));
        EXPECT_TRUE(failures.shunned().empty());
        EXPECT_TRUE(failures.on_failed(5, now));
    }
    EXPECT_TRUE(failures.on_succeeded(5));
    EXPECT_EQ(failures.next_due(), Instant::max());
}

TEST(FailedBegins, AHostIsFailingWhenThreeShardsFailWithoutASuccessInBetween) {
    FailedBegins failures;
    for (const Shard shard : {0U, 1U}) use_up_attempts(failures, shard, {});
    EXPECT_FALSE(failures.on_succeeded(9));
    for (const Shard shard : {2U, 3U}) use_up_attempts(failures, shard, {});
    EXPECT_FALSE(failures.is_failing());
    use_up_attempts(failures, 4, {});
    EXPECT_TRUE(failures.is_failing());
    EXPECT_TRUE(failures.expire(Instant{} + 1min));
    EXPECT_FALSE(failures.is_failing());
    EXPECT_TRUE(failures.on_failed(4, Instant{} + 1min));
    EXPECT_TRUE(failures.is_failing());
    EXPECT_TRUE(failures.on_succeeded(9));
    EXPECT_FALSE(failures.is_failing());
}

} // namespace
} // namespace muster::sharding
