// SPDX-License-Identifier: Apache-2.0
/// The notices of an operator's down command (protocol.md §5.11).
#include "cluster/core/operator_downs.hpp"

#include "../sbr_support.hpp"
#include <gtest/gtest.h>

namespace muster::test::down_notices {
namespace {

MembershipState view_of(const UniqueAddress& self, std::vector<Member> members) {
    Gossip gossip = Gossip::from_parts(std::move(members), {}, Reachability{}, VectorClock{}, {}).value();
    return {self, "default", std::make_shared<const Gossip>(std::move(gossip))};
}

Member second_b(MemberStatus status) {
    return {node("b", 2), status, std::vector<std::string>{},
            status == MemberStatus::Up ? 3 : Member::never_up};
}

TEST(DownNotices, GoToTheMemberAndOnceToItsSuccessorWhenThatIsUp) {
    OperatorDowns downs{nullptr};
    Effects out;
    const auto sent =
        downs.on_command(view_of(node("a"), {member("a"), member("b")}), node("b").address(), out);
    EXPECT_EQ(sent, (std::vector<DownNotice>{{node("b"), Uid{1}}}));
    EXPECT_TRUE(out.empty()) << "a notice is no membership message";

    EXPECT_TRUE(
        downs.on_published(view_of(node("a"), {member("a"), second_b(MemberStatus::Joining)})).empty());
    const MembershipState later = view_of(node("a"), {member("a"), second_b(MemberStatus::Up)});
    EXPECT_EQ(downs.on_published(later), (std::vector<DownNotice>{{node("b", 2), Uid{1}}}));
    EXPECT_TRUE(downs.on_published(later).empty());
}

TEST(DownNotices, CountOnlyFromAMemberAndForThisNodeOrItsPredecessor) {
    const FormerCluster former{.self = node("b")};
    OperatorDowns downs{&former};
    const MembershipState state = view_of(node("b", 2), {member("a"), second_b(MemberStatus::Up)});
    Effects out;
    downs.on_notice(state, node("c"), Uid{1}, out);
    downs.on_notice(state, node("a"), Uid{7}, out);
    EXPECT_FALSE(downs.includes_self());
    EXPECT_TRUE(out.empty());

    downs.on_notice(state, node("a"), Uid{1}, out);
    EXPECT_TRUE(downs.includes_self());
    ASSERT_FALSE(out.empty());
    EXPECT_TRUE(std::holds_alternative<effect::Shutdown>(out.back()));
}

TEST(DownNotices, CountForAUidThatThisNodeHasGivenUpBeforeItJoined) {
    const FormerCluster former{.self = node("b", 7)};
    for (const Uid downed : {Uid{7}, Uid{1}}) {
        OperatorDowns downs{&former};
        Effects out;
        downs.on_new_incarnation(Uid{1}, out);
        downs.on_notice(view_of(node("b", 2), {member("a"), second_b(MemberStatus::Up)}), node("a"), downed,
                        out);
        EXPECT_TRUE(downs.includes_self());
    }
}

TEST(DownNotices, DoNotCountForTheOldestOfTooManyFormerUids) {
    OperatorDowns downs{nullptr};
    Effects out;
    for (std::size_t i = 0; i < OperatorDowns::remembered_max; ++i)
        downs.on_new_incarnation(Uid{static_cast<std::int64_t>(100 + i)}, out);
    EXPECT_TRUE(out.empty());
    downs.on_new_incarnation(Uid{99}, out);
    ASSERT_EQ(out.size(), 1U);
    EXPECT_EQ(std::string_view{std::get<effect::Count>(out.front()).id}, "cluster.rejoin.downs_forgotten");

    const MembershipState view = view_of(node("b", 2), {member("a"), second_b(MemberStatus::Up)});
    downs.on_notice(view, node("a"), Uid{100}, out);
    EXPECT_FALSE(downs.includes_self());
    downs.on_notice(view, node("a"), Uid{101}, out);
    EXPECT_TRUE(downs.includes_self());
}

} // namespace
} // namespace muster::test::down_notices
