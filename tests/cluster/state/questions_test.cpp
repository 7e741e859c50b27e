// SPDX-License-Identifier: Apache-2.0
#include "../sample.hpp"

#include <gtest/gtest.h>
#include <map>
#include <muster/cluster/state/questions.hpp>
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

} // namespace
} // namespace muster
