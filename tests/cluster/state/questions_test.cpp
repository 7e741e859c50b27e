// SPDX-License-Identifier: Apache-2.0
#include "../sample.hpp"

#include <algorithm>
#include <gtest/gtest.h>
#include <limits>
#include <map>
#include <muster/cluster/state/questions.hpp>
#include <muster/hash.hpp>
#include <random>
#include <set>

namespace muster {
namespace {

using sample::gossip;
using sample::hosts;
using sample::member;
using sample::Names;
using sample::state;
using enum MemberStatus;

TEST(Questions, UpMembersComeByAgeAndByRole) {
    const auto s =
        state("a", gossip({member("a", Up, 3, {"worker"}), member("b", Up, 1, {"worker"}), member("c", Up, 2),
                           member("d", Joining, Member::never_up, {"worker"}),
                           member("e", Leaving, 4, {"worker"}), member("f", Up, 5, {"worker"}, "other")}));
    EXPECT_EQ(hosts(up_by_age(s)), (Names{"b", "c", "a"}));
    EXPECT_EQ(hosts(up_by_age(s, "worker")), (Names{"b", "a"}));
    EXPECT_TRUE(up_by_age(s, "nobody").empty());
}

TEST(Questions, AvailableMembersAreUpOrWeaklyUpAndComeByAgeAndByRole) {
    const auto s = state("b", gossip({member("a", WeaklyUp, Member::never_up, {"worker"}), member("b", Up, 2),
                                      member("c", Up, 1, {"worker"}), member("d", Joining),
                                      member("e", Leaving, 3), member("f", Exiting, 4), member("g", Down, 5),
                                      member("h", Up, 6, {"worker"}, "other")}));
    EXPECT_EQ(hosts(available_by_age(s)), (Names{"c", "b", "a"}));
    EXPECT_EQ(hosts(available_by_age(s, "worker")), (Names{"c", "a"}));
}

TEST(Questions, AnUnreachableMemberIsAvailableOnlyToItself) {
    const Gossip all = gossip({member("a", Up, 1), member("b", Up, 2), member("c", Up, 3)}, {},
                              sample::unreachable({{"b", "c"}}));
    EXPECT_EQ(hosts(available_by_age(state("a", all))), (Names{"a", "b"}));
    EXPECT_EQ(hosts(available_by_age(state("c", all))), (Names{"a", "b", "c"}));
    EXPECT_EQ(hosts(up_by_age(state("a", all))), (Names{"a", "b", "c"}));
}

TEST(Questions, ObserversThatAreDownOrInAnotherDataCenterMakeNoMemberUnavailable) {
    const auto s = state("a", gossip({member("a", Up, 1), member("b", Up, 2), member("c", Down, 3),
                                      member("d", Up, 1, {}, "other")},
                                     {}, sample::unreachable({{"c", "b"}, {"d", "b"}})));
    EXPECT_EQ(hosts(available_by_age(s)), (Names{"a", "b"}));
}

TEST(Questions, AStateSortsItsMembersOnce) {
    const auto s = state("a", gossip({member("a", Up, 2), member("b", Up, 1, {"worker"})}));
    const auto lists = detail::MembersByAgeCache::of(s);
    EXPECT_EQ(hosts(up_by_age(s)), (Names{"b", "a"}));
    EXPECT_EQ(hosts(available_by_age(s, "worker")), (Names{"b"}));
    EXPECT_EQ(detail::MembersByAgeCache::of(s), lists);
}

TEST(Questions, TheListsFollowEveryChangeOfAState) {
    const auto first =
        state("a", gossip({member("a", Up, 1), member("b", Up, 2), member("c", Up, 1, {}, "other")}, {},
                          sample::unreachable({{"a", "b"}})));
    EXPECT_EQ(hosts(available_by_age(first)), (Names{"a"}));

    MembershipState changed = first;
    EXPECT_EQ(hosts(available_by_age(changed)), (Names{"a"}));
    changed.self = sample::node("b");
    EXPECT_EQ(hosts(available_by_age(changed)), (Names{"a", "b"}));
    changed.self_data_center = "other";
    EXPECT_EQ(hosts(available_by_age(changed)), (Names{"c"}));
    changed.gossip = std::make_shared<const Gossip>(gossip({member("d", Up, 1, {}, "other")}));
    EXPECT_EQ(hosts(available_by_age(changed)), (Names{"d"}));
    changed = first;
    EXPECT_EQ(hosts(available_by_age(changed)), (Names{"a"}));
}

TEST(Questions, TheOldestStaysTheOldestUntilItIsRemoved) {
    for (const MemberStatus status : {Up, Leaving, Exiting, Down}) {
        const auto s = state("b", gossip({member("a", status, 1), member("b", Up, 2)}));
        EXPECT_EQ(oldest_with_role(s)->address(), sample::address("a")) << to_string(status);
    }
    EXPECT_FALSE(oldest_with_role(state("a", gossip({member("a", Joining)}))));
}

TEST(Questions, ASuccessorIsTheMemberAtItsAddress) {
    const Member old{sample::node("b", 1), Down, {}, 2};
    for (const std::int64_t uid : {-5, 9}) { // before and behind it in the order of members
        const Member successor{sample::node("b", uid), Joining};
        const auto s = state("a", gossip({member("a", Up, 1), old, successor, member("c", Up, 3)}));
        EXPECT_EQ(member_at(s, sample::address("b"))->unique_address().uid(), Uid{uid});
    }
    const auto s = state("a", gossip({member("a", Up, 1), old}));
    EXPECT_EQ(member_at(s, sample::address("b"))->unique_address().uid(), Uid{1});
    EXPECT_FALSE(member_at(s, sample::address("nobody")));
}

/// For every size of cluster: whoever comes takes keys for itself, and nothing else moves.
TEST(Questions, OnlyTheKeysOfWhoComesOrGoesMove) {
    constexpr int keys = 2000;
    std::vector<Member> members;
    std::map<int, UniqueAddress> before;
    for (int size = 1; size <= 20; ++size) {
        const Member newcomer = member("node-" + std::to_string(size), Up, size);
        members.insert(members.begin() + (size * 7) % size, newcomer); // their order does not matter
        std::map<UniqueAddress, int> loads;
        for (int key = 0; key < keys; ++key) {
            const Member* const owner = owner_of("shard-" + std::to_string(key), members);
            ASSERT_NE(owner, nullptr);
            ++loads[owner->unique_address()];
            if (size > 1 && owner->unique_address() != before[key]) EXPECT_EQ(*owner, newcomer) << key;
            before[key] = owner->unique_address();
        }
        for (const auto& [node, load] : loads) {
            EXPECT_GT(load, keys / size / 2) << size;
            EXPECT_LT(load, keys / size * 2) << size;
        }
        EXPECT_EQ(loads.size(), static_cast<std::size_t>(size));
    }
    EXPECT_EQ(owner_of("x", {}), nullptr);
}

TEST(Questions, ARestartedNodeGetsItsKeysBack) {
    const std::vector<Member> before{{sample::node("a", 1), Up, {}, 1}, {sample::node("b", 2), Up, {}, 2}};
    const std::vector<Member> after{{sample::node("a", 1), Up, {}, 1}, {sample::node("b", 77), Up, {}, 3}};
    for (int key = 0; key < 200; ++key)
        EXPECT_EQ(owner_of(std::to_string(key), before)->address(),
                  owner_of(std::to_string(key), after)->address());
}

/// Some of the hosts and keys are longer than what a Hasher holds without an allocation.
std::string random_name_of(std::mt19937_64& random, std::size_t number) {
    const std::size_t padding = random() % 4 == 0 ? random() % 300 : random() % 20;
    return std::string(padding, 'n') + std::to_string(number);
}

std::vector<Member> random_owner_candidates(std::mt19937_64& random) {
    std::vector<Member> members;
    for (std::size_t left = 1 + random() % 30; left > 0; --left) {
        const std::string host = random_name_of(random, left / 2);
        const auto port = static_cast<std::uint16_t>(2551 + left % 2);
        members.emplace_back(UniqueAddress{Address::remote("akka.tcp", "test", host, port), Uid{1}}, Up);
    }
    return members;
}

/// The weights are those of every release, because the nodes of an upgrade must agree on the owners.
std::vector<Member> by_falling_weight(std::string_view key, std::vector<Member> members) {
    std::ranges::sort(members, std::greater{}, [key](const Member& one) {
        return Hasher{"muster.owner"}
            .add(key)
            .add(one.address().host.value_or(""))
            .add(std::uint64_t{one.address().port.value_or(0)})
            .finish();
    });
    return members;
}

TEST(Questions, TheOwnersOfAKeyAreTheMembersWithTheHighestWeights) {
    std::mt19937_64 random{1};
    for (std::size_t round = 0; round < 500; ++round) {
        const std::vector<Member> members = random_owner_candidates(random);
        const std::string key = random_name_of(random, round);
        const std::vector<Member> ranked = by_falling_weight(key, members);
        ASSERT_EQ(*owner_of(key, members), ranked.front()) << round;
        const std::size_t count = random() % (members.size() + 1);
        ASSERT_EQ(hosts(owners_of(key, count, members)), hosts(std::span{ranked}.first(count))) << round;
        ASSERT_EQ(owners_of(key, members.size(), members), ranked) << round;
    }
}

TEST(Questions, AMemberThatGoesLeavesTheOtherOwnersInTheirOrder) {
    constexpr std::size_t copies = 3;
    std::mt19937_64 random{2};
    for (std::size_t round = 0; round < 500; ++round) {
        std::vector<Member> members = random_owner_candidates(random);
        const std::string key = random_name_of(random, round);
        std::vector<Member> staying = owners_of(key, copies, members);
        const Member gone = members[random() % members.size()];
        std::erase(members, gone);
        std::erase(staying, gone);

        const std::vector<Member> after = owners_of(key, copies, members);
        ASSERT_EQ(after.size(), std::min(copies, members.size())) << round;
        ASSERT_TRUE(std::ranges::equal(staying, std::span{after}.first(staying.size()))) << round;
    }
}

TEST(Questions, AKeyHasNoMoreOwnersThanWereAskedForOrExist) {
    const std::vector<Member> members{member("a"), member("b"), member("c")};
    EXPECT_TRUE(owners_of("key", 0, members).empty());
    EXPECT_TRUE(owners_of("key", 2, {}).empty());
    EXPECT_EQ(owners_of("key", 4, members), by_falling_weight("key", members));
    EXPECT_EQ(owners_of("key", std::numeric_limits<std::size_t>::max(), members).size(), 3U);
}

TEST(Questions, TwoIncarnationsOfAnAddressAreOneOwner) {
    const std::vector<Member> once{{sample::node("a", 7), Up}, member("b"), member("c")};
    std::vector<Member> twice = once;
    twice.emplace_back(sample::node("a", 1), Down);
    for (int number = 0; number < 50; ++number) {
        const std::string key = std::to_string(number);
        EXPECT_EQ(owners_of(key, 4, twice), by_falling_weight(key, once));
        EXPECT_EQ(owners_of(key, 1, twice).at(0), *owner_of(key, twice));
    }
}

} // namespace
} // namespace muster
